//! The five fields as people write them, as the parser reads them, and in words. Pure.

use croner::Cron;
use croner::errors::CronError;
use croner::parser::{CronParser, Seconds, Year};

/// Greatest value of each field.
const GREATEST: [u16; 5] = [59, 23, 31, 12, 6];
/// How many values each has, where that is always the same and they begin anew at once: a step that divides it evenly
/// is what it says.
const ROUND: [u16; 5] = [60, 24, 0, 12, 0];
/// Months, from 1.
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
/// Days of the week, from 0.
const DAYS: [&str; 7] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/// Least and greatest value of a field.
pub(super) fn bounds(index: usize) -> (u16, u16) {
    (u16::from(index == 2 || index == 3), GREATEST[index])
}

/// The fields in the parser's own words: names as numbers, `?` as `*`, `5/15` as `5-59/15`.
pub(super) fn plain(tokens: [&str; 5]) -> [String; 5] {
    let mut index = 0;
    tokens.map(|token| {
        let parts: Vec<String> =
            numbered(index, token).replace('?', "*").split(',').map(|part| with_end(index, part)).collect();
        index += 1;
        parts.join(",")
    })
}

pub(super) fn parse(fields: &[String; 5]) -> Result<Cron, CronError> {
    // The parser reads a name in whichever field it stands: `0 3 * MON *` would be January.
    let is_foreign = |c: &char| c.is_alphabetic() && !['L', 'W'].contains(&c.to_ascii_uppercase());
    if let Some(letter) = fields.iter().flat_map(|field| field.chars()).find(is_foreign) {
        return Err(CronError::IllegalCharacters(format!("{letter:?} is not valid in this field")));
    }
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
    // What stands beside a star counts for nothing, and must be right all the same.
    let others = fields.each_ref().map(|field| {
        let others: Vec<&str> = field.split(',').filter(|part| !is_star(part)).collect();
        if others.is_empty() { "*".to_owned() } else { others.join(",") }
    });
    let cron = parser.parse(&others.join(" "))?;
    let meant = fields.each_ref().map(|field| if is_any(field) { "*" } else { field.as_str() });
    if others == meant { Ok(cron) } else { parser.parse(&meant.join(" ")) }
}

fn is_star(part: &str) -> bool {
    part == "*" || part == "*/1"
}

/// Whether a field stands for any value, as with CronJobs: of the two for days the other one then decides alone.
fn is_any(field: &str) -> bool {
    field.split(',').any(is_star)
}

/// The value that a number or a name stands for.
pub(super) fn value(index: usize, text: &str) -> Option<u16> {
    text.parse().ok().or_else(|| value_of_name(index, text))
}

/// The value of a month or a day of the week by its name.
fn value_of_name(index: usize, name: &str) -> Option<u16> {
    let place = name_of(index, name)?;
    u16::try_from(place).ok().map(|place| if index == 3 { place + 1 } else { place })
}

/// Which field a name belongs to: that of months or that of days of the week.
pub(super) fn field_of_name(name: &str) -> Option<usize> {
    [3, 4].into_iter().find(|index| name_of(*index, name).is_some())
}

/// What an expression says. Of a step that does not divide hour or day the times are named, for cron begins anew with
/// each: `*/90` is once an hour, and `*/45` not every 45 minutes.
pub(super) fn describe(fields: &[String; 5], cron: &Cron) -> String {
    let pattern = &cron.pattern;
    let components = [&pattern.minutes, &pattern.hours, &pattern.days, &pattern.months, &pattern.days_of_week];
    let mut named = fields.clone();
    for (index, component) in components.into_iter().enumerate() {
        let is_what_it_says = match fields[index].strip_prefix("*/").and_then(|step| step.parse::<u16>().ok()) {
            Some(step) => step == 1 || (step < ROUND[index] && ROUND[index].is_multiple_of(step)),
            None => !fields[index].contains('/'),
        };
        let values: Vec<String> = component.values().iter().map(ToString::to_string).collect();
        if !is_what_it_says && !component.has_modifiers() && !values.is_empty() {
            named[index] = values.join(",");
        }
    }
    let words = parse(&named).map_or_else(|_| cron.describe(), |named| named.describe());
    words.trim_end_matches('.').to_owned()
}

/// The place of a month or day of the week, by three letters of its name or more, in any case.
fn name_of(index: usize, text: &str) -> Option<usize> {
    let names: &[&str] = match index {
        3 => &MONTHS,
        4 => &DAYS,
        _ => &[],
    };
    let text = text.to_ascii_lowercase();
    names.iter().position(|name| text.len() >= 3 && name.starts_with(&text))
}

/// The number that a name stands for, with the `L` that may follow the last such day of a month.
fn number_of(index: usize, name: &str) -> Option<String> {
    let is_last = |stem: &str| value_of_name(index, stem).map(|value| format!("{value}L"));
    let last = || name.strip_suffix(['L', 'l']).and_then(is_last);
    value_of_name(index, name).map(|value| value.to_string()).or_else(last)
}

fn numbered(index: usize, token: &str) -> String {
    let mut numbers = String::new();
    let mut rest = token;
    while let Some(first) = rest.chars().next() {
        let is_letter = first.is_ascii_alphabetic();
        let end = rest.find(|c: char| c.is_ascii_alphabetic() != is_letter).unwrap_or(rest.len());
        let (run, more) = rest.split_at(end);
        numbers.push_str(&number_of(index, run).unwrap_or_else(|| run.to_owned()));
        rest = more;
    }
    numbers
}

/// A step without an end goes on to the last value, as with CronJobs.
fn with_end(index: usize, part: &str) -> String {
    match part.split_once('/') {
        Some((start, step)) if value(index, start).is_some() => format!("{start}-{}/{step}", GREATEST[index]),
        Some(_) | None => part.to_owned(),
    }
}
