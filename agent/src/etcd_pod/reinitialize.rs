//! The command `reinitialize`: begins a run, or goes on with the one that an agent has prepared or a kill has ended,
//! and answers. Reads etcd's data volume, asks the other members.

use jiff::Timestamp;
use lifeboat_master::data_volume::command_result::{CommandOutcome, REINITIALIZE, answer_command};
use lifeboat_master::data_volume::directories::check_data_movable;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{MemberRunDirectory, MemberRunRequest, open_runs};
use lifeboat_master::data_volume::new_data::check_space;
use lifeboat_master::host::crashsafe;
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_process::logging::LastLogged;
use lifeboat_protocol::member::MemberDirectoryState;
use lifeboat_restore::data_trees::DataTrees;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::progress::read_give_up_reason;
use lifeboat_restore::member::MemberRun;
use lifeboat_restore::member::decision::{ClusterReport, check_alarms, check_leaving, own_entry};
use lifeboat_restore::member::quorum::{QuorumClient, find_endpoints};
use tokio_util::sync::CancellationToken;

use super::child::{ChildHandle, SupervisedRuntime};
use super::command_file::{CommandFileContent, read_command, remove_command};
use super::settings::SupervisorSettings;
use super::work::refuse;

/// The run that this supervisor is to carry out, if one is there. What an agent has prepared waits for its command.
pub fn find_run(place: &EtcdDirectories) -> Result<Option<MemberRunDirectory>, DataVolumeError> {
    let is_asked = matches!(read_command(&place.command()), Ok(CommandFileContent::Reinitialize));
    let open = open_runs(&place.own_directory())?.into_iter();
    let ours = open.filter(|run| run.is_by_command() && (is_asked || run.has_begun() || run.is_void()));
    Ok(ours.max_by_key(MemberRunDirectory::has_begun))
}

/// Whether the member has come back already as far as its new data: etcd runs on that, whatever is left to be done,
/// because the others may need its vote.
pub fn has_new_data(place: &EtcdDirectories) -> bool {
    let Ok(Some(run)) = find_run(place) else { return false };
    let placed = DataTrees::new(place.clone(), run.staging_area(place)).placed_member();
    run.summary().started.is_some_and(|new| placed.is_ok_and(|placed| placed == MemberDirectoryState::Of(new)))
}

/// Obeys the command, or ends what was begun; tries again until that is done.
pub async fn reinitialize(settings: &SupervisorSettings, child: ChildHandle) {
    let mut logged = LastLogged::default();
    while let Err(error) = carry_out(settings, &child).await {
        if logged.is_news(&error) {
            tracing::error!("the member repair cannot continue: {error}");
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

async fn carry_out(settings: &SupervisorSettings, child: &ChildHandle) -> Result<(), HostRestoreError> {
    let place = &settings.place;
    let found = find_run(place)?;
    let asked = match &found {
        Some(run) => run.asked()?,
        None => None,
    };
    let endpoints = known_endpoints(settings, asked.as_ref()).await;
    let run = match found {
        Some(run) if run.has_begun() || run.is_void() => run,
        prepared => match check(settings, &endpoints).await {
            Ok(cluster) => prepared.map_or_else(|| begin(place, &cluster, &endpoints), Ok)?,
            Err(words) => {
                refuse(settings, REINITIALIZE, words);
                return Ok(());
            }
        },
    };
    let Some(asked) = run.asked()? else { return Ok(()) };
    let begun = asked.time;
    let mut runtime = SupervisedRuntime { settings, child, members: None };
    let asked = MemberRunRequest { endpoints, ..asked };
    let mut member_run = MemberRun::open(place, &run, asked, &settings.own, &mut runtime)?;
    let Some(end) = member_run.carry_out(&CancellationToken::new()).await? else { return Ok(()) };
    let summary = run.summary();
    let (outcome, words) = match summary.started.filter(|_| end.rejoined) {
        Some(member) => {
            (CommandOutcome::Done, format!("the member votes again as {member}, with the data of the other members"))
        }
        None => {
            let outcome = if summary.stopping { CommandOutcome::Failed } else { CommandOutcome::Refused };
            (outcome, read_give_up_reason(run.root()).unwrap_or_else(|| end.message.clone()))
        }
    };
    // A restore that took its place has answered already.
    if !run.is_void() {
        answer_command(place, REINITIALIZE, outcome, words, begun);
    }
    // In this order: a kill between the two begins nothing anew.
    remove_command(&place.command());
    crashsafe::remove_file(&place.given_endpoints())?;
    Ok(run.write_end(&end)?)
}

async fn known_endpoints(settings: &SupervisorSettings, asked: Option<&MemberRunRequest>) -> Vec<String> {
    let mut urls = asked.map(|asked| asked.endpoints.clone()).unwrap_or_default();
    urls.extend(settings.endpoints.iter().cloned());
    let given = std::fs::read_to_string(settings.place.given_endpoints()).unwrap_or_default();
    urls.extend(given.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned));
    find_endpoints(Some(&settings.own), &settings.initial_cluster, &settings.place.own.peer_urls, urls).await
}

/// What can be known before anything is begun, so that a refusal comes at once.
async fn check(settings: &SupervisorSettings, endpoints: &[String]) -> Result<ClusterReport, String> {
    let (place, urls) = (&settings.place, &settings.place.own.peer_urls);
    check_data_movable(place).map_err(|error| error.to_string())?;
    let cluster = QuorumClient::new(&settings.own, urls, endpoints).observe_settled().await?;
    let own = own_entry(&cluster.members, urls).map(|member| member.id);
    check_leaving(&cluster, own)?;
    check_alarms(&cluster, own)?;
    check_space(place, cluster.db_size).map_err(|error| error.to_string())?;
    Ok(cluster)
}

fn begin(
    place: &EtcdDirectories,
    cluster: &ClusterReport,
    endpoints: &[String],
) -> Result<MemberRunDirectory, DataVolumeError> {
    let (id, asked) = MemberRunRequest::of_command(place, cluster.id.to_string(), endpoints.to_vec(), Timestamp::now());
    let run = MemberRunDirectory::of(&place.own_directory(), &id);
    run.make(&asked, &[])?;
    Ok(run)
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::order::RestoreId;
    use lifeboat_master::data_volume::released_run::{adopt_released_run, fixtures::write_released};

    use super::*;

    #[test]
    fn what_an_agent_has_prepared_waits_for_its_command_and_what_was_begun_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let asked = |by_command| MemberRunRequest {
            namespace: "ns".into(),
            name: "r".into(),
            attempt: 1,
            cluster_id: "09".into(),
            endpoints: vec![],
            by_command,
            time: Timestamp::UNIX_EPOCH,
        };
        let run = |name| MemberRunDirectory::of(&place.own_directory(), &RestoreId::new("ns", name, 1, "n"));
        let found = || find_run(&place).unwrap();
        run("of-the-host").make(&asked(false), &[]).unwrap();
        run("prepared").make(&asked(true), &[]).unwrap();
        assert_eq!(found(), None);
        std::fs::write(place.command(), "reinitialize").unwrap();
        assert_eq!(found(), Some(run("prepared")));
        std::fs::remove_file(place.command()).unwrap();
        write_released(&place, true, None);
        adopt_released_run(&place).unwrap();
        assert!(found().is_some_and(|found| found.has_begun()) && !has_new_data(&place));
    }
}
