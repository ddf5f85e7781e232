//! Objects of Kubernetes in a file, as people write, export and save them: one or many, as YAML or JSON, as documents
//! or in a List. Pure.

use lifeboat_cli::input::{find_paste_error, is_invisible};
use lifeboat_master::host::encoding::decode_utf16;
use lifeboat_master::host::yaml::yaml_documents;
use serde::Deserialize;
use serde_norway::Value;
use zeroize::Zeroizing;

/// Every object of a file, in its order.
pub fn parse_objects(text: &str) -> Result<Vec<Value>, String> {
    // To YAML a non-breaking space is a letter, so the line would silently become another key.
    if let Some(at) = text.lines().position(|line| !indent_of(line).is_ascii()) {
        return Err(format!(
            "line {} is indented with non-breaking spaces, as copied from a web page: YAML needs plain spaces",
            at + 1
        ));
    }
    let mut objects = Vec::new();
    for document in yaml_documents(text).map_err(|error| error.to_string())? {
        let mut document = Value::deserialize(document).map_err(|error| words_of(&error, text))?;
        document.apply_merge().map_err(|error| error.to_string())?;
        flatten(document, &mut objects);
    }
    Ok(objects)
}

/// The kind of an object, if it says any.
pub fn kind_of(object: &Value) -> Option<&str> {
    object.get("kind").and_then(Value::as_str)
}

/// The name of an object, if it has one.
pub fn name_of(object: &Value) -> Option<&str> {
    object.get("metadata").and_then(|metadata| metadata.get("name")).and_then(Value::as_str)
}

/// The namespace of an object, if it says any.
pub fn namespace_of(object: &Value) -> Option<&str> {
    object.get("metadata").and_then(|metadata| metadata.get("namespace")).and_then(Value::as_str)
}

/// What a list holds, or the object itself. An API server leaves the kind out of what is in a list of one kind.
fn flatten(mut object: Value, objects: &mut Vec<Value>) {
    if object.is_null() {
        return;
    }
    let Some(items) = object.get_mut("items").and_then(Value::as_sequence_mut).map(std::mem::take) else {
        return objects.push(object);
    };
    let kind = kind_of(&object).and_then(|kind| kind.strip_suffix("List")).filter(|kind| !kind.is_empty());
    for mut item in items {
        let is_nameless = kind_of(&item).is_none();
        if let (Some(kind), Some(fields)) = (kind.filter(|_| is_nameless), item.as_mapping_mut()) {
            fields.insert("kind".into(), kind.into());
        }
        flatten(item, objects);
    }
}

/// The text of a file: UTF-8, or the UTF-16 of `kubectl … > FILE` in Windows' shell, without the marks of either.
/// Lines of blanks are empty to people.
pub fn decode_text(bytes: &[u8]) -> Result<Zeroizing<String>, String> {
    let text = Zeroizing::new(match decode_utf16(bytes) {
        Some(text) => text.ok_or("it is neither UTF-8 nor UTF-16")?,
        None => std::str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
            let before = bytes.get(..error.valid_up_to()).unwrap_or_default();
            let line = before.iter().filter(|&&byte| byte == b'\n').count() + 1;
            format!("line {line} is not UTF-8: save the file as UTF-8")
        })?,
    });
    if text.contains('\0') {
        return Err(
            "it contains zero bytes, so it is a binary file or UTF-16 without a byte order mark: check that you \
                    specified the right file, and save it as UTF-8"
                .to_owned(),
        );
    }
    let mut plain = Zeroizing::new(String::with_capacity(text.len()));
    for line in text.split_inclusive('\n') {
        let line = line.trim_start_matches('\u{feff}');
        plain.push_str(if line.chars().all(|c| c.is_whitespace() || is_invisible(c)) { "\n" } else { line });
    }
    Ok(plain)
}

fn indent_of(line: &str) -> &str {
    line.split(|character: char| !character.is_whitespace()).next().unwrap_or_default()
}

/// What is wrong; a tab, which nobody sees, by its name.
fn words_of(error: &serde_norway::Error, text: &str) -> String {
    let line = error.location().map_or(0, |location| location.line());
    match text.lines().nth(line.saturating_sub(1)) {
        Some(found) if indent_of(found).contains('\t') => {
            format!("line {line} is indented with a tab: YAML needs spaces")
        }
        Some(_) | None => find_paste_error(text).unwrap_or_else(|| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(bytes: &[u8]) -> Vec<String> {
        parse_objects(&decode_text(bytes).unwrap())
            .unwrap()
            .iter()
            .map(|object| kind_of(object).unwrap_or("-").to_owned())
            .collect()
    }

    #[test]
    fn objects_are_found_however_they_were_saved() {
        let text = "kind: A\nspec: {x: 1}\n---\n# nothing\n---\n\
                    kind: List\nitems:\n- kind: B\n- {kind: List, items: [{kind: C}]}\n";
        let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        for (case, bytes) in [
            ("plain", text.as_bytes().to_vec()),
            ("Windows", text.replace('\n', "\r\n").into_bytes()),
            ("with a mark", format!("\u{feff}{text}").into_bytes()),
            ("PowerShell", utf16(&format!("\u{feff}{}", text.replace('\n', "\r\n")))),
            ("blanks at the ends of lines", text.replace('\n', " \t\n").into_bytes()),
            ("lines of blanks", text.replace("---\n", "\t\n---\n  \n").into_bytes()),
        ] {
            assert_eq!(kinds(&bytes), ["A", "B", "C"], "{case}");
        }
        assert_eq!(kinds(b"{\n\t\"kind\": \"A\",\n\t\"spec\": {\"x\": 1}\n}"), ["A"]);
        assert_eq!(kinds(b"kind: AList\nitems: [{spec: {}}]"), ["A"]);
        assert!(kinds(b"").is_empty());
    }

    #[test]
    fn what_people_cannot_see_is_named() {
        for (text, expected) in [
            (&b"spec:\n\ts3: {}\n"[..], "line 2 is indented with a tab"),
            (
                "spec:\n  s3:\n\u{a0}\u{a0}\u{a0}\u{a0}bucket: x\n".as_bytes(),
                "line 3 is indented with non-breaking spaces",
            ),
            (b"# B\xfcro\nkind: A\n", "line 1 is not UTF-8"),
            (b"k\0i\0", "zero bytes"),
            (b"```yaml\nkind: A\n```\n", "line 1 is a Markdown code fence"),
            (b"kind: [A\n", "line 2"),
        ] {
            let error = decode_text(text).and_then(|text| parse_objects(&text)).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
