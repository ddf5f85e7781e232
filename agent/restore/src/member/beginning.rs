//! Begins a run on this master: checks that it may be, writes down who asked, starts the executor. Nothing of etcd is
//! touched.

use jiff::Timestamp;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{MemberRunDirectory, MemberRunRequest};

use super::survey::{MemberSurvey, survey_member};
use crate::host_restores::HostRestoreError;
use crate::host_restores::executor_files::ExecutorFiles;
use crate::host_restores::launch::{ExecutorKind, launch_executor};
use crate::host_restores::restore_host::RestoreHost;

#[derive(Clone, Copy, Debug)]
pub struct MemberRunAuthor<'a> {
    /// Namespace of the EtcdRestore, or `host`.
    pub namespace: &'a str,
    pub name: &'a str,
    pub attempt: i32,
}

/// Begins a run, or goes on with it where it was begun before. `known` are client URLs of other members.
/// After a refusal nothing was changed.
pub async fn begin_member_run(
    site: &RestoreHost,
    id: &RestoreId,
    asker: MemberRunAuthor<'_>,
    known: Vec<String>,
) -> Result<MemberRunDirectory, HostRestoreError> {
    let directory = MemberRunDirectory::of(&site.lifeboat(), id);
    if directory.asked()?.is_none() {
        let survey = survey_member(&site.node, &site.place, known).await;
        directory.make(&check_member_run(&survey, &site.place, asker, false)?, &[])?;
        // Once its manifest is held, nothing else tells where etcd's data is.
        ExecutorFiles::of(&site.node.state_dir, id).keep(&[], None, None, &site.data_dir)?;
    }
    if directory.end()?.is_none() {
        launch_executor(site, ExecutorKind::Member, id).await?;
    }
    Ok(directory)
}

pub fn check_member_run(
    survey: &MemberSurvey,
    place: &EtcdDirectories,
    asker: MemberRunAuthor<'_>,
    by_command: bool,
) -> Result<MemberRunRequest, HostRestoreError> {
    let findings = survey.findings(place);
    let blockers: Vec<&str> =
        findings.iter().filter(|finding| finding.blocks()).map(|finding| finding.message.as_str()).collect();
    match &survey.cluster {
        Ok(cluster) if blockers.is_empty() => {
            let MemberRunAuthor { namespace, name, attempt } = asker;
            Ok(MemberRunRequest {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
                attempt,
                cluster_id: cluster.id.to_string(),
                endpoints: survey.endpoints.clone(),
                by_command,
                time: Timestamp::now(),
            })
        }
        Ok(_) | Err(_) => Err(HostRestoreError::Refused(blockers.join("; "))),
    }
}
