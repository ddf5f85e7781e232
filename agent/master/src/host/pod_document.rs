//! A static pod's manifest as data: read as the kubelet reads it, told other arguments, written again. Pure.
//!
//! The kubelet takes the first document of a file, follows anchors and merges, and believes the last of a repeated key.
//! What it would not take is an error here too, with the reason, so that nobody looks for an etcd that was never
//! started.

use std::fmt::{self, Write as _};

use lifeboat_cli::input::find_paste_error;
use serde::de::{Deserialize, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde_norway::{Mapping, Value};

use super::arguments::{variable_of, without_flags};
use super::static_pod::StaticPod;
use super::yaml::yaml_documents;

/// What YAML 1.1, which the kubelet reads, takes for a truth value, a number or nothing.
const WORDS: [&str; 11] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "inf", "nan"];
/// Truth values of a pod. For the kubelet `hostNetwork: yes` is one, for a reader of YAML 1.2 it is text.
const TRUTHS: [&str; 17] = [
    "allowPrivilegeEscalation",
    "automountServiceAccountToken",
    "enableServiceLinks",
    "hostIPC",
    "hostNetwork",
    "hostPID",
    "hostUsers",
    "optional",
    "privileged",
    "readOnly",
    "readOnlyRootFilesystem",
    "runAsNonRoot",
    "setHostnameAsFQDN",
    "shareProcessNamespace",
    "stdin",
    "stdinOnce",
    "tty",
];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidPodError(pub String);

#[derive(Clone, Debug, PartialEq)]
pub struct PodDocument(Value);

impl PodDocument {
    pub fn parse(text: &str) -> Result<Self, InvalidPodError> {
        Self::parse_pod(text).map_err(|InvalidPodError(message)| match find_paste_error(text) {
            Some(cause) => InvalidPodError(format!("{cause} ({message})")),
            None => InvalidPodError(message),
        })
    }

    fn parse_pod(text: &str) -> Result<Self, InvalidPodError> {
        let value = if text.trim_start().starts_with('{') { read_json(text)? } else { read_yaml(text)? };
        for (key, expected) in [("apiVersion", "v1"), ("kind", "Pod")] {
            let found = value.get(key).and_then(Value::as_str);
            if found != Some(expected) {
                let found =
                    found.map_or_else(|| "the field is missing".to_owned(), |found| format!("this file has {found}"));
                return Err(InvalidPodError(format!("a static pod requires `{key}: {expected}`, but {found}")));
            }
        }
        let document = Self(value);
        document.check_texts()?;
        Ok(document)
    }

    /// Numbers and truth values are no text to the kubelet, unless they are written in quotes.
    fn check_texts(&self) -> Result<(), InvalidPodError> {
        let containers = self.0.get("spec").and_then(|spec| spec.get("containers")).and_then(Value::as_sequence);
        for container in containers.into_iter().flatten() {
            let items = |key: &str| container.get(key).and_then(Value::as_sequence).into_iter().flatten();
            let values = items("env").filter_map(|variable| variable.get("value"));
            for value in items("command").chain(items("args")).chain(values) {
                if let Value::Number(_) | Value::Bool(_) = value {
                    let text = plain(value);
                    return Err(InvalidPodError(format!(
                        "an argument or variable is {text} without quotes, but the kubelet accepts only strings: write \
                         \"{text}\""
                    )));
                }
            }
        }
        Ok(())
    }

    pub fn value(&self) -> &Value {
        &self.0
    }

    /// Tells the server `program` a flag anew, or no more: in the variable where that alone said it, else on the
    /// command line.
    pub fn overrule(&mut self, program: &str, flag: &str, value: Option<&str>) {
        let Some(container) = self.container(program) else { return };
        let variable = variable_of(flag);
        let is_variable = |item: &Value| item.get("name").and_then(Value::as_str) == Some(variable.as_str());
        let words = words_in(container);
        let left = without_flags(&words, &[flag]);
        let mut is_said = false;
        // etcd ends where a variable says what a flag says too.
        if let Some(variables) = container.get_mut("env").and_then(Value::as_sequence_mut) {
            let place = variables.iter().position(is_variable);
            variables.retain(|item| !is_variable(item));
            if let (Some(place), Some(value), true) = (place, value, left.len() == words.len()) {
                let item = [("name", variable.as_str()), ("value", value)].map(|(key, text)| (key.into(), text.into()));
                variables.insert(place, Value::Mapping(item.into_iter().collect()));
                is_said = true;
            }
        }
        let told = value.filter(|_| !is_said).map(|value| format!("--{flag}={value}"));
        if told.is_some() || left.len() < words.len() {
            put_words(container, left.into_iter().chain(told).collect());
        }
    }

    /// Has etcd's container start etcd itself, where Lifeboat's supervisor is in front of it.
    pub fn bypass_supervisor(&mut self) {
        let pod = StaticPod::of(self).unwrap_or_default();
        let supervised = pod.container_running("etcd").filter(|etcd| etcd.is_supervised());
        if let (Some(etcd), Some(container)) = (supervised, self.container("etcd")) {
            put_words(container, etcd.words().cloned().collect());
        }
    }

    fn container(&mut self, program: &str) -> Option<&mut Mapping> {
        let at = StaticPod::of(self).ok()?.position_running(program)?;
        self.0.get_mut("spec")?.get_mut("containers")?.get_mut(at)?.as_mapping_mut()
    }

    pub fn to_text(&self) -> String {
        let mut text = String::new();
        write_block(&self.0, 0, &mut text);
        text
    }
}

/// What begins with a brace is JSON to the kubelet, and nothing else.
fn read_json(text: &str) -> Result<Value, InvalidPodError> {
    serde_json::from_str(text).map(|LenientYaml(value)| value).map_err(|error| {
        InvalidPodError(format!(
            "it begins with a brace, so the kubelet reads it as JSON, but it is not valid JSON: {error}"
        ))
    })
}

fn read_yaml(text: &str) -> Result<Value, InvalidPodError> {
    // Left there, it would shift the first line.
    let text = text.trim_start_matches('\u{feff}');
    let refused = |error: serde_norway::Error| InvalidPodError(words_of(&error, text));
    let first = yaml_documents(text).map_err(|error| InvalidPodError(error.to_string()))?.next();
    let LenientYaml(mut value) =
        first.map_or(Ok(LenientYaml(Value::Null)), LenientYaml::deserialize).map_err(refused)?;
    value.apply_merge().map_err(refused)?;
    if let Some(spec) = value.get_mut("spec") {
        read_as_yaml_1_1(spec);
    }
    Ok(value)
}

/// Reads truth values and modes of files as YAML 1.1 has them: written out again as text, the kubelet would take no pod
/// from the file.
fn read_as_yaml_1_1(value: &mut Value) {
    if let Value::Sequence(items) = value {
        items.iter_mut().for_each(read_as_yaml_1_1);
    }
    for (key, value) in value.as_mapping_mut().into_iter().flatten() {
        let key = key.as_str().unwrap_or_default();
        let read = value.as_str().and_then(|text| match key {
            "defaultMode" | "mode" => u32::from_str_radix(text.strip_prefix('0')?, 8).ok().map(Value::from),
            key if TRUTHS.contains(&key) => truth_of(text).map(Value::Bool),
            _ => None,
        });
        match read {
            Some(read) => *value = read,
            None if key == "nodeSelector" => {}
            None => read_as_yaml_1_1(value),
        }
    }
}

fn truth_of(text: &str) -> Option<bool> {
    match text {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Some(true),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Some(false),
        _ => None,
    }
}

fn words_in(container: &Mapping) -> Vec<String> {
    let lists = ["command", "args"].into_iter().filter_map(|key| container.get(key)?.as_sequence());
    lists.flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Gives a container another command line: all in one list, which means the same.
fn put_words(container: &mut Mapping, words: Vec<String>) {
    let has_command = container.get("command").and_then(Value::as_sequence).is_some_and(|words| !words.is_empty());
    let (key, other) = if has_command { ("command", "args") } else { ("args", "command") };
    container.shift_remove(other);
    container.insert(key.into(), Value::Sequence(words.into_iter().map(Value::String).collect()));
}

/// What the parser says; a tab is named, because nobody sees it.
fn words_of(error: &serde_norway::Error, text: &str) -> String {
    let line = error.location().and_then(|location| text.lines().nth(location.line().saturating_sub(1)));
    let indent = line.map(|line| &line[..line.len() - line.trim_start().len()]).unwrap_or_default();
    let tab = if indent.contains('\t') { " (this line is indented with a tab, which YAML does not allow)" } else { "" };
    format!("{error}{tab}")
}

fn write_block(value: &Value, depth: usize, text: &mut String) {
    let indent = " ".repeat(depth);
    let is_block = |value: &Value| match value {
        Value::Mapping(mapping) => !mapping.is_empty(),
        Value::Sequence(items) => !items.is_empty(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Tagged(_) => false,
    };
    for (key, value) in value.as_mapping().into_iter().flatten() {
        let _ = write!(text, "{indent}{}:", plain(key));
        if is_block(value) {
            text.push('\n');
            write_block(value, if value.is_sequence() { depth } else { depth + 2 }, text);
        } else {
            let _ = writeln!(text, " {}", plain(value));
        }
    }
    for item in value.as_sequence().into_iter().flatten() {
        let at = text.len() + depth;
        if is_block(item) {
            write_block(item, depth + 2, text);
        } else {
            let _ = writeln!(text, "{indent}  {}", plain(item));
        }
        text.replace_range(at..=at, "-");
    }
}

/// A value on one line. Text is written without quotes only where no reader of any YAML could take it for something
/// else.
fn plain(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => {
            let begin = text.trim_start_matches('-');
            let begins = begin.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/');
            let is_word = |next: char| next.is_ascii_alphanumeric() || "-_./=:,@%+[]".contains(next);
            let is_plain = begins && text.chars().all(is_word) && !text.ends_with(':');
            let is_taken = WORDS.iter().any(|word| word.eq_ignore_ascii_case(begin));
            if is_plain && !is_taken { text.clone() } else { serde_json::Value::from(text.as_str()).to_string() }
        }
        Value::Sequence(_) => "[]".to_owned(),
        Value::Mapping(_) => "{}".to_owned(),
        Value::Tagged(tagged) => plain(&tagged.value),
    }
}

/// A value of which a repeated key is no error: the last one counts, as for the kubelet.
struct LenientYaml(Value);

impl<'de> Deserialize<'de> for LenientYaml {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LenientYamlVisitor).map(Self)
    }
}

struct LenientYamlVisitor;

impl<'de> Visitor<'de> for LenientYamlVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Value, E> {
        Ok(flag.into())
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(LenientYaml(item)) = access.next_element()? {
            items.push(item);
        }
        Ok(Value::Sequence(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut mapping = Mapping::new();
        while let Some((LenientYaml(key), LenientYaml(value))) = access.next_entry()? {
            mapping.insert(key, value);
        }
        Ok(Value::Mapping(mapping))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Value, A::Error> {
        let (_tag, content) = access.variant::<String>()?;
        content.newtype_variant::<LenientYaml>().map(|LenientYaml(value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::arguments::parse_arguments;
    use crate::host::discovery::fixtures::of_kubeadm;

    fn pod(container: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: etcd}}\nspec:\n  containers:\n  - name: etcd\n{container}"
        )
    }

    fn told(text: &str, flag: &str) -> Option<String> {
        let pod = StaticPod::of(&PodDocument::parse(text).unwrap()).unwrap();
        parse_arguments(pod.container_running("etcd").unwrap(), Some("ETCD_")).get(flag).map(str::to_owned)
    }

    #[test]
    fn what_the_kubelet_takes_is_read_however_it_is_written() {
        let plain = pod("    command: [etcd, --name=a]\n");
        let anchored = "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\nspec:\n  containers:\n  - &base\n    \
                        name: etcd\n    command: [etcd, &name --name=a]\n  - <<: *base\n    name: other\n    \
                        command: [sleep, *name]\n";
        for text in [
            plain.clone(),
            format!("\u{feff}{plain}"),
            plain.replace('\n', "\r\n"),
            format!("---\n# one\n{plain}---\nkind: Pod\n  broken: [\n"),
            pod("    command: [etcd, --name=old]\n    command: [etcd, --name=a]\n"),
            pod("    command:\n    - etcd\n    # - --name=old\n    - >-\n      --name=a\n    args:\n"),
            pod("    command: [etcd]\n    args: [--name, a]\n"),
            serde_json::to_string(PodDocument::parse(&plain).unwrap().value()).unwrap(),
            anchored.to_owned(),
        ] {
            assert_eq!(told(&text, "name").as_deref(), Some("a"), "{text}");
        }
    }

    #[test]
    fn truth_values_of_yaml_1_1_stay_what_they_are() {
        let text = pod(
            "    command: [etcd, --name, yes]\n    securityContext: {privileged: off}\n  hostNetwork: yes\n",
        ) + "  volumes:\n  - name: labels\n    downwardAPI: {defaultMode: 0400, items: []}\n  nodeSelector: {tty: \
             on}\n";
        let written = PodDocument::parse(&text).unwrap().to_text();
        for line in ["hostNetwork: true\n", "privileged: false\n", "defaultMode: 256\n", "- \"yes\"\n", "tty: \"on\"\n"]
        {
            assert!(written.contains(line), "{line} in {written}");
        }
    }

    #[test]
    fn what_the_kubelet_would_not_take_says_why() {
        for (text, words) in [
            (String::new(), "apiVersion: v1"),
            (pod("    command: [etcd]\n").replace("v1", "v2"), "this file has v2"),
            (pod("    command: [etcd]\n").replace("Pod", "Deployment"), "this file has Deployment"),
            (pod("    command:\n\t- etcd\n"), "a tab"),
            (pod("    command: [etcd]\n    env: [{name: ETCD_AUTO_COMPACTION_RETENTION, value: 1}]\n"), "write \"1\""),
            (pod("    args: [--client-cert-auth, true]\n"), "write \"true\""),
            ("{apiVersion: v1, kind: Pod, spec: {containers: []}}".to_owned(), "reads it as JSON"),
            (
                "{\"apiVersion\": \"v1\", \"kind\": \"Pod\", \"spec\": {\"containers\": []},}".to_owned(),
                "reads it as JSON",
            ),
        ] {
            let said = PodDocument::parse(&text).unwrap_err().to_string();
            assert!(said.contains(words), "{words}: {said}");
        }
    }

    #[test]
    fn a_flag_is_told_anew_where_it_was_told() {
        for (container, expected) in [
            ("    command: [etcd, --name, a, --pre-vote]\n", &["etcd", "--pre-vote", "--name=b"][..]),
            ("    command: [etcd, --name=x]\n    args: [-name=a, --pre-vote]\n", &["etcd", "--pre-vote", "--name=b"]),
            ("    args: [--name=a]\n", &["--name=b"]),
            ("    command: [etcd]\n", &["etcd", "--name=b"]),
            ("    command: [etcd]\n    env: [{name: A, value: x}, {name: ETCD_NAME, value: a}]\n", &["etcd"]),
            ("    command: [etcd, --name=a]\n    env: [{name: ETCD_NAME, value: a}]\n", &["etcd", "--name=b"]),
        ] {
            let mut document = PodDocument::parse(&pod(container)).unwrap();
            document.overrule("etcd", "name", Some("b"));
            let text = document.to_text();
            assert_eq!(told(&text, "name").as_deref(), Some("b"), "{text}");
            let pod = StaticPod::of(&PodDocument::parse(&text).unwrap()).unwrap();
            assert_eq!(pod.containers[0].words().collect::<Vec<_>>(), expected, "{text}");
            document.overrule("etcd", "name", None);
            assert_eq!(told(&document.to_text(), "name"), None, "{container}");
        }
    }

    #[test]
    fn what_is_written_is_what_was_read() {
        let strange = "    command: [etcd, \"a: b\", 'yes', 'ON', '1e3', \"0x1\", '~', '', '# no', \"two\\nlines\", \
                       'ü \\', '-', '- x', 'x:', '!t', '*a', '012']\n    securityContext: {}\n    env: []\n    \
                       ports: [[1, [2]], {a: [{b: 1.5}]}]\n";
        let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data");
        let kubeadm = of_kubeadm().into_iter().map(|name| corpus.join(name).join("etcd.yaml"));
        let texts =
            kubeadm.chain([corpus.join("kublr/etcd.manifest")]).map(|path| std::fs::read_to_string(path).unwrap());
        for text in texts.chain([pod(strange)]) {
            let document = PodDocument::parse(&text).unwrap();
            let written = document.to_text();
            assert_eq!(PodDocument::parse(&written).unwrap(), document, "{written}");
            let read_by_others: serde_json::Value = serde_norway::from_str(&written).unwrap();
            assert_eq!(read_by_others, serde_json::to_value(document.value()).unwrap());
        }
    }
}
