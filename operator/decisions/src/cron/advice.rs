//! What people probably meant by an expression or a zone that is refused. Pure.

use jiff::SpanRelativeTo;

use super::fields;

/// For whatever nobody can guess.
const EXAMPLE: &str = "0 */6 * * *";

/// Days of the week as Quartz and AWS count them, from 1.
const DAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
/// What clocks show that no zone is called, and a city where they do.
const ABBREVIATIONS: [(&str, &str); 18] = [
    ("CEST", "Europe/Berlin"),
    ("BST", "Europe/London"),
    ("WEST", "Europe/Lisbon"),
    ("EEST", "Europe/Helsinki"),
    ("MSK", "Europe/Moscow"),
    ("EDT", "America/New_York"),
    ("CST", "America/Chicago"),
    ("CDT", "America/Chicago"),
    ("MDT", "America/Denver"),
    ("PST", "America/Los_Angeles"),
    ("PDT", "America/Los_Angeles"),
    ("BRT", "America/Sao_Paulo"),
    ("IST", "Asia/Kolkata"),
    ("SGT", "Asia/Singapore"),
    ("JST", "Asia/Tokyo"),
    ("KST", "Asia/Seoul"),
    ("AEST", "Australia/Sydney"),
    ("AEDT", "Australia/Sydney"),
];

/// `@every` by the clock, where it divides hour, day or week evenly.
pub(super) fn for_every(span: &str) -> String {
    by_the_clock(span).unwrap_or_else(|| EXAMPLE.to_owned())
}

fn by_the_clock(span: &str) -> Option<String> {
    let span: jiff::Span = span.parse().ok()?;
    let span = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    match (span.as_secs() % 60, span.as_mins()) {
        (0, minutes @ 1..=59) if 60 % minutes == 0 => Some(format!("*/{minutes} * * * *")),
        (0, 60) => Some("0 * * * *".to_owned()),
        (0, 1_440) => Some("0 0 * * *".to_owned()),
        (0, 10_080) => Some("0 0 * * 0".to_owned()),
        (0, minutes @ 120..=720) if minutes % 60 == 0 && 1_440 % minutes == 0 => {
            Some(format!("0 */{} * * *", minutes / 60))
        }
        _ => None,
    }
}

/// Five fields in place of another number of them: without seconds in front, a year or a user behind, or blanks within
/// a list; a nickname, a time of the day or a distance for whoever wrote it in another tool's words.
pub(super) fn five_fields(expression: &str) -> String {
    let within = |name: &str| expression.strip_prefix(name)?.strip_prefix('(')?.strip_suffix(')');
    let single = within("rate").or_else(|| expression.strip_prefix("every ")).unwrap_or(expression);
    if let Some(meant) = nickname(single).or_else(|| time_of_day(single)).or_else(|| by_the_clock(single)) {
        return meant;
    }
    let of_aws = within("cron");
    let mut joined = of_aws.unwrap_or(expression).to_owned();
    while let Some(closer) = [", ", " ,"].iter().find(|blank| joined.contains(**blank)) {
        joined = joined.replace(closer, ",");
    }
    let tokens: Vec<&str> = joined.split_whitespace().collect();
    let (with_seconds, with_more) = (tokens.get(1..6), tokens.get(..5));
    let candidates = match of_aws {
        Some(_) => [tokens.get(..), with_more, None],
        None => [tokens.get(..), with_seconds, with_more],
    };
    let five = candidates.into_iter().flatten().find_map(|tokens| {
        let five = <[&str; 5]>::try_from(tokens).ok()?;
        fields::parse(&fields::plain(five)).is_ok().then_some(five)
    });
    let Some([minute, hour, day, month, weekday]) = five else { return EXAMPLE.to_owned() };
    let weekday = if joined.contains('?') { named_days(weekday) } else { weekday.to_owned() };
    format!("{minute} {hour} {day} {month} {weekday}")
}

/// Days of the week by name, from the numbers of tools that want a `?` beside them and count from Sunday as 1.
fn named_days(weekday: &str) -> String {
    let mut is_day = true;
    let name = |letter: char| {
        let day = letter.to_digit(10).and_then(|day| DAYS.get(usize::try_from(day).ok()?.checked_sub(1)?));
        let named = day.filter(|_| is_day).map_or_else(|| letter.to_string(), |day| (*day).to_owned());
        // What stands behind these is a number of weeks or days.
        is_day = !matches!(letter, '#' | '/');
        named
    };
    weekday.chars().map(name).collect()
}

/// `daily` for `@daily`.
fn nickname(word: &str) -> Option<String> {
    let nickname = format!("@{}", word.to_ascii_lowercase());
    super::NICKNAMES.iter().any(|(name, _)| *name == nickname).then_some(nickname)
}

/// `03:00` for three o'clock each day.
fn time_of_day(text: &str) -> Option<String> {
    let (hour, minute) = text.split_once(':')?;
    let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
    (hour < 24 && minute < 60).then(|| format!("{minute} {hour} * * *"))
}

/// What is wrong with a field, where more can be said than that it is.
pub(super) fn for_field(index: usize, token: &str) -> Option<String> {
    let name = token.split(|c: char| !c.is_ascii_alphabetic()).find(|run| !run.is_empty());
    let other = name.and_then(fields::field_of_name).filter(|other| *other != index);
    if token.contains(['"', '\'']) {
        Some("remove the quotes".to_owned())
    } else if token.contains(['\u{2013}', '\u{2014}']) {
        Some("it contains a typographic dash; use a hyphen (-)".to_owned())
    } else if let Some(other) = other {
        let place = if other == 3 {
            "a month, and belongs in the fourth field"
        } else {
            "a day of the week, and belongs in the fifth field"
        };
        Some(format!("{} is {place}", name.unwrap_or_default()))
    } else if token.starts_with('H') {
        Some(
            "use a number instead of H; to spread out the runs of several schedules, set spec.jitterSeconds".to_owned(),
        )
    } else {
        range(index, token)
    }
}

/// A range that goes beyond the end of its field, such as `22-6` or `fri-mon`, in two.
fn range(index: usize, token: &str) -> Option<String> {
    let (first, last) = token.split(',').find_map(|part| {
        let (first, last) = part.split_once('-')?;
        Some((fields::value(index, first)?, fields::value(index, last)?)).filter(|(first, last)| first > last)
    })?;
    let (least, greatest) = fields::bounds(index);
    (first <= greatest && last >= least)
        .then(|| format!("a range cannot wrap around; use {first}-{greatest},{least}-{last}"))
}

/// A zone of which the name's end was written, or which was written as a distance from UTC; else examples.
pub(super) fn for_zone(written: &str) -> String {
    let wanted = written.trim().replace(' ', "_");
    let is_it = |name: &str| {
        let end = name.rsplit('/').next().unwrap_or(name);
        [name, end].iter().any(|name| name.eq_ignore_ascii_case(&wanted))
    };
    let upper = wanted.to_ascii_uppercase();
    if let Some((_, city)) = ABBREVIATIONS.iter().find(|(short, _)| *short == upper) {
        return (*city).to_owned();
    }
    let distance = ["UTC", "GMT"].iter().find_map(|name| upper.strip_prefix(name)).unwrap_or(&upper);
    let hours = distance.strip_suffix(":00").unwrap_or(distance).parse::<i8>().ok();
    match hours.filter(|hours| (-12..=14).contains(hours) && *hours != 0) {
        // The sign is the other way round there.
        Some(hours) => format!("Etc/GMT{:+} for a fixed offset of {hours:+} hours, or the time zone of a city", -hours),
        None => jiff::tz::db()
            .available()
            .map(|name| name.as_str().to_owned())
            .find(|name| is_it(name))
            .unwrap_or_else(|| "Etc/UTC or Europe/Berlin".to_owned()),
    }
}
