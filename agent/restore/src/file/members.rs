//! Who the masters of a restored cluster are: by the file, by this master's own data, by what people say. Pure.
//!
//! What a database lists are not its voters. etcd 3.5.1 to 3.5.19 never writes a member again that it has listed once,
//! so masters that joined stand there as nameless learners (etcd#19557), and members that were removed under 3.4 may
//! stand there still. Who votes is in `confState`.

use std::collections::BTreeSet;

use lifeboat_crds::manifest::{Manifest, ManifestMember};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::endpoint::{address_of, host_and_port};
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_snapshot::{SnapshotDatabase, SnapshotMember};

use super::order::OrderError;
use crate::peer_url::{are_same_urls, is_among, is_same_host_and_port, parse_peer_url};

const NAMELESS: &str = "NAME";

/// The members of a cluster. One that the list does not name has an empty name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredMembership {
    pub voters: Vec<MemberAddress>,
    /// Those that are listed and have no vote: learners, and members that were removed long ago.
    pub others: Vec<MemberAddress>,
    /// Whether it is known who votes; where not, all that are listed stand among the voters.
    pub is_sure: bool,
}

impl StoredMembership {
    /// Reads the list of a database. Names and URLs are better known to the manifest of the archive that it was in,
    /// where there is one.
    pub fn read(database: &SnapshotDatabase, manifest: Option<&Manifest>) -> Self {
        let listed = match manifest {
            Some(manifest) => manifest.cluster.members.iter().map(member_of_manifest).collect(),
            None => database.members.clone(),
        };
        // Members may have come and gone between the two.
        let is_listed = |id: &u64| listed.iter().any(|member| member.id == *id);
        let voting = database.conf_state.as_ref().map(|state| &state.voters).filter(|ids| ids.iter().all(is_listed));
        let is_sure = database.conf_state.is_some() || manifest.is_some();
        let has_vote = |member: &SnapshotMember| match voting {
            Some(ids) => ids.contains(&member.id),
            None => !(database.removed_members.contains(&member.id) || (is_sure && member.is_learner)),
        };
        let (voters, others): (Vec<_>, Vec<_>) = listed.iter().partition(|member| has_vote(member));
        let [voters, others] = [voters, others].map(|members| members.into_iter().map(member_of_list).collect());
        Self { voters, others, is_sure }
    }
}

fn member_of_list(member: &SnapshotMember) -> MemberAddress {
    MemberAddress { name: member.name.clone(), peer_urls: member.peer_urls.clone() }
}

fn member_of_manifest(member: &ManifestMember) -> SnapshotMember {
    let ManifestMember { id, name, peer_urls, is_learner } = member.clone();
    SnapshotMember {
        id: u64::from_str_radix(&id, 16).unwrap_or_default(),
        name,
        peer_urls,
        client_urls: Vec::new(),
        is_learner,
    }
}

#[derive(Clone, Copy, Debug)]
pub struct MemberSources<'m> {
    pub file: &'m StoredMembership,
    pub here: Option<&'m StoredMembership>,
    /// Those that people name; where they name any, they name all.
    pub named: &'m [MemberAddress],
    /// Names, or peer URLs, of members that are gone for good.
    pub lost: &'m [String],
    pub own: &'m MemberAddress,
    /// Whether this node's etcd is configured to begin a cluster of one.
    pub begins_alone: bool,
}

pub fn choose_members(sources: &MemberSources<'_>) -> Result<Vec<MemberAddress>, OrderError> {
    let MemberSources { file, here, named, lost, own: _, begins_alone: _ } = sources;
    let is_lost = |member: &MemberAddress| {
        let is_meant = |word: &String| member.name == *word || is_among(word, &member.peer_urls);
        lost.iter().filter(|word| !word.is_empty()).any(is_meant)
    };
    let there = |list: &[MemberAddress]| -> Vec<MemberAddress> {
        list.iter().filter(|member| !is_lost(member)).cloned().collect()
    };
    let here = here.filter(|list| list.is_sure).map(|list| there(&list.voters)).filter(|list| !list.is_empty());
    let mut members = if named.is_empty() {
        members_of_file(sources, there(&file.voters), &there(&file.others), here.as_deref())?
    } else {
        let known = there(&file.voters).into_iter().chain(here.unwrap_or_default());
        let left_out = known.filter(|member| !named.iter().any(|named| is_same_machine(named, member)));
        let mut left_out: Vec<String> = left_out.map(|member| label(&member)).collect();
        left_out.sort();
        left_out.dedup();
        if !left_out.is_empty() {
            return Err(OrderError::LeftOut(left_out.join(", ")));
        }
        named.to_vec()
    };
    members.sort_by(|one, other| one.name.cmp(&other.name));
    as_etcd_takes_them(members)
}

fn members_of_file(
    sources: &MemberSources<'_>,
    mut voters: Vec<MemberAddress>,
    others: &[MemberAddress],
    here: Option<&[MemberAddress]>,
) -> Result<Vec<MemberAddress>, OrderError> {
    let own = sources.own.clone();
    let known = here.unwrap_or_default();
    for nameless in voters.iter_mut().filter(|member| member.name.is_empty()) {
        let named = known.iter().chain([&own]).find(|known| !known.name.is_empty() && is_same_machine(known, nameless));
        nameless.name = named.map(|named| named.name.clone()).unwrap_or_default();
    }
    let mut doubts = Vec::new();
    if !sources.file.is_sure && !voters.is_empty() {
        doubts.push(
            "it does not record which members vote, which is common for clusters created with etcd 3.4".to_owned(),
        );
    }
    let nameless = labels(voters.iter().filter(|member| member.name.is_empty()));
    if !nameless.is_empty() {
        doubts.push(format!(
            "{nameless}: listed without a name, which happens with etcd 3.5.1 to 3.5.19 for members that joined later"
        ));
    }
    let strangers = others.iter().filter(|other| !voters.iter().any(|voter| is_same_machine(voter, other)));
    let strangers = labels(strangers);
    if !strangers.is_empty() {
        doubts.push(format!("{strangers}: listed as non-voting, so either removed long ago or still joining"));
    }
    let is_known = |one: &[MemberAddress], other: &[MemberAddress]| {
        one.iter().all(|member| other.iter().any(|other| is_same_member(member, other)))
    };
    if let Some(here) = here.filter(|here| !is_known(here, &voters) || !is_known(&voters, here)) {
        let here = here.iter().map(pair).collect::<Vec<_>>().join(" ");
        doubts.push(format!("this node's etcd data lists different members: {here}"));
    }
    if doubts.is_empty() {
        // `etcdctl snapshot restore` without flags leaves a cluster of one that is listed where no peer can reach it
        // (kubernetes/kubeadm#2071). Its next restore corrects that.
        let is_left_alone =
            here.is_some() && sources.begins_alone && matches!(voters.as_slice(), [only] if is_on_loopback(only));
        return Ok(if is_left_alone { vec![own] } else { voters });
    }
    let more = voters.iter().filter(|voter| !known.iter().any(|known| is_same_machine(known, voter)));
    // Names may be known to one side only, newer URLs to the other.
    let mut all: Vec<MemberAddress> = known.iter().chain(more).cloned().collect();
    for nameless in all.iter_mut().filter(|member| member.name.is_empty()) {
        let named = voters.iter().find(|voter| is_same_machine(voter, nameless));
        nameless.name = named.map(|named| named.name.clone()).unwrap_or_default();
    }
    let flags: Vec<String> =
        all.iter().map(|member| format!("--cluster-member {}", shell_word(pair(member)))).collect();
    Err(OrderError::Unsettled { doubts: doubts.join("; "), flags: flags.join(" ") })
}

/// The same machine, whatever was changed about it: it has the name or an address.
fn is_same_machine(one: &MemberAddress, other: &MemberAddress) -> bool {
    let has = |url: &String| other.peer_urls.iter().any(|other| is_same_host_and_port(url, other));
    (!one.name.is_empty() && one.name == other.name) || one.peer_urls.iter().any(has)
}

/// The same member: nothing about it was changed.
fn is_same_member(one: &MemberAddress, other: &MemberAddress) -> bool {
    (one.name == other.name || one.name.is_empty() || other.name.is_empty())
        && are_same_urls(&one.peer_urls, &other.peer_urls)
}

fn is_on_loopback(member: &MemberAddress) -> bool {
    let is_loopback = |url: &String| {
        let host = host_and_port(url).map(|(host, _)| host);
        host.is_some_and(|host| host == "localhost" || address_of(host).is_some_and(|address| address.is_loopback()))
    };
    !member.peer_urls.is_empty() && member.peer_urls.iter().all(is_loopback)
}

fn label(member: &MemberAddress) -> String {
    if member.name.is_empty() { member.peer_urls.join(",") } else { member.name.clone() }
}

fn labels<'m>(members: impl Iterator<Item = &'m MemberAddress>) -> String {
    members.map(label).collect::<Vec<_>>().join(", ")
}

fn pair(member: &MemberAddress) -> String {
    let name = if member.name.is_empty() { NAMELESS } else { &member.name };
    format!("{name}={}", member.peer_urls.join(","))
}

/// Members as `--initial-cluster` takes them (etcd's client/pkg/types/urlsmap.go, server/config/config.go), or why it
/// does not.
fn as_etcd_takes_them(mut members: Vec<MemberAddress>) -> Result<Vec<MemberAddress>, OrderError> {
    let refused = |words: String| Err(OrderError::RefusedByEtcd(words));
    for member in &mut members {
        if member.name.is_empty() || member.name.contains(['=', ',']) || member.peer_urls.is_empty() {
            return refused(format!(
                "member {:?} at {:?} needs a peer URL, and a name that contains no \"=\" or \",\"",
                member.name, member.peer_urls
            ));
        }
        let urls = member.peer_urls.iter().map(|url| parse_peer_url(url)).collect::<Result<BTreeSet<_>, _>>();
        member.peer_urls = urls.map_err(OrderError::RefusedByEtcd)?.into_iter().collect();
    }
    for (at, member) in members.iter().enumerate() {
        let before = members.get(..at).unwrap_or_default();
        if before.iter().any(|other| other.name == member.name) {
            return refused(format!("two members are named {}: first start each with its own --name", member.name));
        }
        let has = |url: &&String| before.iter().any(|other| is_among(url, &other.peer_urls));
        if let Some(url) = member.peer_urls.iter().find(has) {
            return refused(format!("two members have the same peer URL {url}"));
        }
    }
    Ok(members)
}

#[cfg(test)]
mod tests;
