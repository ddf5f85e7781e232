//! Arguments of a server in a static pod: command line and environment, read as Go's `flag` and etcd read them.
//!
//! Pure. Never interprets a value; a value that cannot be known from the manifest is absent, and the reason is kept.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;

use serde_norway::Value;

use super::static_pod::PodContainer;
use super::variables::{EnvValue, expand, value_from_message};
use super::yaml::parse_yaml;

/// Where etcd listens for clients unless it is told (server/embed/config.go).
const DEFAULT_CLIENT_URL: &str = "http://localhost:2379";

/// What a server was told, by flag name without dashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerArguments {
    values: BTreeMap<String, Vec<String>>,
    /// Flags that variables set whose values the manifest does not hold.
    hidden: BTreeSet<String>,
    /// Whether further variables, which may be any, come from other objects.
    has_more: bool,
    /// Values that the manifest does not hold, in words.
    pub unknown: Vec<String>,
}

impl ServerArguments {
    /// The value of a flag; the last one where it is repeated, as the servers do.
    pub fn get(&self, flag: &str) -> Option<&str> {
        self.values.get(flag).and_then(|values| values.last()).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Every flag with each of its values.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().flat_map(|(flag, values)| values.iter().map(move |value| (flag.as_str(), value.as_str())))
    }

    pub fn all(&self, flag: &str) -> &[String] {
        self.values.get(flag).map_or(&[], Vec::as_slice)
    }

    /// etcd's quota in bytes, where it is told one: 0 is its default, and a negative number means that there is none at
    /// all.
    pub fn quota(&self) -> Option<i64> {
        parse_integer(self.get("quota-backend-bytes")?).filter(|&bytes| bytes != 0)
    }

    /// Whether the server is, or may be, told a flag by a variable whose value the manifest does not hold.
    pub fn is_hidden(&self, flag: &str) -> bool {
        self.hidden.contains(flag) || self.has_more && !self.values.contains_key(flag)
    }

    /// Where etcd listens for clients; its default where it is not told, and nowhere where only the kubelet knows.
    pub fn listen_client_urls(&self) -> Vec<String> {
        let told = self.urls("listen-client-urls");
        let is_default = told.is_empty() && !self.is_hidden("listen-client-urls");
        if is_default { vec![DEFAULT_CLIENT_URL.to_owned()] } else { told }
    }

    pub fn urls(&self, flag: &str) -> Vec<String> {
        self.all(flag).iter().fold(Vec::new(), |urls, value| {
            // A value that stands in the list as it is, or is empty, leaves the list alone (pkg/flags/unique_urls.go).
            if value.is_empty() || urls.contains(value) { urls } else { split_list(value) }
        })
    }

    pub fn list(&self, flag: &str) -> Vec<String> {
        split_list(self.get(flag).unwrap_or_default())
    }

    pub fn of_line(words: impl IntoIterator<Item = String>) -> Self {
        let mut arguments = Self::default();
        let mut words = words.into_iter().peekable();
        while let Some(word) = words.next() {
            let Some(flag) = word.strip_prefix("--").or_else(|| word.strip_prefix('-')) else { continue };
            let (name, value) = match flag.split_once('=') {
                Some((name, value)) => (name.to_owned(), value.to_owned()),
                // Servers end at a word that is neither a flag nor a value, so one that stands behind a flag is its
                // value.
                None => (flag.to_owned(), words.next_if(|next| !is_flag(next)).unwrap_or_else(|| "true".to_owned())),
            };
            arguments.values.entry(name).or_default().push(value);
        }
        arguments
    }
}

fn split_list(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

pub fn variable_of(flag: &str) -> String {
    format!("ETCD_{}", flag.replace('-', "_").to_ascii_uppercase())
}

/// Whether a word of a command line begins a flag; a negative number is a value.
fn is_flag(word: &str) -> bool {
    word.strip_prefix('-').is_some_and(|rest| !rest.starts_with(|first: char| first.is_ascii_digit()))
}

/// A number as Go's `flag` reads it: `0x`, `0o` and `0b` say its base, a leading zero that it is octal, and `_` parts
/// digits.
pub fn parse_integer(text: &str) -> Option<i64> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let digits = digits.replace('_', "").to_ascii_lowercase();
    let (radix, digits) = match digits.get(..2) {
        Some("0x") => (16, &digits[2..]),
        Some("0o") => (8, &digits[2..]),
        Some("0b") => (2, &digits[2..]),
        Some(_) if digits.starts_with('0') => (8, &digits[1..]),
        Some(_) | None => (10, digits.as_str()),
    };
    i64::from_str_radix(&format!("{sign}{digits}"), radix).ok()
}

/// Reads the arguments of a container: flags from `command` and `args`, and where a flag is absent the environment
/// variable `<prefix><FLAG>` (etcd: the flag wins).
pub fn parse_arguments(container: &PodContainer, env_prefix: Option<&str>) -> ServerArguments {
    let mut unknown = Vec::new();
    // Where the image says which program runs, the first word may be a flag.
    let is_program = |(at, word): &(usize, &String)| *at == 0 && !word.starts_with('-');
    let words = container.words().enumerate().filter(|word| !is_program(word));
    let words: Vec<String> = words.map(|(_, word)| expand(word, &container.env, &mut unknown)).collect();
    let mut arguments = ServerArguments { unknown, ..ServerArguments::of_line(words) };
    if let Some(prefix) = env_prefix {
        read_environment(container, prefix, &mut arguments);
    }
    arguments
}

/// Reads etcd's configuration file, whose keys are its flags; those of TLS are in two groups of their own.
pub fn parse_config_file(text: &str) -> Result<ServerArguments, serde_norway::Error> {
    let whole: BTreeMap<String, Value> = parse_yaml(text)?;
    let mut arguments = ServerArguments::default();
    for (key, value) in whole {
        let prefix = match key.as_str() {
            "client-transport-security" => Some(""),
            "peer-transport-security" => Some("peer-"),
            _ => None,
        };
        match (prefix, &value) {
            (Some(prefix), Value::Mapping(group)) => {
                for (name, value) in group {
                    if let (Some(name), Some(text)) = (name.as_str(), scalar(value)) {
                        arguments.values.insert(format!("{prefix}{name}"), vec![text]);
                    }
                }
            }
            (Some(_) | None, _) => {
                if let Some(text) = scalar(&value) {
                    arguments.values.insert(key, vec![text]);
                }
            }
        }
    }
    Ok(arguments)
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::Null | Value::Sequence(_) | Value::Mapping(_) | Value::Tagged(_) => None,
    }
}

fn read_environment(container: &PodContainer, prefix: &str, arguments: &mut ServerArguments) {
    arguments.has_more = container.has_more_env;
    if container.has_more_env {
        arguments.unknown.push("envFrom reads variables from other objects: set them directly in the manifest".into());
    }
    for (name, value) in &container.env {
        let Some(flag) = name.strip_prefix(prefix) else { continue };
        let flag = flag.to_ascii_lowercase().replace('_', "-");
        if arguments.values.contains_key(&flag) {
            continue;
        }
        match value {
            EnvValue::Literal(text) => {
                arguments.values.insert(flag, vec![text.clone()]);
            }
            EnvValue::Partly(text) => {
                arguments.unknown.push(value_from_message(&format!("part of {name}")));
                arguments.values.insert(flag, vec![text.clone()]);
            }
            EnvValue::Elsewhere => {
                arguments.unknown.push(value_from_message(name));
                arguments.hidden.insert(flag);
            }
        }
    }
}

/// A command line without some flags, in whatever way they are written: `--flag=value`, `--flag value`, with one dash
/// or two.
pub fn without_flags<W: AsRef<OsStr> + Clone>(line: &[W], flags: &[&str]) -> Vec<W> {
    let text = |word: &W| {
        let word: &OsStr = word.as_ref();
        word.to_string_lossy().into_owned()
    };
    let mut left = Vec::new();
    let mut words = line.iter().peekable();
    while let Some(word) = words.next() {
        let written = text(word);
        let flag = written.strip_prefix("--").or_else(|| written.strip_prefix('-')).unwrap_or_default();
        if !flags.contains(&flag.split_once('=').map_or(flag, |(name, _)| name)) {
            left.push(word.clone());
        } else if !flag.contains('=') {
            let _ = words.next_if(|next| !is_flag(&text(next)));
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container(command: &[&str], args: &[&str], env: &[(&str, EnvValue)]) -> PodContainer {
        PodContainer {
            name: "etcd".into(),
            command: command.iter().map(|&word| word.to_owned()).collect(),
            args: args.iter().map(|&word| word.to_owned()).collect(),
            env: env.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
            ..PodContainer::default()
        }
    }

    fn literal(text: &str) -> EnvValue {
        EnvValue::Literal(text.into())
    }

    #[test]
    fn every_way_to_write_a_flag_is_read() {
        for args in [
            &["--data-dir=/data"][..],
            &["--data-dir", "/data"],
            &["-data-dir=/data"],
            &["-data-dir", "/data"],
            &["--client-cert-auth", "--data-dir", "/data"],
            &["--data-dir=/old", "--data-dir=/data"],
        ] {
            let read = parse_arguments(&container(&["etcd"], args, &[]), Some("ETCD_"));
            assert_eq!(read.get("data-dir"), Some("/data"), "{args:?}");
        }
    }

    #[test]
    fn a_flag_without_a_value_leaves_the_next_flag_alone_and_takes_a_negative_number() {
        let args = ["--client-cert-auth", "--name", "a", "--quota-backend-bytes", "-1", "--pre-vote"];
        let read = parse_arguments(&container(&["etcd"], &args, &[]), None);
        assert_eq!((read.get("client-cert-auth"), read.get("name")), (Some("true"), Some("a")));
        assert_eq!((read.quota(), read.get("pre-vote")), (Some(-1), Some("true")));
        assert_eq!(without_flags(&args, &["quota-backend-bytes"]), ["--client-cert-auth", "--name", "a", "--pre-vote"]);
    }

    #[test]
    fn arguments_alone_go_to_the_program_of_the_image() {
        let read = parse_arguments(&container(&[], &["--name=a", "--data-dir=/d"], &[]), None);
        assert_eq!((read.get("name"), read.get("data-dir")), (Some("a"), Some("/d")));
    }

    #[test]
    fn a_quota_is_read_as_etcd_reads_it() {
        for (text, quota) in [
            ("8589934592", Some(8 << 30)),
            ("8_589_934_592", Some(8 << 30)),
            ("0x200000000", Some(8 << 30)),
            ("010", Some(8)),
            ("0", None),
            ("-1", Some(-1)),
            ("8GiB", None),
            ("8e9", None),
            ("", None),
        ] {
            let flag = format!("--quota-backend-bytes={text}");
            assert_eq!(parse_arguments(&container(&["etcd"], &[&flag], &[]), None).quota(), quota, "{text}");
        }
    }

    #[test]
    fn of_repeated_urls_the_last_count_unless_they_are_among_those_before() {
        let urls = |values: &[&str]| {
            let flags = values.iter().map(|value| format!("--listen-client-urls={value}"));
            ServerArguments::of_line(flags).listen_client_urls().join(" ")
        };
        assert_eq!(urls(&["http://a:1", "http://b:1, http://c:1"]), "http://b:1 http://c:1");
        assert_eq!(urls(&["http://a:1,http://b:1", "http://b:1"]), "http://a:1 http://b:1");
        assert_eq!(urls(&["http://a:1", ""]), "http://a:1");
        assert_eq!(urls(&[]), "http://localhost:2379");
    }

    #[test]
    fn the_flag_wins_over_the_environment() {
        let env = [("ETCD_NAME", literal("from-env")), ("ETCD_DATA_DIR", literal("/env")), ("NAME", literal("x"))];
        let read = parse_arguments(&container(&["etcd"], &["--name=from-flag"], &env), Some("ETCD_"));
        assert_eq!((read.get("name"), read.get("data-dir")), (Some("from-flag"), Some("/env")));
    }

    #[test]
    fn a_flag_is_left_out_with_its_value_however_it_is_written() {
        let line = ["etcd", "--a=1", "--b", "2", "-b=3", "--client", "--b", "--c", "b", "--bb=4"];
        assert_eq!(without_flags(&line, &["b"]), ["etcd", "--a=1", "--client", "--c", "b", "--bb=4"]);
        assert_eq!(without_flags(&line, &[]), line);
    }

    #[test]
    fn variables_are_expanded_as_the_kubelet_does() {
        let env = [("HOST", literal("m1")), ("IP", EnvValue::Elsewhere)];
        let args = ["--name=$(HOST)-$$(HOST)-$(NONE)$", "--listen-client-urls=https://$(IP):2379"];
        let read = parse_arguments(&container(&["etcd"], &args, &env), None);
        assert_eq!(read.get("name"), Some("m1-$(HOST)-$(NONE)$"));
        assert_eq!(read.get("listen-client-urls"), Some("https://$(IP):2379"));
        assert_eq!(read.unknown.len(), 1);
        assert!(read.unknown[0].contains("$(IP)"), "{:?}", read.unknown);
    }

    #[test]
    fn a_value_from_elsewhere_is_named_and_absent() {
        let read = parse_arguments(&container(&["etcd"], &[], &[("ETCD_NAME", EnvValue::Elsewhere)]), Some("ETCD_"));
        assert_eq!((read.get("name"), read.is_hidden("name")), (None, true));
        assert!(read.unknown[0].starts_with("ETCD_NAME"), "{:?}", read.unknown);
        // It is not known to be etcd's default then.
        let env = [("ETCD_LISTEN_CLIENT_URLS", EnvValue::Elsewhere)];
        assert_eq!(parse_arguments(&container(&["etcd"], &[], &env), Some("ETCD_")).listen_client_urls(), [""; 0]);
    }
}
