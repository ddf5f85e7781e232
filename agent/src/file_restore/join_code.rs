//! The join code: the restore request as one word of letters and digits, which a double click selects. Pure.
//!
//! It leaves out whatever each node can read from its own copy of the file. It contains no secret.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_restore::file::order::{FileOrder, OrderSnapshot};
use sha2::{Digest, Sha256};

/// Includes the version of the format.
const PREFIX: &str = "file1";
/// Crockford's base 32, which has no letters that look like digits.
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
const OTHER_CLUSTER: u8 = 1;
const UNREADABLE_DATA: u8 = 2;

/// What the user has accepted on the first node, and need not repeat on the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowances {
    pub other_cluster: bool,
    pub unreadable_data: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinCode {
    pub allowances: Allowances,
    /// The beginning of the file's SHA-256.
    file: [u8; 8],
    token: [u8; 8],
    bump_to: i64,
    created: u32,
    /// The beginning of the order's digest, to verify that every node derives the same order.
    digest: [u8; 4],
    /// Empty if they are the members that the file lists.
    members: Vec<MemberAddress>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinCodeError {
    #[error(
        "this is not a complete join code for a restore from a file. Copy the whole code, which starts with {PREFIX}. \
         To see it again, repeat the command on the first node"
    )]
    Invalid,
    #[error(
        "the file differs from the one that the first node restores. Nothing was changed on this node. Copy the file \
         from the first node again, and repeat this command"
    )]
    OtherFile,
    #[error(
        "this node reads the file differently than the first node. Install the same version of lifeboat on both nodes, \
         and repeat this command"
    )]
    OtherOrder,
}

impl JoinCode {
    /// The code for `draft`, with `token` in place of the draft's longer one. `listed` are the file's members, sorted.
    pub fn new(draft: &FileOrder, listed: &[MemberAddress], token: [u8; 8], allowances: Allowances) -> Self {
        let mut code = Self {
            allowances,
            file: leading_bytes(&draft.snapshot.sha256),
            token,
            bump_to: draft.bump_to,
            created: u32::try_from(draft.minted.as_second()).unwrap_or_default(),
            digest: [0; 4],
            members: if draft.members == listed { Vec::new() } else { draft.members.clone() },
        };
        code.digest = digest_of(&code.expand(draft.snapshot.clone(), listed));
        code
    }

    /// The order, given this node's copy of the file.
    pub fn order(&self, snapshot: OrderSnapshot, listed: &[MemberAddress]) -> Result<FileOrder, JoinCodeError> {
        if leading_bytes::<8>(&snapshot.sha256) != self.file {
            return Err(JoinCodeError::OtherFile);
        }
        let order = self.expand(snapshot, listed);
        if digest_of(&order) == self.digest { Ok(order) } else { Err(JoinCodeError::OtherOrder) }
    }

    fn expand(&self, snapshot: OrderSnapshot, listed: &[MemberAddress]) -> FileOrder {
        FileOrder {
            snapshot,
            token: format!("lifeboat-{}", hex::encode(self.token)),
            bump_to: self.bump_to,
            members: if self.members.is_empty() { listed.to_vec() } else { self.members.clone() },
            minted: Timestamp::from_second(self.created.into()).unwrap_or_default(),
        }
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (content, check) = bytes.split_last_chunk::<4>()?;
        if !Sha256::digest(content).starts_with(check) {
            return None;
        }
        let (&[flags], rest) = content.split_first_chunk::<1>()?;
        let (&file, rest) = rest.split_first_chunk()?;
        let (&token, rest) = rest.split_first_chunk()?;
        let (&bump_to, rest) = rest.split_first_chunk()?;
        let (&created, rest) = rest.split_first_chunk()?;
        let (&digest, rest) = rest.split_first_chunk()?;
        let member = |entry: &str| {
            let (name, urls) = entry.split_once('=')?;
            Some(MemberAddress { name: name.to_owned(), peer_urls: urls.split(',').map(str::to_owned).collect() })
        };
        Some(Self {
            allowances: Allowances {
                other_cluster: flags & OTHER_CLUSTER != 0,
                unreadable_data: flags & UNREADABLE_DATA != 0,
            },
            file,
            token,
            bump_to: i64::from_be_bytes(bump_to),
            created: u32::from_be_bytes(created),
            digest,
            members: std::str::from_utf8(rest).ok()?.split_terminator('\0').map(member).collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for JoinCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { allowances, file, token, bump_to, created, digest, members } = self;
        let flags = (u8::from(allowances.other_cluster) * OTHER_CLUSTER)
            | (u8::from(allowances.unreadable_data) * UNREADABLE_DATA);
        let mut bytes = [&[flags][..], file, token, &bump_to.to_be_bytes(), &created.to_be_bytes(), digest].concat();
        for member in members {
            bytes.extend(format!("{}={}\0", member.name, member.peer_urls.join(",")).bytes());
        }
        let check = Sha256::digest(&bytes);
        bytes.extend(&check[..4]);
        // Zeros fill the last digit.
        let digits = regroup(bytes.iter().copied().chain([0]), 8, 5).into_iter().take((bytes.len() * 8).div_ceil(5));
        write!(f, "{PREFIX}{}", digits.map(|digit| char::from(ALPHABET[usize::from(digit)])).collect::<String>())
    }
}

impl FromStr for JoinCode {
    type Err = JoinCodeError;

    /// Ignores case, and the white space that a terminal adds when it wraps a line.
    fn from_str(text: &str) -> Result<Self, JoinCodeError> {
        let text = text.split_whitespace().collect::<String>().to_ascii_lowercase();
        let digit = |letter: u8| u8::try_from(ALPHABET.iter().position(|known| *known == letter)?).ok();
        let digits: Option<Vec<u8>> = text.strip_prefix(PREFIX).and_then(|rest| rest.bytes().map(digit).collect());
        let code = digits.and_then(|digits| Self::from_bytes(&regroup(digits, 5, 8)));
        // The checksum does not cover the bits that fill the last digit.
        code.filter(|code| code.to_string() == text).ok_or(JoinCodeError::Invalid)
    }
}

/// Splits values of `from` bits into values of `to` bits, and drops the bits that are left over.
fn regroup(values: impl IntoIterator<Item = u8>, from: u32, to: u32) -> Vec<u8> {
    let (mut buffer, mut bits, mut groups) = (0_u32, 0, Vec::new());
    for value in values {
        buffer = (buffer << from) | u32::from(value);
        bits += from;
        while bits >= to {
            bits -= to;
            groups.push(((buffer >> bits) & ((1 << to) - 1)) as u8);
        }
    }
    groups
}

fn digest_of(order: &FileOrder) -> [u8; 4] {
    leading_bytes(&order.digest().unwrap_or_default())
}

fn leading_bytes<const N: usize>(hexadecimal: &str) -> [u8; N] {
    hex::decode(hexadecimal).unwrap_or_default().first_chunk().copied().unwrap_or([0; N])
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};

    use super::*;

    fn draft(random: &mut StdRng) -> FileOrder {
        let member = |index: usize| MemberAddress {
            name: format!("node-{index}"),
            peer_urls: (0..=index % 2).map(|port| format!("https://[fd00::{index}]:238{port}")).collect(),
        };
        FileOrder {
            snapshot: OrderSnapshot {
                sha256: hex::encode(random.random::<[u8; 32]>()),
                size_bytes: 4128,
                revision: 7,
                content_hash: "00".to_owned(),
                etcd: None,
                alarms: 0,
            },
            token: String::new(),
            bump_to: random.random_range(1..1_i64 << 50),
            members: (0..random.random_range(1..6_usize)).map(member).collect(),
            minted: "2026-11-23T08:00:00.5Z".parse().unwrap(),
        }
    }

    #[test]
    fn every_node_derives_the_same_order_and_every_typo_is_refused() {
        let mut random = StdRng::seed_from_u64(69);
        for _ in 0..200 {
            let draft = draft(&mut random);
            let is_listed: bool = random.random();
            let listed = if is_listed { draft.members.clone() } else { Vec::new() };
            let allowances = Allowances { other_cluster: random.random(), unreadable_data: random.random() };
            let code = JoinCode::new(&draft, &listed, random.random(), allowances);
            let text = code.to_string();
            assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric()) && (!is_listed || text.len() == 65));
            let at = random.random_range(0..text.len());
            let (front, back) = text.split_at(at);
            assert_eq!(format!(" {}\n{back}", front.to_uppercase()).parse::<JoinCode>(), Ok(code.clone()));
            let order = code.order(draft.snapshot.clone(), &listed).unwrap();
            assert_eq!((&order.members, order.bump_to), (&draft.members, draft.bump_to));
            let other = if back.starts_with('0') { '1' } else { '0' };
            for typo in [front.to_owned(), format!("{front}{other}{}", &back[1..]), format!("{front}ü{back}")] {
                assert_eq!(typo.parse::<JoinCode>(), Err(JoinCodeError::Invalid), "{typo}");
            }
        }
    }

    #[test]
    fn another_file_or_another_reading_of_it_is_refused() {
        let mut random = StdRng::seed_from_u64(69);
        let (one, other) = (draft(&mut random), draft(&mut random));
        let code = JoinCode::new(&one, &one.members, [1; 8], Allowances::default());
        assert_eq!(code.order(other.snapshot, &one.members), Err(JoinCodeError::OtherFile));
        assert_eq!(code.order(one.snapshot, &one.members[1..]), Err(JoinCodeError::OtherOrder));
    }
}
