//! Whether this member may leave and come back, in words for people. Pure.

use lifeboat_etcd::status::{EtcdAlarm, EtcdClusterId, EtcdMemberId, Member};
use lifeboat_protocol::member::{PeerHealth, QuorumRefusal, has_quorum, may_leave};

use crate::peer_url::is_among;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerHealthReport {
    pub id: EtcdMemberId,
    pub name: String,
    /// Why it does not count as healthy, in words; nothing where it does.
    pub complaint: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterReport {
    pub id: EtcdClusterId,
    /// All members, by a linearizable read.
    pub members: Vec<Member>,
    pub others: Vec<PeerHealthReport>,
    pub alarms: Vec<EtcdAlarm>,
    /// Size of the largest database among them, bytes: the member that leaves may get that one.
    pub db_size: u64,
    /// Whether any of the others said so; else only this member itself did, of what it remembers.
    pub is_heard: bool,
}

pub fn is_own(member: &Member, own_urls: &[String]) -> bool {
    member.peer_urls.iter().any(|url| is_among(url, own_urls))
}

pub fn own_entry<'c>(members: &'c [Member], own_urls: &[String]) -> Option<&'c Member> {
    members.iter().find(|member| is_own(member, own_urls))
}

/// Whether this member may leave the cluster and come back: every other one is there.
pub fn check_leaving(cluster: &ClusterReport, own: Option<EtcdMemberId>) -> Result<(), String> {
    check(cluster, own, may_leave)
}

/// Whether the cluster can do without this member for a while.
pub fn check_quorum(cluster: &ClusterReport, own: Option<EtcdMemberId>) -> Result<(), String> {
    check(cluster, own, has_quorum)
}

pub fn others_of(cluster: &ClusterReport, own: Option<EtcdMemberId>) -> Vec<PeerHealth> {
    let is_healthy = |id| cluster.others.iter().any(|witness| witness.id == id && witness.complaint.is_none());
    let others = cluster.members.iter().filter(|member| Some(member.id) != own).map(|member| PeerHealth {
        healthy: is_healthy(member.id),
        learner: member.is_learner,
        started: !member.name.is_empty(),
    });
    others.collect()
}

/// A rule of the protocol, with the names and complaints of those whom it counts.
fn check(
    cluster: &ClusterReport,
    own: Option<EtcdMemberId>,
    rule: fn(&[PeerHealth], bool) -> Result<(), QuorumRefusal>,
) -> Result<(), String> {
    let ClusterReport { id: _, members, others: witnesses, alarms: _, db_size: _, is_heard: _ } = cluster;
    let counts_itself = members.iter().any(|member| Some(member.id) == own && !member.is_learner);
    let Err(refusal) = rule(&others_of(cluster, own), counts_itself) else { return Ok(()) };
    let complaints: Vec<String> = witnesses
        .iter()
        .filter_map(|witness| witness.complaint.as_ref().map(|words| format!("{}: {words}", witness.name)))
        .collect();
    let why = if complaints.is_empty() { String::new() } else { format!(" ({})", complaints.join("; ")) };
    Err(match refusal {
        QuorumRefusal::TooFew { voters, quorum, others: _, healthy } => format!(
            "to keep quorum while this member is removed, a cluster of {voters} needs {quorum} other healthy voting \
             members, but there {} {healthy}{why}: {}",
            if healthy == 1 { "is" } else { "are" },
            if quorum >= voters {
                "this is never possible with so few members. Run `lifeboat doctor` on this node for the next step"
            } else {
                "fix the other members first. Run `lifeboat doctor` on this node for the next step"
            },
        ),
        QuorumRefusal::NotAll { others, healthy } => format!(
            "{healthy} of the {others} other members are healthy{why}. That is enough to keep quorum without this \
             member, but not to add it again: etcd before 3.5.30 and 3.6.11 refuses to add a member while another \
             member is down. Fix the unhealthy member first, or remove it permanently (`etcdctl member remove`)"
        ),
        QuorumRefusal::ChangeUnderWay => {
            let mut others = members.iter().filter(|member| Some(member.id) != own);
            let odd = others.find(|member| member.is_learner || member.name.is_empty());
            let (name, kind) = odd.map_or_else(Default::default, |member| {
                let name = if member.name.is_empty() { member.id.to_string() } else { member.name.clone() };
                (name, if member.is_learner { "is a learner" } else { "was never started" })
            });
            format!(
                "another member ({name}) {kind}, and etcd allows only one membership change at a time: wait until that \
                 member has joined, or remove it"
            )
        }
        QuorumRefusal::Silent | QuorumRefusal::Disagree | QuorumRefusal::Cancelled => refusal.to_string(),
    })
}

/// Whether etcd takes writes: while an alarm is raised it takes none, and so not the lock either.
pub fn check_alarms(cluster: &ClusterReport, own: Option<EtcdMemberId>) -> Result<(), String> {
    let ClusterReport { id: _, members, others: _, alarms, db_size: _, is_heard: _ } = cluster;
    let name_of = |id: EtcdMemberId| match members.iter().find(|member| member.id == id) {
        _ if Some(id) == own => "this member".to_owned(),
        _ if id.0 == 0 => "all members".to_owned(),
        Some(member) if !member.name.is_empty() => member.name.clone(),
        Some(_) | None => format!("member {id}"),
    };
    let raised =
        |kind: &'static str| alarms.iter().filter(move |alarm| alarm.kind == kind).map(move |alarm| alarm.member_id);
    if let Some(other) = raised("CORRUPT").find(|&id| Some(id) != own) {
        return Err(format!(
            "etcd raised the alarm CORRUPT for {}. It is not known which member has the correct data, so no data is \
             copied. Compare the members (`etcdctl endpoint hashkv --cluster`), or restore the cluster from a backup",
            name_of(other)
        ));
    }
    let wanted = "then run `lifeboat member repair` again";
    if raised("CORRUPT").next().is_some() {
        return Err(format!(
            "etcd raised the alarm CORRUPT for this member and refuses all writes until the alarm is cleared, so \
             Lifeboat cannot take the lock that prevents two members from being repaired at once. Stop the API server \
             on this node, run `etcdctl alarm disarm`, {wanted}"
        ));
    }
    match raised("NOSPACE").next() {
        Some(member) => Err(format!(
            "etcd raised the alarm NOSPACE for {} and refuses all writes, so Lifeboat cannot take the lock that \
             prevents two members from being repaired at once. Free up space first (`etcdctl compact` to the newest \
             revision, `etcdctl defrag` on each member, `etcdctl alarm disarm`), {wanted}",
            name_of(member)
        )),
        None => Ok(()),
    }
}

/// The value of `--initial-cluster` for a member that joins: all members, this one by its own name.
pub fn initial_cluster(members: &[Member], own: EtcdMemberId, name: &str) -> String {
    let entries = members.iter().flat_map(|member| {
        let name = if member.id == own { name } else { member.name.as_str() };
        member.peer_urls.iter().map(move |url| format!("{name}={url}"))
    });
    entries.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn member(id: u64, name: &str, is_learner: bool) -> Member {
        Member {
            id: EtcdMemberId(id),
            name: name.into(),
            peer_urls: vec![format!("https://10.0.0.{id}:2380")],
            client_urls: vec![],
            is_learner,
        }
    }

    pub fn cluster(voters: u64, sick: &[u64]) -> ClusterReport {
        let members: Vec<Member> = (1..=voters).map(|id| member(id, &format!("m{id}"), false)).collect();
        let others = members[1..].iter().map(|member| PeerHealthReport {
            id: member.id,
            name: member.name.clone(),
            complaint: sick.contains(&member.id.0).then(|| "no answer".to_owned()),
        });
        ClusterReport {
            id: EtcdClusterId(9),
            others: others.collect(),
            members,
            alarms: vec![],
            db_size: 0,
            is_heard: true,
        }
    }

    #[test]
    fn the_others_must_be_a_quorum_by_themselves_and_all_there_to_take_this_one_back() {
        for (voters, sick, may) in [
            (1, &[][..], false),
            (2, &[], false),
            (3, &[], true),
            (3, &[2], false),
            (5, &[2], false),
            (5, &[], true),
            (5, &[2, 3], false),
            (4, &[], true),
            (4, &[2], false),
        ] {
            let answer = check_leaving(&cluster(voters, sick), Some(EtcdMemberId(1)));
            assert_eq!(answer.is_ok(), may, "{voters} {sick:?} {answer:?}");
        }
        // Once it has left, etcd says itself whether it takes it back.
        assert_eq!(check_quorum(&cluster(5, &[2]), Some(EtcdMemberId(1))), Ok(()));
        let words = check_leaving(&cluster(5, &[2]), Some(EtcdMemberId(1))).unwrap_err();
        assert!(words.contains("m2: no answer") && words.contains("member remove"), "{words}");
        let words = check_quorum(&cluster(3, &[3]), Some(EtcdMemberId(1))).unwrap_err();
        assert!(words.starts_with("to keep quorum while this member is removed, a cluster of 3 needs 2"), "{words}");
        assert!(words.contains("m3: no answer"), "{words}");
        assert!(check_quorum(&cluster(2, &[]), Some(EtcdMemberId(1))).unwrap_err().contains("never"));
    }

    #[test]
    fn an_alarm_is_named_with_what_to_do_before_the_lock_is_tried() {
        let mut cluster = cluster(3, &[]);
        assert_eq!(check_alarms(&cluster, Some(EtcdMemberId(1))), Ok(()));
        for (member, kind, expected) in [
            (2, "NOSPACE", ["NOSPACE for m2", "etcdctl defrag"]),
            (1, "NOSPACE", ["NOSPACE for this member", "Free up space first"]),
            (1, "CORRUPT", ["CORRUPT for this member", "alarm disarm"]),
            (3, "CORRUPT", ["CORRUPT for m3", "restore the cluster"]),
            (0, "CORRUPT", ["CORRUPT for all members", "restore the cluster"]),
        ] {
            cluster.alarms = vec![EtcdAlarm { member_id: EtcdMemberId(member), kind: kind.into() }];
            let words = check_alarms(&cluster, Some(EtcdMemberId(1))).unwrap_err();
            assert!(expected.iter().all(|part| words.contains(part)), "{words}");
        }
        let worst = EtcdAlarm { member_id: EtcdMemberId(3), kind: "CORRUPT".into() };
        cluster.alarms = vec![EtcdAlarm { member_id: EtcdMemberId(1), kind: "NOSPACE".into() }, worst];
        assert!(check_alarms(&cluster, Some(EtcdMemberId(1))).unwrap_err().contains("CORRUPT"));
    }

    #[test]
    fn a_member_that_was_removed_already_counts_no_more() {
        let mut cluster = cluster(3, &[]);
        cluster.members.remove(0);
        assert_eq!(check_quorum(&cluster, None), Ok(()));
        cluster.members.push(member(7, "", true));
        assert_eq!(check_quorum(&cluster, Some(EtcdMemberId(7))), Ok(()));
    }

    #[test]
    fn one_change_of_the_members_at_a_time() {
        for odd in [member(8, "m8", true), member(8, "", false)] {
            let mut cluster = cluster(3, &[]);
            cluster.members.push(odd);
            let words = check_quorum(&cluster, Some(EtcdMemberId(1))).unwrap_err();
            assert!(words.contains("one membership change at a time"), "{words}");
        }
    }

    #[test]
    fn a_joining_member_lists_all_and_itself_by_name() {
        let members = [member(1, "m1", false), member(2, "", true)];
        let expected = "m1=https://10.0.0.1:2380,me=https://10.0.0.2:2380";
        assert_eq!(initial_cluster(&members, EtcdMemberId(2), "me"), expected);
        assert_eq!(own_entry(&members, &["https://10.0.0.2:2380/".into()]).unwrap().id, EtcdMemberId(2));
        // Not found, it would be taken for removed, and added a second time.
        let listed = [Member { peer_urls: vec!["https://[fd00::2]:2380".into()], ..member(2, "m2", false) }];
        assert!(own_entry(&listed, &["https://[FD00:0:0::2]:2380".into()]).is_some());
    }
}
