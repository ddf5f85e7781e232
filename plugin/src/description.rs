//! What the `list` and `describe` commands of all kinds share.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use kube::ResourceExt;
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::table;
use lifeboat_cli::time::format_time;
use lifeboat_crds::condition::find;
use lifeboat_crds::{Condition, ConditionType};
use lifeboat_decisions::screen::age;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cluster::{ClusterConnection, ReadableObjects};
use crate::failure::CommandFailure;

/// The objects that this version can read. The others are named on standard error.
pub fn readable<K>(ReadableObjects { items, unreadable }: ReadableObjects<K>) -> Vec<K> {
    if !unreadable.is_empty() {
        notice(&format!("Not shown, because another version of Lifeboat wrote them: {}", unreadable.join(", ")));
    }
    items
}

/// The object with this name, or the only one if no name was given.
pub fn only_one<K: ResourceExt>(mut objects: Vec<K>, name: Option<&str>, noun: &str) -> Result<K, CommandFailure> {
    objects.retain(|object| name.is_none_or(|name| object.name_any() == name));
    if objects.len() > 1 {
        let names = objects.iter().map(ResourceExt::name_any).collect::<Vec<_>>().join(", ");
        return Err(CommandFailure::Usage(format!("there are several {noun}s, so you must specify one: {names}")));
    }
    objects.pop().ok_or_else(|| {
        CommandFailure::NotFound(match name {
            Some(name) => format!("there is no {noun} {name}. To see the {noun}s: kubectl lifeboat {noun} list"),
            None => format!("there is no {noun}. To see what is missing: kubectl lifeboat status"),
        })
    })
}

/// The object with this name, or all if no name was given.
pub fn all_or_one<K: ResourceExt>(objects: Vec<K>, name: Option<&str>, noun: &str) -> Result<Vec<K>, CommandFailure> {
    if name.is_none() { Ok(objects) } else { only_one(objects, name, noun).map(|object| vec![object]) }
}

pub fn ready_message(conditions: &[Condition]) -> Option<String> {
    find(conditions, ConditionType::Ready).map(|ready| ready.message.clone()).filter(|message| !message.is_empty())
}

/// Whether an object is Ready, and why. If its status is stale, the first is unknown and the second says so.
pub fn readiness(conditions: &[Condition], staleness: Option<String>) -> (Option<bool>, Option<String>) {
    if let Some(why) = staleness {
        return (None, Some(format!("stale: {why}")));
    }
    let ready = find(conditions, ConditionType::Ready).filter(|ready| ready.status != "Unknown");
    (ready.map(|ready| ready.status == "True"), ready_message(conditions))
}

pub fn time_and_age(time: Timestamp, now: Timestamp) -> String {
    format!("{} ({} ago)", format_time(time), age(time, now))
}

#[derive(Debug, Serialize)]
struct EventRow {
    time: Option<Timestamp>,
    #[serde(rename = "type")]
    type_: Option<String>,
    reason: Option<String>,
    message: Option<String>,
}

impl From<Event> for EventRow {
    fn from(event: Event) -> Self {
        let repeated = event.series.and_then(|series| series.last_observed_time);
        let time = repeated.or(event.event_time).map(|time| time.0).or(event.last_timestamp.map(|time| time.0));
        Self { time, type_: event.type_, reason: event.reason, message: event.message }
    }
}

/// The conditions and events with which a description ends.
pub struct ObjectHistory<'o> {
    conditions: &'o [Condition],
    /// Not every role can read events, and the rest is useful without them.
    events: Result<Vec<EventRow>, CommandFailure>,
}

impl<'o> ObjectHistory<'o> {
    pub async fn fetch(cluster: &ClusterConnection, object: &impl ResourceExt, conditions: &'o [Condition]) -> Self {
        let events = cluster.events_about(&object.uid().unwrap_or_default()).await.map(|events| {
            let mut rows: Vec<EventRow> = events.into_iter().map(EventRow::from).collect();
            rows.sort_by_key(|row| row.time);
            rows
        });
        Self { conditions, events }
    }

    pub fn text(&self) -> String {
        let conditions = self.conditions.iter().map(|condition| {
            let since = format_time(condition.last_transition_time.0);
            let Condition { type_, status, reason, message, .. } = condition;
            [type_, status, reason, &since, message].map(|cell| Some(cell.clone()).filter(|cell| !cell.is_empty()))
        });
        let row = |event: &EventRow| {
            [event.time.map(format_time), event.type_.clone(), event.reason.clone(), event.message.clone()]
        };
        let events = match &self.events {
            Ok(events) => table("recent events", ["TIME", "TYPE", "REASON", "MESSAGE"], events.iter().map(row)),
            Err(failure) => format!("Not shown: {failure}\n"),
        };
        let conditions = table("conditions yet", ["TYPE", "STATUS", "REASON", "SINCE", "MESSAGE"], conditions);
        format!("\nConditions:\n{conditions}\nEvents:\n{events}")
    }

    /// Adds both to the `details` of a description. `events` is null if they could not be read.
    pub fn details(&self, mut details: Value) -> Value {
        details["conditions"] = json!(self.conditions);
        details["events"] = json!(self.events.as_ref().ok());
        details
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_can_be_omitted_if_there_is_only_one_object() {
        let chosen = |names: &[&str], name| {
            let object = |name: &&str| {
                serde_json::from_value::<Event>(json!({"metadata": {"name": name},
                "involvedObject": {}}))
                .unwrap()
            };
            only_one(names.iter().map(object).collect(), name, "event").map(|event| event.name_any())
        };
        assert_eq!((chosen(&["a"], None), chosen(&["a", "b"], Some("b"))), (Ok("a".into()), Ok("b".into())));
        assert!(matches!(chosen(&["a", "b"], None), Err(CommandFailure::Usage(message)) if message.contains("a, b")));
        assert!(matches!(chosen(&[], None), Err(CommandFailure::NotFound(_))));
        assert!(matches!(chosen(&["a"], Some("b")), Err(CommandFailure::NotFound(_))));
    }
}
