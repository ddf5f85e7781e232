//! What a member says of itself and its cluster. Two reads that need no quorum and write nothing to the raft log.

use std::fmt;

pub use lifeboat_crds::order::{EtcdClusterId, EtcdMemberId};
use lifeboat_crds::restore::ListedMember;

use super::client::MemberClient;
use super::error::EtcdError;

/// An entry of etcd's member list. Documents and JSON output have types of their own, so that their formats stay fixed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: EtcdMemberId,
    /// Its name; empty until it started once.
    pub name: String,
    pub peer_urls: Vec<String>,
    /// Its client URLs; empty until it started once.
    pub client_urls: Vec<String>,
    pub is_learner: bool,
}

impl Member {
    /// As plans list it.
    pub fn listed(&self) -> ListedMember {
        ListedMember { name: self.name.clone(), peer_urls: self.peer_urls.clone(), is_learner: self.is_learner }
    }
}

/// An alarm of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdAlarm {
    /// The member it is about; 0 for all of them, where etcd cannot tell whose data is wrong.
    pub member_id: EtcdMemberId,
    /// `NOSPACE`, `CORRUPT`.
    pub kind: String,
}

impl EtcdAlarm {
    /// Whether it is about all members.
    pub const fn is_about_all(&self) -> bool {
        self.member_id.0 == 0
    }
}

impl fmt::Display for EtcdAlarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { member_id, kind } = self;
        if self.is_about_all() { write!(f, "all members {kind}") } else { write!(f, "{member_id} {kind}") }
    }
}

/// What a member said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Version of the server.
    pub version: String,
    /// Version of its storage format, from etcd 3.6 on.
    pub storage_version: Option<String>,
    pub cluster_id: EtcdClusterId,
    /// The member itself.
    pub member_id: EtcdMemberId,
    /// The leader it sees.
    pub leader_id: Option<EtcdMemberId>,
    pub is_learner: bool,
    /// Its newest revision.
    pub revision: i64,
    /// Size of the database file, bytes.
    pub db_size: u64,
    /// Used part of it, bytes.
    pub db_size_in_use: u64,
    /// Quota, from etcd 3.6 on; a negative one means that there is none at all.
    pub quota: Option<i64>,
    /// Alarms of the whole cluster.
    pub alarms: Vec<EtcdAlarm>,
    /// What it complains about besides alarms and the missing leader.
    pub errors: Vec<String>,
    /// Members of the cluster, as it knows them; none where a learner is asked, which does not tell.
    pub members: Vec<Member>,
}

impl MemberStatus {
    /// Whether it leads.
    pub fn is_leader(&self) -> bool {
        self.leader_id == Some(self.member_id)
    }

    /// Whether it sees a leader.
    pub fn has_leader(&self) -> bool {
        self.leader_id.is_some()
    }

    /// Its own entry in the list of members.
    pub fn own(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.id == self.member_id)
    }

    /// Alarms about this member, those about all included.
    pub fn own_alarms(&self) -> impl Iterator<Item = &str> {
        let is_own = |alarm: &&EtcdAlarm| alarm.member_id == self.member_id || alarm.is_about_all();
        self.alarms.iter().filter(is_own).map(|alarm| alarm.kind.as_str())
    }
}

/// Asks a member for its status and its list of members; 5 s each at most. A learner is asked for its status alone:
/// it refuses all but that and reads of its own data (server/etcdserver/api/v3rpc/util.go, isRPCSupportedForLearner).
///
/// Alarms come from the status as well: the alarm call itself goes through raft, so it would need a quorum and add an
/// entry to the log at every heartbeat.
pub async fn fetch_member(client: &MemberClient) -> Result<MemberStatus, EtcdError> {
    let mut inner = client.inner();
    let status = client.bounded(inner.status()).await?;
    let listed = match status.is_learner() {
        true => None,
        false => Some(client.bounded(inner.member_list()).await?),
    };
    let Some(header) = status.header() else {
        return Err(EtcdError::Refused {
            url: client.url().to_owned(),
            words: "the status response has no header".into(),
        });
    };
    let (alarms, errors) = split_errors(status.errors());
    let members = listed.iter().flat_map(|listed| listed.members()).map(|member| Member {
        id: EtcdMemberId(member.id()),
        name: member.name().to_owned(),
        peer_urls: member.peer_urls().to_vec(),
        client_urls: member.client_urls().to_vec(),
        is_learner: member.is_learner(),
    });
    Ok(MemberStatus {
        version: status.version().to_owned(),
        storage_version: Some(status.storage_version()).filter(|version| !version.is_empty()).map(str::to_owned),
        cluster_id: EtcdClusterId(header.cluster_id()),
        member_id: EtcdMemberId(header.member_id()),
        leader_id: Some(status.leader()).filter(|&id| id != 0).map(EtcdMemberId),
        is_learner: status.is_learner(),
        revision: header.revision(),
        db_size: u64::try_from(status.db_size()).unwrap_or(0),
        db_size_in_use: u64::try_from(status.raft_used_db_size()).unwrap_or(0),
        quota: Some(status.db_size_quota()).filter(|&bytes| bytes != 0),
        alarms,
        errors,
        members: members.collect(),
    })
}

/// Parts alarms from other complaints. A missing leader is told by the leader's id, so its words are left out.
fn split_errors(texts: &[String]) -> (Vec<EtcdAlarm>, Vec<String>) {
    let mut alarms = Vec::new();
    let mut errors = Vec::new();
    for text in texts {
        match parse_alarm(text) {
            Some(alarm) => alarms.push(alarm),
            None if text.contains("no leader") => {}
            None => errors.push(text.clone()),
        }
    }
    (alarms, errors)
}

/// An alarm as the server prints it, `memberID:9372538179322589801 alarm:NOSPACE `; the number of blanks varies.
/// Member 0 is left out, as every zero in that format.
fn parse_alarm(text: &str) -> Option<EtcdAlarm> {
    let mut words = text.split_whitespace().peekable();
    let member = match words.next_if(|word| word.starts_with("memberID:")) {
        Some(word) => word.strip_prefix("memberID:")?.parse().ok()?,
        None => 0,
    };
    let kind = words.next()?.strip_prefix("alarm:")?.to_owned();
    words.next().is_none().then_some(EtcdAlarm { member_id: EtcdMemberId(member), kind })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_read_from_the_errors_of_a_status() {
        let texts = [
            "memberID:10501334649042878790 alarm:NOSPACE ",
            "memberID:1  alarm:CORRUPT",
            "alarm:CORRUPT ",
            "etcdserver: no leader",
            "something else",
        ];
        let (alarms, errors) = split_errors(&texts.map(str::to_owned));
        let alarm = |id, kind: &str| EtcdAlarm { member_id: EtcdMemberId(id), kind: kind.into() };
        let expected = [alarm(10_501_334_649_042_878_790, "NOSPACE"), alarm(1, "CORRUPT"), alarm(0, "CORRUPT")];
        assert_eq!(alarms, expected);
        assert_eq!(
            [&alarms[1], &alarms[2]].map(ToString::to_string),
            ["0000000000000001 CORRUPT", "all members CORRUPT"]
        );
        assert_eq!(errors, ["something else"]);
    }

    #[test]
    fn ids_are_sixteen_hex_digits() {
        assert_eq!(EtcdMemberId(0xcdf8_181e).to_string(), "00000000cdf8181e");
    }
}
