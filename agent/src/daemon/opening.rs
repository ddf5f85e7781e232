//! Opens backups for people who have no shell on a master: whoever shows the key of an EtcdBackup's permit is told how
//! to read it, for as long as the connection lasts.
//!
//! The same permit allows verifying and downloading the backup (`transfer`).
//!
//! Listens on the master's loopback alone, which people reach through the API server.

use std::io;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::{Client, Resource, ResourceExt};
use lifeboat_archives::location::LocationOpener;
use lifeboat_cli::transfer::TransferEnvelope;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::opening::{OpeningAnswer, OpeningRequest, permitted_user};
use lifeboat_crds::settings::{SettingsAnswer, SettingsRequest};
use lifeboat_crds::{EtcdBackup, NodeName, label};
use lifeboat_process::api_error::describe_api_error;
use serde::Deserialize;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, Semaphore};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::host_opening::HostOpening;
use super::replaced_settings::fetch_replaced_settings;
use super::visitor::{KEEP_ALIVE, OpeningVisitor};

/// Backups that are open at once: two can be compared.
const AT_ONCE: usize = 2;
/// Who else comes is not heard: each may send a request.
const VISITORS: usize = 16;
/// Ports that only root may take, and that NFS leaves free. Whoever took the port of an agent that ended would be told
/// keys, and could show a backup of his own making.
const PORTS: Range<u16> = 600..665;
/// Longest wait for an event.
const EVENT_WITHIN: Duration = Duration::from_secs(5);

/// Opens backups on one master.
pub struct BackupOpener {
    pub opener: LocationOpener,
    pub client: Client,
    pub node: NodeName,
    pub program: HostOpening,
    /// Held while one is being opened: room and memory were found for that one.
    pub opening: Mutex<()>,
    /// Held while one is open for the agent's own work.
    pub own_turn: Mutex<()>,
    /// Limits the verifications and downloads that run at the same time.
    pub transfers: Semaphore,
}

/// The port at which people are heard.
pub struct OpeningPort {
    listener: TcpListener,
    pub number: u16,
}

impl OpeningPort {
    /// A free one of the loopback.
    pub fn bind() -> io::Result<Self> {
        let free = PORTS.into_iter().find_map(|port| std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok());
        let listener = free.ok_or(io::ErrorKind::AddrInUse)?;
        listener.set_nonblocking(true)?;
        let number = listener.local_addr()?.port();
        Ok(Self { listener: TcpListener::from_std(listener)?, number })
    }
}

/// The first line of a connection.
#[derive(Deserialize)]
#[serde(untagged)]
enum VisitorRequest {
    Open(OpeningRequest),
    Settings(SettingsRequest),
    Transfer(TransferEnvelope),
}

impl BackupOpener {
    /// Listens for as long as the process lives.
    pub async fn run(self: Arc<Self>, port: OpeningPort) {
        let (opener, turns) = (self, Arc::new(Semaphore::new(AT_ONCE)));
        let mut visits = JoinSet::new();
        loop {
            while visits.try_join_next().is_some() {}
            match port.listener.accept().await {
                Ok(_) if visits.len() >= VISITORS => {}
                Ok((connection, _)) => {
                    let (opener, turns) = (Arc::clone(&opener), Arc::clone(&turns));
                    visits.spawn(async move { opener.receive(connection, &turns).await });
                }
                // Nothing is left but to wait until there are files again.
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    }

    async fn receive(&self, connection: TcpStream, turns: &Semaphore) {
        let mut visitor = OpeningVisitor::new(connection);
        let request = match visitor.read_request().await {
            Ok(VisitorRequest::Open(request)) => request,
            Ok(VisitorRequest::Settings(request)) => return self.send_settings(request, &mut visitor).await,
            Ok(VisitorRequest::Transfer(request)) => return self.serve_transfer(&request.transfer, &mut visitor).await,
            Err(_) => return,
        };
        let served = match turns.try_acquire() {
            Ok(_turn) => self.serve(&request, &mut visitor).await,
            Err(_) => {
                Err(format!("{AT_ONCE} backups are already open on {}: choose another node with --node", self.node))
            }
        };
        if let Err(message) = served {
            tracing::warn!(backup = request.backup, message, "a backup could not be opened or served");
            // Whoever left knows.
            let _ = visitor.tell(&OpeningAnswer::Refused { message }).await;
        }
    }

    async fn send_settings(&self, request: SettingsRequest, visitor: &mut OpeningVisitor) {
        let fetching = fetch_replaced_settings(&self.opener, self.program.host.clone(), request);
        let Ok(fetched) = visitor.wait_for(fetching).await else { return };
        tracing::info!(refusal = fetched.as_ref().err(), "the settings from before a restore were requested");
        let answer = fetched.map_or_else(|message| SettingsAnswer::Refused { message }, SettingsAnswer::Found);
        // The plugin reports a lost connection.
        let _ = visitor.tell(&answer).await;
    }

    /// Has a backup open until somebody ends it.
    async fn serve(&self, request: &OpeningRequest, visitor: &mut OpeningVisitor) -> Result<(), String> {
        let (backup, user) = self.check_permit(&request.backup, &request.key).await?;
        let mut alone = Some(self.opening.try_lock().map_err(|_busy| {
            format!(
                "another backup is being opened on {}: try again in a minute, or choose another node with --node",
                self.node
            )
        })?);
        tracing::info!(backup = request.backup, user, "opening a backup");
        let seconds = request.close_after_seconds;
        let starting = self.program.start(&backup, seconds, request.identity.as_deref());
        let Ok(started) = visitor.wait_for(starting).await else { return Ok(()) };
        let mut program = started?;
        let mut pulse = tokio::time::interval(KEEP_ALIVE);
        loop {
            let answer = tokio::select! {
                answer = program.next_answer() => match answer? {
                    Some(answer) => answer,
                    None => break,
                },
                _ = pulse.tick() => OpeningAnswer::Waiting,
                () = visitor.left() => break,
            };
            if matches!(answer, OpeningAnswer::Open { .. }) {
                alone.take();
                self.announce(&backup, &user, seconds).await;
            }
            if visitor.tell(&answer).await.is_err() {
                break;
            }
        }
        let ended = program.end().await;
        tracing::info!(backup = request.backup, user, "closed the backup");
        ended
    }

    /// Returns the backup and the user that its permit names, if `key` is the key of that permit.
    pub(super) async fn check_permit(&self, name: &str, key: &str) -> Result<(EtcdBackup, String), String> {
        let backup = self.fetch_backup(name).await?;
        let permit = backup.annotations().get(label::OPEN).cloned().unwrap_or_default();
        let user = permitted_user(&permit, key, Timestamp::now()).ok_or_else(|| {
            format!("the permission to open backup {name} is no longer valid: run the same command again")
        })?;
        Ok((backup, user.to_owned()))
    }

    pub async fn fetch_backup(&self, name: &str) -> Result<EtcdBackup, String> {
        let fetched = self.opener.fetch_backup(name).await.map_err(|error| error.to_string())?;
        fetched.ok_or_else(|| format!("EtcdBackup {name} does not exist"))
    }

    pub async fn announce(&self, backup: &EtcdBackup, user: &str, seconds: u64) {
        let minutes = seconds.div_ceil(60);
        let note = format!("{user} opened this backup for reading on {}, for up to {minutes} minutes", self.node);
        self.record_access(backup, "Open", note).await;
    }

    /// Publishes the event for any access. A failure is only logged: the API server's audit log has the permit.
    pub(super) async fn record_access(&self, backup: &EtcdBackup, action: &str, note: String) {
        let reporter = Reporter { controller: "lifeboat-agent".to_owned(), instance: Some(self.node.to_string()) };
        // A recorder counts an event that comes again, and tells the words of the first: another person's name.
        let recorder = Recorder::new(self.client.clone(), reporter);
        let event = Event {
            type_: EventType::Normal,
            reason: EventReason::BackupOpened.as_str().to_owned(),
            note: Some(note),
            action: action.to_owned(),
            secondary: None,
        };
        match timeout(EVENT_WITHIN, recorder.publish(&event, &backup.object_ref(&()))).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(error = describe_api_error(&error), "the event could not be published"),
            Err(_elapsed) => tracing::warn!("publishing the event timed out"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_request_of_a_released_plugin_still_opens_and_a_transfer_never_does() {
        let parse = |line| serde_json::from_str::<VisitorRequest>(line).ok();
        let open = r#"{"backup":"b","key":"k","closeAfterSeconds":60}"#;
        assert!(matches!(parse(open), Some(VisitorRequest::Open(_))));
        let transfer = r#"{"transfer":{"backup":"b","key":"k","kind":"Verify"}}"#;
        assert!(matches!(parse(transfer), Some(VisitorRequest::Transfer(_))));
    }
}
