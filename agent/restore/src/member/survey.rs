//! What is to be known before a member leaves: how it is, whether the others can spare it, whether its master can do
//! it. Reads etcd and this host, changes nothing; what follows from it is pure.

use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::restore::{Finding, MemberPlan, MemberReport, PlannedMember};
use lifeboat_crds::{NodeName, Quantity};
use lifeboat_etcd::status::{Member, MemberStatus, fetch_member};
use lifeboat_master::control_plane::kubelet::find_kubelet_obstacle;
use lifeboat_master::data_volume::directories::check_data_movable;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::new_data::check_space;
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::host::space::read_space;
use lifeboat_master::node::LocalMaster;
use lifeboat_master::runtime::joining_manifest::joining_manifest;

use crate::host_restores::under_way::refuse_while_busy;
use crate::member::decision::{ClusterReport, PeerHealthReport, check_alarms, check_leaving, own_entry};
use crate::member::quorum::{QuorumClient, find_endpoints};

/// What to do where no other member is heard, which need not mean that they are down.
const UNHEARD: &str = "No other member responds to this node. The node may be unable to resolve their names (add all \
                       members to /etc/hosts), or may have no network. Run `lifeboat doctor` on another control-plane \
                       node to check the other members. If all of them are serving, repeat this command with \
                       --no-quorum-check";

#[derive(Debug)]
pub struct MemberSurvey {
    /// What the others say; why nobody says anything in words.
    pub cluster: Result<ClusterReport, String>,
    pub endpoints: Vec<String>,
    own: Result<MemberStatus, String>,
    /// Size of the others' database, bytes.
    size: Option<u64>,
    /// Free room where the data lies, bytes.
    free: Option<u64>,
    no_room: Option<String>,
    busy: Option<String>,
    /// Why this master could not start a member that joins.
    unable: Option<String>,
}

/// Looks around. `known` are client URLs of other members that somebody told.
pub async fn survey_member(node: &LocalMaster, place: &EtcdDirectories, known: Vec<String>) -> MemberSurvey {
    let urls = &place.own.peer_urls;
    let endpoints = find_endpoints(node.view.endpoint.as_ref(), &node.discovery().initial_cluster, urls, known).await;
    let own = match node.client().await {
        Ok(client) => fetch_member(&client).await.map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let cluster = match &node.view.endpoint {
        Some(endpoint) => QuorumClient::new(endpoint, urls, &endpoints).observe_settled().await,
        None => Err(node.discovery().problems.join("; ")),
    };
    let size = cluster.as_ref().ok().map(|cluster| cluster.db_size);
    let is_held = !matches!(GuardDirectory::below(&node.state_dir).held(), Ok(None));
    let unable = match (node.reads_control_files(), is_held) {
        (true, _) => None,
        (false, true) => Some(
            "lifeboat-guard is keeping etcd stopped on this node (`lifeboat doctor` shows why): run `lifeboat etcd-pod \
             install --endpoint https://OTHER-NODE:2379` first"
                .to_owned(),
        ),
        // The others would go on without this member, and nothing would start it again.
        (false, false) => {
            match check_data_movable(place).err().map(|error| error.to_string()).or_else(|| try_manifest(node)) {
                None => find_kubelet_obstacle(&node.options.root).await.unwrap_or_default(),
                words => words,
            }
        }
    };
    let unable = unable.or_else(|| node.discovery().ended_certificates.clone());
    MemberSurvey {
        cluster,
        endpoints,
        own,
        size,
        free: read_space(&place.data_dir).ok().map(|space| space.available),
        no_room: size.and_then(|size| check_space(place, size).err()).map(|error| error.to_string()),
        busy: refuse_while_busy(place).err().map(|error| error.to_string()),
        unable,
    }
}

fn try_manifest(node: &LocalMaster) -> Option<String> {
    let Some(path) = &node.discovery().manifest else {
        return Some("no static pod manifest for etcd was found on this node".to_owned());
    };
    let read = lifeboat_master::host::encoding::read_text_file(&node.options.root.resolve(path));
    read.map_err(|error| format!("{}: {error}", path.display())).and_then(|text| joining_manifest(&text, "m=u")).err()
}

impl MemberSurvey {
    fn entry(&self, place: &EtcdDirectories) -> Option<&Member> {
        own_entry(&self.cluster.as_ref().ok()?.members, &place.own.peer_urls)
    }

    pub fn findings(&self, place: &EtcdDirectories) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut find = |kind, words: &str| findings.push(Finding::new(kind, words));
        let own = self.entry(place).map(|member| member.id);
        match &self.cluster {
            Err(words) => find(FindingKind::NoQuorum, words),
            Ok(cluster) => {
                let is_unsettled =
                    |member: &Member| Some(member.id) != own && (member.is_learner || member.name.is_empty());
                let kind = if cluster.members.iter().any(is_unsettled) {
                    FindingKind::MemberNotSettled
                } else {
                    FindingKind::NoQuorum
                };
                if let Err(words) = check_leaving(cluster, own) {
                    find(kind, &words);
                }
                if let Err(words) = check_alarms(cluster, own) {
                    find(FindingKind::AlarmRaised, &words);
                }
                let namesake =
                    cluster.members.iter().find(|member| member.name == place.own.name && Some(member.id) != own);
                if let Some(Member { id, peer_urls, .. }) = namesake {
                    let words = format!(
                        "etcd lists {} as member {id} with peer URL {}, but its manifest specifies {}: remove that \
                         member first (`etcdctl member remove {id}`)",
                        place.own.name,
                        peer_urls.join(", "),
                        place.own.peer_urls.join(", ")
                    );
                    find(FindingKind::MemberNotSettled, &words);
                }
            }
        }
        let hindrances = [
            (FindingKind::NoRoom, &self.no_room),
            (FindingKind::MasterBusy, &self.busy),
            (FindingKind::MasterUnable, &self.unable),
        ];
        for (kind, words) in hindrances {
            if let Some(words) = words {
                find(kind, words);
            }
        }
        if own.is_some() && self.serves() {
            let words = "this member appears healthy (it responds, votes and has a leader): check that it is the one \
                         that you want to repair";
            find(FindingKind::MemberServes, words);
        }
        findings
    }

    /// What speaks against giving the command to a pod that asks nobody itself, in words; empty where nothing does.
    /// That the others serve somebody may vouch for, but only as long as none of them is heard: what they say
    /// themselves counts.
    pub fn objections(&self, place: &EtcdDirectories, is_vouched_for: bool) -> Vec<String> {
        let may_vouch = self.may_vouch(place);
        let object = |Finding { kind, message }: Finding| {
            if !may_vouch || kind != FindingKind::NoQuorum.as_str() {
                return Some(message);
            }
            (!is_vouched_for).then(|| format!("{message}. {UNHEARD}"))
        };
        self.findings(place).into_iter().filter(Finding::blocks).filter_map(object).collect()
    }

    /// Whether nobody is heard who could say how the others are, and they could spare this member if all were well.
    fn may_vouch(&self, place: &EtcdDirectories) -> bool {
        let Ok(cluster) = &self.cluster else { return !self.endpoints.is_empty() };
        let others =
            cluster.others.iter().map(|witness| PeerHealthReport { complaint: None, ..witness.clone() }).collect();
        let own = self.entry(place).map(|member| member.id);
        !cluster.is_heard && check_leaving(&ClusterReport { others, ..cluster.clone() }, own).is_ok()
    }

    fn serves(&self) -> bool {
        let (Ok(own), Ok(cluster)) = (&self.own, &self.cluster) else { return false };
        own.cluster_id == cluster.id && own.has_leader() && !own.is_learner && own.own_alarms().next().is_none()
    }

    fn state(&self, place: &EtcdDirectories) -> String {
        let listed = if self.entry(place).is_some() { "" } else { "is not listed by the other members; " };
        let state = match (&self.own, &self.cluster) {
            (Err(words), _) => format!("does not respond: {words}"),
            (Ok(own), Ok(cluster)) if own.cluster_id != cluster.id => {
                format!("runs as a separate cluster ({}), without the data of the other members", own.cluster_id)
            }
            (Ok(own), _) if own.is_learner => "is a learner".to_owned(),
            (Ok(own), _) if !own.has_leader() => "has no leader".to_owned(),
            (Ok(own), _) => format!("is a voting member, at revision {}", own.revision),
        };
        format!("{listed}{state}").chars().take(1_024).collect()
    }

    fn quorum(&self) -> String {
        let Ok(cluster) = &self.cluster else { return "no other member responds".to_owned() };
        let voters = cluster.members.iter().filter(|member| !member.is_learner).count();
        let healthy = cluster.others.iter().filter(|other| other.complaint.is_none()).count();
        let others = cluster.others.len();
        format!(
            "{healthy} of the {others} other members are healthy; all must be healthy, and quorum needs at least {}",
            voters / 2 + 1
        )
    }

    pub fn report(&self, node_name: &NodeName, node: &LocalMaster, place: &EtcdDirectories) -> MemberReport {
        let human = |bytes: Option<u64>| bytes.map(Quantity::human);
        let found = node.discovery();
        let version = self.own.as_ref().ok().map(|own| own.version.clone()).or_else(|| found.version_hint.clone());
        MemberReport {
            master: PlannedMember {
                node_name: node_name.clone(),
                name: place.own.name.clone(),
                peer_url: place.own.peer_urls.first().cloned().unwrap_or_default(),
                platform: found.platform.as_str().to_owned(),
                version: version.unwrap_or_default(),
            },
            member: MemberPlan {
                node_name: node_name.clone(),
                member_id: self.entry(place).map(|member| member.id.to_string()),
                state: self.state(place),
                quorum: self.quorum(),
                database_size: human(self.size),
                free: human(self.free),
            },
            findings: self.findings(place),
        }
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::status::{EtcdAlarm, EtcdMemberId};
    use lifeboat_master::data_volume::layout::MemberAddress;

    use super::*;
    use crate::member::decision::tests::cluster;

    fn place() -> EtcdDirectories {
        let own = MemberAddress { name: "m1".into(), peer_urls: vec!["https://10.0.0.1:2380".into()] };
        EtcdDirectories { volume: "/x".into(), data_dir: "/x".into(), wal_dir: None, own }
    }

    fn survey(cluster: ClusterReport) -> MemberSurvey {
        MemberSurvey {
            cluster: Ok(cluster),
            endpoints: vec![],
            own: Err("no answer".into()),
            size: Some(1),
            free: Some(2),
            no_room: None,
            busy: None,
            unable: None,
        }
    }

    fn kinds(survey: &MemberSurvey) -> Vec<String> {
        survey.findings(&place()).into_iter().map(|finding| finding.kind).collect()
    }

    #[test]
    fn what_hinders_is_told_by_its_kind() {
        let well = survey(cluster(3, &[]));
        assert!(kinds(&well).is_empty());
        assert_eq!(
            well.quorum(),
            "2 of the 2 other members are healthy; all must be healthy, and quorum needs at least 2"
        );
        assert_eq!(well.state(&place()), "does not respond: no answer");
        assert_eq!(kinds(&survey(cluster(3, &[2]))), ["NoQuorum"]);
        let mut learner = cluster(3, &[]);
        learner.members[2].is_learner = true;
        assert_eq!(kinds(&survey(learner)), ["MemberNotSettled"]);
        let mut full = cluster(3, &[]);
        full.alarms = vec![EtcdAlarm { member_id: EtcdMemberId(2), kind: "NOSPACE".into() }];
        assert_eq!(kinds(&survey(full)), ["AlarmRaised"]);
        let mut moved = cluster(3, &[]);
        moved.members[0].peer_urls = vec!["https://10.0.0.99:2380".into()];
        // It counts as another one, which does not answer.
        assert_eq!(kinds(&survey(moved)), ["NoQuorum", "MemberNotSettled"], "under another address");
        let some = || Some("words".to_owned());
        let here = MemberSurvey { no_room: some(), busy: some(), unable: some(), ..survey(cluster(3, &[])) };
        assert_eq!(kinds(&here), ["NoRoom", "MasterBusy", "MasterUnable"]);
        assert_eq!(kinds(&MemberSurvey { cluster: Err("nobody".into()), ..survey(cluster(3, &[])) }), ["NoQuorum"]);
    }

    #[test]
    fn somebody_may_vouch_for_the_others_only_where_none_of_them_is_heard() {
        let objections = |survey: &MemberSurvey, is_vouched_for| survey.objections(&place(), is_vouched_for).join("; ");
        let sick = cluster(3, &[2, 3]);
        // One of them told who the members are: then the arithmetic counts.
        let heard = survey(sick.clone());
        assert!(!objections(&heard, false).contains("--no-quorum-check"));
        assert_eq!(objections(&heard, true), objections(&heard, false));
        // This member alone did, or nobody.
        let own = survey(ClusterReport { is_heard: false, ..sick.clone() });
        let silent = MemberSurvey {
            cluster: Err("nobody".into()),
            endpoints: vec!["https://m2:2379".into()],
            ..survey(cluster(3, &[]))
        };
        for unheard in [&own, &silent] {
            let words = objections(unheard, false);
            assert!(words.contains("/etc/hosts") && words.contains("--no-quorum-check"), "{words}");
            assert_eq!(objections(unheard, true), "");
        }
        assert_eq!(objections(&MemberSurvey { busy: Some("a restore".into()), ..silent }, true), "a restore");
        // Nobody can vouch for members that there are not.
        let mut alone = ClusterReport { is_heard: false, ..sick };
        alone.members.truncate(1);
        alone.others.clear();
        let lost = MemberSurvey { cluster: Err("no other member is known".into()), ..survey(cluster(3, &[])) };
        for survey in [survey(alone), lost] {
            let words = objections(&survey, true);
            assert!(!words.is_empty() && !words.contains("--no-quorum-check"), "{words}");
        }
    }
}
