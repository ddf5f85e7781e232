//! The names that users give to backups.

use lifeboat_cli::selector::LATEST;
use lifeboat_crds::BackupId;

/// The catalog imports a backup as an EtcdBackup with this name, and commands select it by this name.
pub fn parse_backup_name(text: &str) -> Result<String, String> {
    if !is_object_name(text) {
        return Err(
            "a backup name consists of at most 253 lowercase letters, digits, '-' and '.', and starts and ends \
                    with a letter or digit. Example: before-upgrade"
                .to_owned(),
        );
    }
    // Lifeboat's own names are an ID with one of these prefixes. Safety backups are recognized by them.
    let unprefixed = ["safety-", "by-hand-"].into_iter().find_map(|prefix| text.strip_prefix(prefix));
    if text == LATEST || unprefixed.unwrap_or(text).parse::<BackupId>().is_ok() {
        return Err(
            "`latest`, backup IDs and the names that Lifeboat generates are reserved. Choose another name".into()
        );
    }
    Ok(text.to_owned())
}

/// Whether Kubernetes accepts `text` as the name of an object. Such a name is also a safe file name.
pub(super) fn is_object_name(text: &str) -> bool {
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        is_plain && !label.is_empty() && label.trim_matches('-') == label
    };
    text.len() <= 253 && text.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_name_is_an_object_name_that_means_nothing_else() {
        for name in ["before-upgrade", "v1.35", "7", "safety-first"] {
            assert_eq!(parse_backup_name(name).as_deref(), Ok(name));
        }
        let (id, long) = ("20261124-020304-00000001", "a".repeat(254));
        for name in ["", "Big", "a_b", "-a", "a-", "a..b", "../a", "latest", id, &format!("safety-{id}"), &long] {
            assert!(parse_backup_name(name).is_err(), "{name}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(33), ..Default::default() })]

        #[test]
        fn an_object_name_is_neither_a_path_nor_a_flag(name in "[a./-]{0,5}") {
            prop_assert!(!is_object_name(&name) || (name.starts_with('a') && !name.contains('/')));
        }
    }
}
