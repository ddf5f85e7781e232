//! What a restore of all masters cost the API's clients, by its journal. Pure.

use std::time::Duration;

use lifeboat_crds::journal::{JournalEntry, JournalRecord};

/// How long the API was away on this master, or is by now: from the moment at which services were about to be stopped
/// until the API server answered again. Nothing where none were.
pub fn outage_of(entries: &[JournalEntry]) -> Option<Duration> {
    let begins = entries.iter().find(|entry| entry.record == JournalRecord::IntendQuiesced)?;
    // Old data that was put back has no Released: its end follows on the API server's answer.
    let is_end = |record: &JournalRecord| {
        matches!(record, JournalRecord::Released | JournalRecord::Ended { restore_id: _, outcome: _ })
    };
    let ends = entries.iter().find(|entry| is_end(&entry.record)).or(entries.last())?;
    Some(Duration::from_millis(ends.elapsed_millis.saturating_sub(begins.elapsed_millis)))
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::mark::Outcome;
    use lifeboat_crds::order::RestoreId;

    use super::*;
    use crate::data_volume::journal::entry_at;

    #[test]
    fn the_api_is_away_from_the_first_stop_to_its_release_or_to_the_end_of_a_way_back() {
        let entries = |records: &[(JournalRecord, u64)]| -> Vec<JournalEntry> {
            records.iter().map(|(record, at)| entry_at(0, Duration::from_millis(*at), record.clone())).collect()
        };
        let ended = |outcome| JournalRecord::Ended { restore_id: RestoreId::new("n", "a", 1, "s"), outcome };
        let outage = |records: &[(JournalRecord, u64)]| outage_of(&entries(records)).map(|outage| outage.as_millis());
        let (stop, wait) = ((JournalRecord::IntendQuiesced, 5_000), (JournalRecord::Waited, 9_000));
        assert_eq!(outage(&[(JournalRecord::Staged, 1_000), (ended(Outcome::RolledBack), 2_000)]), None);
        assert_eq!(outage(&[stop.clone(), wait.clone()]), Some(4_000), "by now");
        assert_eq!(outage(&[stop.clone(), wait.clone(), (ended(Outcome::RolledBack), 9_500)]), Some(4_500));
        let end = (ended(Outcome::Committed), 60_000);
        assert_eq!(
            outage(&[stop, wait, (JournalRecord::Released, 12_000), (JournalRecord::Settled, 30_000), end]),
            Some(7_000)
        );
    }
}
