//! How many objects of each kind an etcd held at a revision. Reads one key of each kind, and no values.

use std::collections::BTreeMap;

use etcd_client::GetOptions;

use super::client::MemberClient;
use super::error::EtcdError;

/// With these two the counts stay far below the size up to which a manifest is read.
const MOST_DIRECTORIES: usize = 2_000;
const LONGEST_DIRECTORY: usize = 200;

/// Keys by directory below `registry`, the API server's `--etcd-prefix`. What is in no such directory is left out.
pub async fn count_objects(
    client: &MemberClient,
    registry: &str,
    revision: i64,
) -> Result<BTreeMap<String, i64>, EtcdError> {
    let prefix = format!("{registry}/");
    let options = || GetOptions::new().with_revision(revision).with_serializable();
    let (mut keys, mut from, mut counts) = (client.inner().kv_client(), prefix.clone().into_bytes(), BTreeMap::new());
    // etcd walks the whole range of a question in its index, whatever the limit: so one initial at a time.
    let mut ends = (b'b'..=b'{').map(|initial| [prefix.as_bytes(), &[initial]].concat()).peekable();
    for _ in 0..MOST_DIRECTORIES {
        let Some(end) = ends.peek() else { break };
        let first = options().with_range(end.clone()).with_keys_only().with_limit(1);
        let found = client.bounded(keys.get(from, Some(first))).await?;
        let Some(key) = found.kvs().first().map(|entry| entry.key()) else {
            from = ends.next().unwrap_or_default();
            continue;
        };
        let Some(directory) = key.strip_prefix(prefix.as_bytes()).and_then(directory_of) else {
            from = [key, &[0]].concat();
            continue;
        };
        let all = options().with_prefix().with_count_only();
        let count = client.bounded(keys.get(format!("{prefix}{directory}/"), Some(all))).await?.count();
        counts.insert(directory.to_owned(), count);
        // `0` follows `/`, so it ends a directory.
        from = format!("{prefix}{directory}0").into_bytes();
    }
    Ok(counts)
}

/// Where the objects of a key's kind are: `pods`, `services/specs`, `example.org/toys`.
fn directory_of(key: &[u8]) -> Option<&str> {
    let key = std::str::from_utf8(key).ok()?;
    let (first, rest) = key.split_once('/')?;
    let has_two_parts = first.contains('.') || first == "services";
    let directory = if has_two_parts { key.get(..first.len() + 1 + rest.find('/')?)? } else { first };
    let is_plain = directory.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-./".contains(&byte));
    (is_plain && directory.len() <= LONGEST_DIRECTORY).then_some(directory)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::RealEtcd;

    #[tokio::test]
    async fn objects_are_counted_by_kind_as_they_were_at_the_revision() {
        let etcd = RealEtcd::start("3.6", &[]).await;
        let client = etcd.client().await;
        let keys = "/r/pods/a/1 /r/pods/b/2 /r/podsets/a/1 /r/health /r/services/specs/a/1 /r/a.org/toys/1 \
                    /r/\"/1 /r2/pods/a/1";
        for key in keys.split(' ') {
            client.inner().put(key, "x", None).await.unwrap();
        }
        let revision = etcd.status().await.revision;
        client.inner().delete("/r/pods/a/1", None).await.unwrap();
        let expected = [("a.org/toys", 1), ("pods", 2), ("podsets", 1), ("services/specs", 1)];
        let expected = BTreeMap::from(expected.map(|(directory, count)| (directory.to_owned(), count)));
        assert_eq!(count_objects(&client, "/r", revision).await.unwrap(), expected);
    }
}
