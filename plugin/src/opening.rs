//! Has an agent open a backup, with the rights of the person: a permit in the EtcdBackup, which the API server takes
//! from those alone who may, and its key for the agent.

use std::path::{Path, PathBuf};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::config::Kubeconfig;
use lifeboat_cli::input::read_input;
use lifeboat_crds::condition::is_true;
use lifeboat_crds::opening::{OpeningAnswer, OpeningRequest, opening_permit};
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdMember, label};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::agent_tunnel::{AgentTunnel, ForwardedPort};
use crate::cli::ConnectionArguments;
use crate::cluster::ClusterConnection;
use crate::connection::connect_for_long;
use crate::failure::CommandFailure;
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter};

/// Labels of agents' pods.
const AGENTS: &str = "app.kubernetes.io/part-of=lifeboat,app.kubernetes.io/component=agent";
/// An agent says something every ten seconds.
pub const SILENCE: Duration = Duration::from_secs(60);
/// Agents accept requests of 256 KiB. An identity of this size fits, even if every character must be escaped.
const MAX_IDENTITY_BYTES: u64 = 40 << 10;

/// How a backup is to be opened.
#[derive(Clone, Debug)]
pub struct OpeningOptions {
    /// File with what opens an archive that is encrypted.
    pub identity: Option<PathBuf>,
    pub close_after: Duration,
    /// On this master; on one that fits where none is named.
    pub master: Option<String>,
}

trait AgentStream: AsyncRead + AsyncWrite + Unpin {}
impl<T: AsyncRead + AsyncWrite + Unpin> AgentStream for T {}

/// A backup that is open for this process, until dropped.
pub struct BackupAccess {
    /// The way in, from this machine.
    pub kubeconfig: Kubeconfig,
    agent: BufReader<Box<dyn AgentStream>>,
    _port: ForwardedPort,
}

/// The master that opens it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpeningMaster {
    pub node: String,
    pub port: u16,
}

/// A permit that was written into an EtcdBackup, and the agent that is to be shown its key.
pub struct AgentPermit {
    pub master: OpeningMaster,
    pub pod: String,
    pub key: String,
}

impl AgentPermit {
    /// Needs the verb `open`. The API server enforces that; it is checked first only to give a clear error.
    pub async fn write(
        cluster: &ClusterConnection,
        backup: &str,
        choose: impl FnOnce(&[EtcdMember]) -> Result<OpeningMaster, CommandFailure>,
    ) -> Result<Self, CommandFailure> {
        let right = cluster.right::<EtcdBackup>("open");
        if !cluster.may(&right).await? {
            return Err(CommandFailure::MissingRight(right));
        }
        let master = choose(&cluster.read::<EtcdMember>("").await?.items)?;
        let pod = agent_on(cluster, &master.node).await?;
        let key = hex::encode(rand::random::<[u8; 32]>());
        let permit = opening_permit(&key, cluster.time().await?, &cluster.user_name().await?);
        cluster.patch::<EtcdBackup>(backup, json!({"metadata": {"annotations": {label::OPEN: permit}}})).await?;
        Ok(Self { master, pod, key })
    }
}

/// Removes a used permit, because nobody else could re-create the EtcdBackup with it. If that fails, the permit still
/// expires within minutes.
pub async fn remove_permit(cluster: &ClusterConnection, backup: &str) {
    let _ = cluster.patch::<EtcdBackup>(backup, json!({"metadata": {"annotations": {label::OPEN: null}}})).await;
}

/// Sends the first line of a connection to an agent.
pub async fn send_request(
    agent: &mut (impl AsyncWrite + Unpin),
    request: &impl Serialize,
) -> Result<(), CommandFailure> {
    let line = serde_json::to_string(request).map_err(|error| CommandFailure::NotDone(error.to_string()))? + "\n";
    agent.write_all(line.as_bytes()).await.map_err(|error| lost(&error.to_string()))
}

impl BackupAccess {
    /// Has a backup opened. The namespace of the connection is Lifeboat's.
    pub async fn open(
        connection: &ConnectionArguments,
        backup: &str,
        options: &OpeningOptions,
    ) -> Result<Self, CommandFailure> {
        let identity = options.identity.as_deref().map(read_identity).transpose()?;
        let cluster = ClusterConnection::connect(connection).await?;
        let AgentPermit { master, pod, key } =
            AgentPermit::write(&cluster, backup, |members| choose_master(members, options.master.as_deref())).await?;

        let tunnel = AgentTunnel::new(connect_for_long(connection).await?, &cluster.namespace, pod);
        let request = OpeningRequest {
            backup: backup.to_owned(),
            key,
            close_after_seconds: options.close_after.as_secs(),
            identity,
        };
        let mut agent: BufReader<Box<dyn AgentStream>> = BufReader::new(Box::new(tunnel.connect(master.port).await?));
        send_request(&mut agent, &request).await?;
        let mut progress = ProgressPrinter::new();
        progress.show(&ProgressMoment::of(format!("the agent on {} is opening {backup}", master.node)));
        let answered = await_open(&mut agent).await;
        progress.clear();
        remove_permit(&cluster, backup).await;
        let (kubeconfig, port) = answered?;
        let port = tunnel.forward(port).await.map_err(|error| CommandFailure::NotDone(error.to_string()))?;
        Ok(Self { kubeconfig: from_here(&kubeconfig, port.number)?, agent, _port: port })
    }

    /// Waits until the agent closes it.
    pub async fn closed(&mut self) -> Result<(), CommandFailure> {
        loop {
            match next_answer(&mut self.agent).await? {
                Some(OpeningAnswer::Waiting | OpeningAnswer::Open { .. }) => {}
                Some(OpeningAnswer::Refused { message }) => return Err(CommandFailure::NotDone(message)),
                None => return Ok(()),
            }
        }
    }
}

async fn await_open(agent: &mut BufReader<Box<dyn AgentStream>>) -> Result<(Value, u16), CommandFailure> {
    loop {
        match next_answer(agent).await? {
            Some(OpeningAnswer::Waiting) => {}
            Some(OpeningAnswer::Open { kubeconfig, port }) => return Ok((kubeconfig, port)),
            Some(OpeningAnswer::Refused { message }) => return Err(CommandFailure::NotDone(message)),
            None => return Err(lost("closed without a response")),
        }
    }
}

/// The next thing that the agent says; `None` once it has closed the backup.
async fn next_answer(agent: &mut BufReader<Box<dyn AgentStream>>) -> Result<Option<OpeningAnswer>, CommandFailure> {
    let mut line = String::new();
    let read = timeout(SILENCE, agent.read_line(&mut line)).await;
    match read.map_err(|_elapsed| lost("no response for one minute"))? {
        Ok(0) => Ok(None),
        Ok(_) => serde_json::from_str(&line).map(Some).map_err(|error| {
            CommandFailure::NotDone(format!("the agent runs a different version of Lifeboat than this plugin: {error}"))
        }),
        Err(error) => Err(lost(&error.to_string())),
    }
}

pub fn lost(why: &str) -> CommandFailure {
    CommandFailure::NotDone(format!("the connection to the agent was lost ({why}): try again, or read the agent's log"))
}

pub fn read_identity(file: &Path) -> Result<String, CommandFailure> {
    let unusable = |why: &dyn std::fmt::Display| {
        CommandFailure::Usage(format!("cannot read the identity file {}: {why}", file.display()))
    };
    let content = read_input(file, MAX_IDENTITY_BYTES).map_err(|error| unusable(&error))?;
    let text = std::str::from_utf8(&content)
        .map_err(|_binary| unusable(&"it is not UTF-8 text. Use the file that `age-keygen -o FILE` wrote"))?;
    Ok(text.to_owned())
}

/// A master whose agent opens backups; rather one that does not lead, which has more to do.
pub fn find_master(members: &[EtcdMember], wanted: Option<&str>) -> Option<OpeningMaster> {
    let rank = |member: &&EtcdMember| {
        let status = member.status.as_ref();
        let is_ready = status.is_some_and(|status| is_true(&status.conditions, ConditionType::Ready));
        (!is_ready, status.and_then(|status| status.facts.is_leader) == Some(true), member.name_any())
    };
    let port = |member: &EtcdMember| u16::try_from(member.status.as_ref()?.facts.opening_port?).ok();
    let able = members.iter().filter(|member| port(member).is_some());
    let found = able.filter(|member| wanted.is_none_or(|name| member.name_any() == name)).min_by_key(rank);
    found.and_then(|member| Some(OpeningMaster { node: member.name_any(), port: port(member)? }))
}

fn choose_master(members: &[EtcdMember], wanted: Option<&str>) -> Result<OpeningMaster, CommandFailure> {
    find_master(members, wanted).ok_or_else(|| {
        let who = wanted.map_or("no agent".to_owned(), |name| format!("no agent on {name}"));
        CommandFailure::NotDone(format!(
            "{who} can open backups: set agent.restore.enabled in the chart's values, and upgrade the agents and CRDs \
             if they are older than this plugin. Alternatively, run `lifeboat backup open` on a control-plane node, \
             and use --opened here"
        ))
    })
}

/// The pod of a master's agent.
pub async fn agent_on(cluster: &ClusterConnection, node: &str) -> Result<String, CommandFailure> {
    let pods = cluster.read::<Pod>(AGENTS).await?.items;
    let is_there = |pod: &&Pod| {
        let runs = pod.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Running");
        let is_here = pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref()) == Some(node);
        runs && is_here && pod.metadata.deletion_timestamp.is_none()
    };
    let found = pods.iter().find(is_there).map(ResourceExt::name_any);
    found.ok_or_else(|| {
        CommandFailure::NotFound(format!("no agent pod is running on {node}: choose another node with --node"))
    })
}

/// The way in that the master has, with the port of this machine. Certificates alone are taken over: a kubeconfig can
/// also name programs that would run here, files and proxies.
fn from_here(there: &Value, port: u16) -> Result<Kubeconfig, CommandFailure> {
    let name = &there["current-context"];
    let (cluster, user) = (&there["clusters"][0]["cluster"], &there["users"][0]["user"]);
    let here = json!({"apiVersion": "v1", "kind": "Config", "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "clusters": [{"name": name, "cluster": {"server": format!("https://127.0.0.1:{port}"),
            "certificate-authority-data": cluster["certificate-authority-data"]}}],
        "users": [{"name": name, "user": {"client-certificate-data": user["client-certificate-data"],
            "client-key-data": user["client-key-data"]}}]});
    serde_json::from_value(here)
        .map_err(|error| CommandFailure::NotDone(format!("the agent sent an invalid kubeconfig: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, is_leader: bool, port: Option<i32>) -> EtcdMember {
        let ready = json!([{"type": "Ready", "status": "True", "reason": "Ready", "message": "",
            "lastTransitionTime": "2026-11-24T12:00:00Z"}]);
        serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdMember",
            "metadata": {"name": name}, "status": {"isLeader": is_leader, "openingPort": port, "conditions": ready}}))
        .unwrap()
    }

    #[test]
    fn a_master_that_may_and_does_not_lead_opens_it() {
        let members = [member("m1", true, Some(1)), member("m2", false, None), member("m3", false, Some(3))];
        let chosen = |wanted| choose_master(&members, wanted).map(|master| (master.node, master.port));
        assert_eq!(chosen(None), Ok(("m3".to_owned(), 3)));
        assert_eq!(chosen(Some("m1")), Ok(("m1".to_owned(), 1)));
        assert!(chosen(Some("m2")).unwrap_err().to_string().contains("on m2 can open backups"));
        assert!(choose_master(&members[1..2], None).unwrap_err().to_string().contains("agent.restore.enabled"));
    }

    #[test]
    fn an_identity_file_that_is_too_large_or_binary_is_a_usage_error() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |content: &[u8]| {
            std::fs::write(file.path(), content).unwrap();
            read_identity(file.path())
        };
        assert_eq!(read(b"AGE-SECRET-KEY-1\n"), Ok("AGE-SECRET-KEY-1\n".to_owned()));
        assert!(matches!(read(&[b'a'; 41 << 10]), Err(CommandFailure::Usage(_))));
        assert!(matches!(read(b"\xff\x00"), Err(CommandFailure::Usage(_))));
    }

    #[test]
    fn the_way_in_begins_on_this_machine_and_names_no_program_of_it() {
        let cluster = json!({"server": "https://127.0.0.1:6443", "certificate-authority-data": "Yw==",
            "proxy-url": "http://elsewhere"});
        let there = json!({"current-context": "b", "clusters": [{"name": "b", "cluster": cluster}],
            "users": [{"name": "b", "user": {"client-key-data": "aw==", "exec": {"command": "true"}}}]});
        let here = serde_json::to_value(from_here(&there, 7).unwrap()).unwrap();
        let cluster = json!({"server": "https://127.0.0.1:7", "certificate-authority-data": "Yw=="});
        assert_eq!(here["clusters"][0], json!({"name": "b", "cluster": cluster}));
        assert_eq!(here["users"][0], json!({"name": "b", "user": {"client-key-data": "aw=="}}));
    }
}
