//! What a file must be before it is staged: a snapshot that can be read, and of this cluster. Reads files.

use std::path::Path;

use lifeboat_crds::restore::Finding;
use lifeboat_decisions::restore::settings::{describe_setting, settings_finding};
use lifeboat_decisions::screen::printable;
use lifeboat_master::data_volume::identity::{ClusterEvidence, read_cluster_marks};
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::shared_history::have_shared_history;
use lifeboat_master::node::LocalMaster;
use lifeboat_restore::cluster::findings::RequestForm;
use lifeboat_restore::contents::{BackupInspection, InspectionRequest, inspect_file, not_inspected};
use lifeboat_restore::file::error::FileRestoreError;

use super::CommandError;
use super::file_kind::{ForeignFile, identify_foreign_file};

/// What stands for the UID of a cluster where there is none.
const NO_CLUSTER: &str = "none";

pub fn check_kind(file: &Path) -> Result<(), CommandError> {
    let unread = |error| CommandError::Refused(format!("{} cannot be read: {error}", file.display()));
    match identify_foreign_file(file).map_err(unread)? {
        Some(ForeignFile { kind: _, what, next }) => {
            Err(CommandError::Refused(format!("{} is {what}: {next}", file.display())))
        }
        None => Ok(()),
    }
}

/// Whether the file is of the cluster whose data lies here. What cannot be told is asked.
pub fn check_cluster(file: &Path, place: &EtcdDirectories, other: Option<&str>) -> Result<(), CommandError> {
    let database = place.database();
    if !database.exists() {
        return Ok(());
    }
    let of_file = read_cluster_marks(file).map_err(FileRestoreError::disk("read", file))?;
    let here = read_cluster_marks(&database).map_err(FileRestoreError::disk("read", &database))?;
    let is_named =
        other.is_some_and(|uid| of_file.uids.contains(uid) || (of_file.uids.is_empty() && uid == NO_CLUSTER));
    if here.is_empty() || is_named || here.is_same(&of_file) {
        return Ok(());
    }
    let are_both_read = !of_file.uids.is_empty() && !here.uids.is_empty();
    if !are_both_read && !of_file.is_empty() && have_shared_history(file, &database) {
        return Ok(());
    }
    Err(CommandError::Refused(words_of(&of_file, &here)))
}

/// Refuses a file that this node's API server could not read. Returns what else a plan would say about it.
pub fn check_contents(file: &Path, node: &LocalMaster, allows_unreadable: bool) -> Result<Vec<String>, CommandError> {
    let request = InspectionRequest { form: RequestForm::Command, lost: Vec::new(), has_files: false };
    let BackupInspection { mut findings, reverted_settings, has_encryption } = match inspect_file(file, node, &request)
    {
        Ok(inspection) => inspection,
        Err(error) => return Ok(vec![not_inspected(&error.to_string()).line()]),
    };
    if allows_unreadable {
        findings = findings.into_iter().map(Finding::allowing_unreadable_data).collect();
    }
    // On a node that was set up again, the configuration is often put in place only after the data.
    if let Some(blocker) = findings.iter().find(|finding| finding.blocks() && has_encryption) {
        return Err(CommandError::Refused(printable(&blocker.message)));
    }
    findings.extend(settings_finding(&reverted_settings, "lifeboat restore reapply"));
    let settings = reverted_settings.iter().map(|setting| format!("reverted: {}", describe_setting(setting)));
    Ok(findings.iter().map(Finding::line).chain(settings).map(|line| printable(&line)).collect())
}

fn words_of(of_file: &ClusterEvidence, here: &ClusterEvidence) -> String {
    let uids = |marks: &ClusterEvidence| marks.uids.iter().cloned().collect::<Vec<_>>().join(", ");
    let named = of_file.uids.first().map_or(NO_CLUSTER, String::as_str);
    match (of_file.is_empty(), of_file.uids.is_empty(), here.uids.is_empty()) {
        (false, false, false) => format!(
            "the file is from another cluster: the UID of kube-system is {} in the file, but {} in this node's data. \
             If this is intended, pass --allow-other-cluster {named}",
            uids(of_file),
            uids(here)
        ),
        (true, _, is_encrypted) => format!(
            "the file contains no Kubernetes objects, like a snapshot of an etcd that started empty, but this node's \
             data belongs to {}. If this is intended, pass --allow-other-cluster {named}",
            if is_encrypted {
                "a cluster that encrypts its objects".to_owned()
            } else {
                format!("cluster {}", uids(here))
            }
        ),
        (false, is_file_encrypted, _) => format!(
            "the file seems to be from another cluster. {} encrypted at rest, so the UID of kube-system cannot be \
             compared, and the other details that identify a cluster differ. If you are sure that this is the right \
             file, pass --allow-other-cluster {named}",
            if is_file_encrypted { "Its objects are" } else { "The objects in this node's data are" }
        ),
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_master::data_volume::identity::fixtures::{entry, namespace};

    use super::*;

    #[test]
    fn a_file_of_another_cluster_is_refused_until_that_cluster_is_named() {
        let [own, other] = ["0f8fad5b-d9cb-469f-a165-70867728950e", "7c9e6679-7425-40de-944b-e07fc1f90ae7"];
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let file = dir.path().join("etcd.db");
        let check = |named: Option<&str>| check_cluster(&file, &place, named);
        std::fs::write(&file, namespace(other)).unwrap();
        // Nothing lies here that could be of a cluster.
        check(None).unwrap();
        std::fs::create_dir_all(place.database().parent().unwrap()).unwrap();
        std::fs::write(place.database(), namespace(own)).unwrap();
        for named in [None, Some(own), Some(NO_CLUSTER)] {
            let error = check(named).unwrap_err();
            let words = error.to_string();
            assert!(error.exit_code() == 4 && words.contains("another cluster") && words.contains(own), "{words}");
            assert!(words.ends_with(&format!("--allow-other-cluster {other}")), "{words}");
        }
        check(Some(other)).unwrap();
        std::fs::write(&file, namespace(own)).unwrap();
        check(None).unwrap();
        // An etcd that came up empty.
        std::fs::write(&file, "no Kubernetes").unwrap();
        for named in [None, Some(own)] {
            let error = check(named).unwrap_err();
            assert!(error.exit_code() == 4 && error.to_string().ends_with("--allow-other-cluster none"), "{error}");
        }
        check(Some(NO_CLUSTER)).unwrap();
    }

    #[test]
    fn where_objects_are_encrypted_the_same_values_tell_the_own_cluster_and_all_else_is_asked() {
        let uid = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
        let [own, other] = [&b"k8s:enc:aescbc:v1:key1:\x01"[..], b"k8s:enc:aescbc:v1:key1:\x02"];
        let [own, other] = [own, other].map(|value| entry("/registry", value));
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let file = dir.path().join("etcd.db");
        std::fs::create_dir_all(place.database().parent().unwrap()).unwrap();
        for (of_file, here, named) in [
            (&own, &own, None),
            (&other, &own, Some(NO_CLUSTER)),
            (&namespace(uid), &own, Some(uid)),
            (&own, &namespace(uid), Some(NO_CLUSTER)),
            (&vec![0; 100], &own, Some(NO_CLUSTER)),
        ] {
            std::fs::write(&file, of_file).unwrap();
            std::fs::write(place.database(), here).unwrap();
            let Some(named) = named else {
                check_cluster(&file, &place, None).unwrap();
                continue;
            };
            let error = check_cluster(&file, &place, None).unwrap_err();
            assert!(error.exit_code() == 4 && error.to_string().ends_with(named), "{error}");
            assert!(error.to_string().contains("encrypt") || here != &own, "{error}");
            check_cluster(&file, &place, Some(named)).unwrap();
        }
    }
}
