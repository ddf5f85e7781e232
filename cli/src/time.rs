//! Durations and points in time, as people type them.

use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp};

/// Parses `45s`, `90m`, `1h30m`, `7d` or `2 hours`. A day has 24 hours.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let span = text.trim().parse::<Span>().ok();
    let signed = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());
    signed
        .and_then(|signed| Duration::try_from(signed).ok())
        .ok_or_else(|| format!("{text:?} is not a duration. Use a number with a unit, such as 45s, 90m, 1h30m or 7d"))
}

/// Parses a duration into whole seconds. A number without a unit is seconds, as in the flags of releases 0.1 and 0.2.
pub fn parse_seconds(text: &str) -> Result<u64, String> {
    text.parse().or_else(|_| parse_duration(text).map(|duration| duration.as_secs()))
}

/// A point in time, possibly relative to a clock that is read later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    At(Timestamp),
    Ago(Duration),
}

impl Moment {
    pub fn resolve(self, now: Timestamp) -> Timestamp {
        match self {
            Self::At(time) => time,
            Self::Ago(age) => now.checked_sub(age).unwrap_or(Timestamp::MIN),
        }
    }
}

impl std::str::FromStr for Moment {
    type Err = String;

    fn from_str(typed: &str) -> Result<Self, String> {
        let text = typed.trim();
        if let Ok(time) = text.parse() {
            return Ok(Self::At(time));
        }
        let civil = text.strip_suffix("UTC").unwrap_or(text).trim_end();
        // A civil time would silently drop a time zone in brackets.
        let civil = civil.parse::<DateTime>().ok().filter(|_| !civil.contains('['));
        if let Some(time) = civil.and_then(|civil| TimeZone::UTC.to_timestamp(civil).ok()) {
            return Ok(Self::At(time));
        }
        let age = match text {
            "now" => "0s",
            "yesterday" => "24h",
            _ => text.strip_suffix(" ago").unwrap_or(text),
        };
        parse_duration(age)
            .map(Self::Ago)
            .map_err(|_| format!("{typed:?} is not a time. Use 2026-11-23T08:00:00Z, or an age such as 10m"))
    }
}

/// A time in whole seconds, in a form that `--at` accepts.
pub fn format_time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn durations_need_a_unit_unless_the_flag_was_released_with_seconds() {
        for (text, seconds) in [("45s", 45), ("90m", 5400), ("1h30m", 5400), ("1h 30m", 5400), ("7d", 604_800)] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
            assert_eq!(parse_seconds(text), Ok(seconds), "{text}");
        }
        for text in ["", "90", "-1h", "1h ago", "1 month", "soon"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
        assert_eq!(parse_seconds("90"), Ok(90));
    }

    #[test]
    fn times_and_ages_are_understood() {
        let now: Timestamp = "2026-11-23T10:00:00Z".parse().unwrap();
        let same = ["2026-11-23T08:00:00Z", "2026-11-23T09:00:00+01:00", "2026-11-23 08:00", "2026-11-23 08:00 UTC"];
        for text in same.into_iter().chain(["2h", "120m ago", " 2 hours ago "]) {
            assert_eq!(format_time(text.parse::<Moment>().unwrap().resolve(now)), same[0], "{text}");
        }
        for text in ["10m agoo", "08:00", "2026-13-01", "2026-11-23T08:00[Europe/Berlin]", "10"] {
            assert!(text.parse::<Moment>().is_err(), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(33), ..Default::default() })]

        #[test]
        fn a_printed_time_can_be_typed_again(second in 0_i64..4_000_000_000) {
            let time = Timestamp::from_second(second).unwrap();
            prop_assert_eq!(format_time(time).parse(), Ok(Moment::At(time)));
        }

        #[test]
        fn an_age_is_never_in_the_future(text in "[-+]?[0-9]{1,12} ?(s|m|h|d|w)( ago)?") {
            let now = Timestamp::UNIX_EPOCH;
            prop_assert!(text.parse::<Moment>().ok().is_none_or(|moment| moment.resolve(now) <= now));
        }
    }
}
