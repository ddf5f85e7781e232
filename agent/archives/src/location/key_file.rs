//! Parses credentials files: env files, the INI files of AWS and rclone, JSON, and the CSV files of the AWS console.

use std::collections::BTreeMap;

use lifeboat_cli::input::{is_invisible, is_smart_quote};
use lifeboat_storage::S3Credentials;

const ACCESS_KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET_ACCESS_KEY: &str = "AWS_SECRET_ACCESS_KEY";
const SESSION_TOKEN: &str = "AWS_SESSION_TOKEN";

/// What a name stands for: one of the three above, if any.
fn meaning_of(name: &str) -> Option<&'static str> {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    let plain: String = letters.map(|letter| letter.to_ascii_uppercase()).collect();
    let is_secret = plain.contains("SECRET");
    if plain.ends_with("SESSIONTOKEN") {
        Some(SESSION_TOKEN)
    } else if is_secret && plain.ends_with("KEY") {
        Some(SECRET_ACCESS_KEY)
    } else if !is_secret && (plain.ends_with("ACCESSKEY") || plain.ends_with("ACCESSKEYID")) {
        Some(ACCESS_KEY_ID)
    } else {
        None
    }
}

/// The keys among named values; else which of them is missing. Of several names for one thing that of AWS counts.
pub(super) fn choose_keys(values: &BTreeMap<String, String>) -> Result<S3Credentials, &'static str> {
    let value = |wanted: &'static str| {
        let others = || values.iter().filter(|(name, _)| meaning_of(name) == Some(wanted)).map(|(_, value)| value);
        // Two different ones tell nothing.
        let only = || others().next().filter(|first| others().all(|other| other == *first));
        values.get(wanted).or_else(only).map(|value| value.trim().to_owned())
    };
    Ok(S3Credentials {
        access_key_id: value(ACCESS_KEY_ID).ok_or(ACCESS_KEY_ID)?,
        secret_access_key: value(SECRET_ACCESS_KEY).ok_or(SECRET_ACCESS_KEY)?,
        session_token: value(SESSION_TOKEN).filter(|token| !token.is_empty()),
    })
}

/// Why a file gives no credentials. Never contains a value from the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    #[error("it has no {0}")]
    Missing(&'static str),
    #[error("it has several profiles, and none is named [default]: copy the profile that you need into its own file")]
    SeveralProfiles,
    #[error("it lists the keys of several users: keep only the header and the row that you need")]
    SeveralUsers,
}

/// The S3 credentials in a file of any supported format.
pub fn parse_keys(text: &str) -> Result<S3Credentials, KeyFileError> {
    if let Ok(values) = serde_json::from_str::<BTreeMap<String, serde_json::Value>>(text) {
        let texts = values.into_iter().filter_map(|(name, value)| Some((name, value.as_str()?.to_owned())));
        // If the keys are nested, they are found line by line below.
        if let Ok(keys) = choose_keys(&texts.collect()) {
            return Ok(keys);
        }
    }
    let values = match csv_values(text)? {
        Some(values) => values,
        None => assignments(profile_of(text)?).collect(),
    };
    choose_keys(&values).map_err(KeyFileError::Missing)
}

/// The names and values of lines such as `name=value`, `name: value`, `export name="value" # comment` and
/// `$Env:name="value"`. Empty values are skipped.
pub fn assignments(text: &str) -> impl Iterator<Item = (String, String)> {
    text.lines().filter_map(|line| {
        let line = without_invisible(line);
        let line = line.trim();
        if line.starts_with(['#', ';']) {
            return None;
        }
        // What precedes the name may contain a colon: `root@node:~# export`, `$Env:`.
        let before_value = line.split('=').next().unwrap_or_default().to_ascii_lowercase();
        let name_at = ["export ", "export\u{a0}", "export\t", "$env:"]
            .iter()
            .find_map(|keyword| Some(before_value.find(keyword)? + keyword.len()))
            .filter(|_| line.contains('='));
        let (name, value) = line[name_at.unwrap_or(0)..].split_once(['=', ':'])?;
        let value = value_of(value);
        (!value.is_empty()).then(|| (name.trim().to_owned(), value.to_owned()))
    })
}

/// A value as it must be written after `name=` for [`assignments`] to read it back.
pub(super) fn quote_value(value: &str) -> String {
    if value_of(value) == value {
        return value.to_owned();
    }
    let double = format!("\"{value}\"");
    if value_of(&double) == value { double } else { format!("'{value}'") }
}

fn without_invisible(line: &str) -> String {
    line.chars().filter(|character| !is_invisible(*character)).collect()
}

/// A value without its quotes and without a comment after it. As in a shell, `#` starts a comment only after a space.
fn value_of(text: &str) -> &str {
    let value = text.trim();
    let is_quote = |character: char| matches!(character, '"' | '\'') || is_smart_quote(character);
    if let Some(quote) = value.chars().next().filter(|first| is_quote(*first)) {
        let inside = &value[quote.len_utf8()..];
        let closes = |character: char| character == quote || (is_smart_quote(quote) && is_smart_quote(character));
        let is_end = |rest: &str| {
            let rest = rest.strip_prefix([',', ';']).unwrap_or(rest);
            rest.is_empty() || (rest.starts_with(char::is_whitespace) && rest.trim_start().starts_with(['#', ';']))
        };
        if let Some((at, _)) = inside.match_indices(closes).find(|(at, found)| is_end(&inside[at + found.len()..])) {
            return &inside[..at];
        }
    }
    // `name= # comment` has no value, but the value of `name = #abc` starts with `#`.
    if text.starts_with(char::is_whitespace) && value.split_whitespace().next() == Some("#") {
        return "";
    }
    let comment = value.match_indices(['#', ';']).find(|(at, _)| value[..*at].ends_with(char::is_whitespace));
    comment.map_or(value, |(at, _)| value[..at].trim_end()).trim_matches(is_quote)
}

/// The profile `default`, or the only profile. The whole text if it has at most one.
fn profile_of(text: &str) -> Result<&str, KeyFileError> {
    let (mut headers, mut at) = (Vec::new(), 0);
    for line in text.split_inclusive('\n') {
        let header = line.trim_start_matches(|c: char| c.is_whitespace() || is_invisible(c)).strip_prefix('[');
        // `[root@node ~]# cat …` is a prompt.
        if let Some((name, _)) =
            header.and_then(|rest| rest.split_once(']')).filter(|(_, rest)| !rest.starts_with(['#', '$']))
        {
            headers.push((name.trim(), at));
        }
        at += line.len();
    }
    if headers.len() < 2 {
        return Ok(text);
    }
    let default = headers.iter().position(|(name, _)| matches!(*name, "default" | "profile default"));
    let default = default.ok_or(KeyFileError::SeveralProfiles)?;
    Ok(&text[headers[default].1..headers.get(default + 1).map_or(text.len(), |(_, next)| *next)])
}

/// The row of a CSV file by column name, if a line names both keys. Spreadsheets also save with semicolons or tabs.
fn csv_values(text: &str) -> Result<Option<BTreeMap<String, String>>, KeyFileError> {
    let mut lines = text.lines();
    let header = lines.by_ref().filter(|line| !line.contains(['=', ':', '#'])).find_map(|line| {
        let separator = [',', ';', '\t'].into_iter().find(|separator| line.contains(*separator))?;
        let names = csv_fields(line, separator);
        let column = |key| names.iter().position(|name| meaning_of(name) == Some(key));
        let columns = [column(ACCESS_KEY_ID)?, column(SECRET_ACCESS_KEY)?];
        Some((separator, names, columns))
    });
    let Some((separator, names, columns)) = header else { return Ok(None) };
    let has_keys = |row: &Vec<String>| columns.iter().all(|at| row.get(*at).is_some_and(|field| !field.is_empty()));
    let mut rows = lines.map(|line| csv_fields(line, separator)).filter(has_keys);
    match (rows.next(), rows.next()) {
        (Some(_), Some(_)) => Err(KeyFileError::SeveralUsers),
        (row, _) => Ok(row.map(|row| names.into_iter().zip(row).collect())),
    }
}

/// The fields of a line. The password column may contain separators and doubled quotes, inside quotes.
fn csv_fields(line: &str, separator: char) -> Vec<String> {
    let (mut fields, mut field, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut characters = line.chars().filter(|character| !is_invisible(*character)).peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted && characters.next_if_eq(&'"').is_some() => field.push('"'),
            '"' if is_quoted || field.is_empty() => is_quoted = !is_quoted,
            _ if character == separator && !is_quoted => fields.push(std::mem::take(&mut field).trim().to_owned()),
            _ => field.push(character),
        }
    }
    fields.push(field.trim().to_owned());
    fields
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn keys(text: &str) -> Result<(String, String), KeyFileError> {
        parse_keys(text).map(|keys| (keys.access_key_id, keys.secret_access_key))
    }

    #[test]
    fn every_layout_gives_the_same_keys() {
        for text in [
            "AWS_ACCESS_KEY_ID=a # prod\nAWS_SECRET_ACCESS_KEY=b/+\t#rotated\nAWS_SESSION_TOKEN= # none\n",
            "export AWS_ACCESS_KEY_ID='a' # it's mine\r\nexport\u{a0}AWS_SECRET_ACCESS_KEY=\"b/+\";\r\n",
            "```sh\n$ export AWS_ACCESS_KEY_ID=“a”\nroot@m1:~# export AWS_SECRET_ACCESS_KEY=b/\u{200b}+\u{a0}\n```\n",
            "$Env:AWS_ACCESS_KEY_ID=\"a\"\nset AWS_SECRET_ACCESS_KEY=b/+\n",
            "[root@m1 ~]# cat keys\n[prod]\naws_access_key_id = a ; mine\naws_secret_access_key = b/+\n",
            "[x]\naws_access_key_id=x\n [profile default]\naws_access_key_id=a\naws_secret_access_key=b/+\n[y]\n",
            "\u{feff}Access key ID,Secret access key\r\na,b/+\r\n",
            "User name,Password,Access key ID,Secret access key,Console login link\nme,\"p,\"\"w\",a,b/+,https://x\n",
            "Backup user\n\n\"Access key ID\";\"Secret access key\"\n\"a\";\"b/+\"\n;\n",
            "AWSAccessKeyId=a\r\nAWSSecretKey=b/+",
        ] {
            assert_eq!(keys(text), Ok(("a".to_owned(), "b/+".to_owned())), "{text}");
            assert_eq!(parse_keys(text).unwrap().session_token, None, "{text}");
        }
    }

    #[test]
    fn a_secret_may_contain_comment_characters() {
        for (written, secret) in [("b#c;d", "b#c;d"), ("#b", "#b"), (" #b", "#b"), ("\"b # c\" # d", "b # c")] {
            assert_eq!(keys(&format!("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY={written}")).unwrap().1, secret);
        }
    }

    #[test]
    fn an_ambiguous_file_is_refused() {
        assert_eq!(keys("Access key ID,Secret access key\na,b\nc,d\n"), Err(KeyFileError::SeveralUsers));
        assert_eq!(keys("[a]\naws_access_key_id=a\n[b]\naws_access_key_id=b\n"), Err(KeyFileError::SeveralProfiles));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(33), ..ProptestConfig::default() })]

        #[test]
        fn a_quoted_secret_is_read_back(secret in "[a#;\"][a#;:=, \"]{0,8}[a#;\"]") {
            let text = format!("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY={}\n", quote_value(&secret));
            prop_assert_eq!(keys(&text).unwrap().1, secret);
        }

        #[test]
        fn nothing_panics(text in "(export |\\$Env:|Access key ID|[\\[\\]=:#;,\"'“”İ\u{a0} \na]){0,30}") {
            let _ = parse_keys(&text);
        }
    }
}
