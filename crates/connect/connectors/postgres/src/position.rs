//! Where the connector stands in the log and in a snapshot, and the offset that says so in Debezium's terms.

use std::collections::BTreeSet;

use connect_api::{Error, JsonMap, Result, SourceOffset};
use connect_db_connections::postgres::Lsn;
use serde_json::Value as Json;

use crate::timeline::Timeline;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Position {
    /// Every transaction whose commit starts before this place has been emitted. 0: the slot knows the place.
    pub commit: Lsn,
    /// The transaction after `commit`, if a part of it has been emitted.
    pub partial: Option<Event>,
    /// The snapshot, until it is complete.
    pub snapshot: Option<Progress>,
    /// The time of the last commit.
    pub time_us: i64,
    /// The history that the positions belong to. Debezium's offsets and older ones lack it.
    pub timeline: Option<Timeline>,
}

/// An event of a transaction. One record of the log can hold many events, such as the rows of a `COPY`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Event {
    pub xid: u32,
    pub lsn: Lsn,
    /// Counts the events at `lsn`, from 1.
    pub number: u64,
}

/// How far a snapshot has come.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// The place of its first attempt.
    pub since: Lsn,
    /// The tables that are complete.
    pub finished: BTreeSet<u32>,
    /// The table that is partly read, with the names and values of its last key.
    pub cursor: Option<(u32, Vec<(String, String)>)>,
}

impl Progress {
    pub fn new(since: Lsn) -> Progress {
        Progress { since, ..Progress::default() }
    }
}

impl Position {
    /// Reads an offset of this connector or of Debezium.
    pub fn read(offset: &SourceOffset) -> Result<Position> {
        let lsn = |name| offset.get_i64(name).map(|lsn| Lsn(lsn as u64));
        let is_true = |name| offset.get(name) == Some(Json::Bool(true));
        let last =
            lsn("lsn").ok_or_else(|| Error::config("The offset needs the member \"lsn\", a number."))?;
        // Debezium has no `lsn_commit` until it has seen a commit.
        let commit = lsn("lsn_commit").unwrap_or(if lsn("lsn_proc").is_some() { Lsn(0) } else { last });
        let is_unfinished = (is_true("snapshot") || offset.get("snapshot") == Some("INITIAL".into()))
            && !is_true("last_snapshot_record")
            && !is_true("snapshot_completed");
        Ok(Position {
            commit,
            partial: lsn("lsn_proc").and_then(|lsn| partial(offset, lsn)),
            snapshot: is_unfinished.then(|| progress(offset, lsn("snapshot_lsn").unwrap_or(last))),
            time_us: offset.get_i64("ts_usec").unwrap_or(0),
            timeline: timeline(offset),
        })
    }

    pub fn offset(&self) -> SourceOffset {
        let number = |lsn: Lsn| Json::from(lsn.0 as i64);
        let last = self.partial.map_or(self.commit, |event| event.lsn);
        let mut json = JsonMap::with_capacity(10);
        let mut put = |name: &str, value: Json| json.insert(name.to_owned(), value);
        put("lsn", number(last));
        put("lsn_proc", number(last));
        put("lsn_commit", number(self.commit));
        put("ts_usec", self.time_us.into());
        if let Some(timeline) = self.timeline {
            // As a number, it would lose digits in tools that read JSON into floats.
            put("system_id", timeline.system_id.to_string().into());
            put("timeline", timeline.number.into());
        }
        if let Some(event) = self.partial {
            put("txId", event.xid.into());
            put("lsn_events_processed", event.number.into());
        } else {
            // Debezium would otherwise take a change at this place for an emitted one, and skip its transaction up to it.
            put("messageType", "COMMIT".into());
        }
        if let Some(progress) = &self.snapshot {
            put("snapshot", "INITIAL".into());
            put("snapshot_completed", false.into());
            put("snapshot_lsn", number(progress.since));
            put("snapshot_finished", serde_json::json!(progress.finished).to_string().into());
            put("snapshot_cursor", serde_json::json!(progress.cursor).to_string().into());
        }
        json.into()
    }

    /// Whether the event was emitted before the stream started again.
    pub fn has_passed(&self, event: Event) -> bool {
        self.partial
            .is_some_and(|last| last.xid == event.xid && (event.lsn, event.number) <= (last.lsn, last.number))
    }

    /// The latest place in the log of which something has been emitted.
    pub fn reached(&self) -> Lsn {
        self.partial.map_or(self.commit, |event| event.lsn.max(self.commit))
    }

    /// The slot must keep the log from here. An unfinished snapshot reads the log again from its first attempt.
    pub fn needed(&self) -> Lsn {
        self.snapshot.as_ref().map_or(self.commit, |progress| progress.since.min(self.commit))
    }
}

fn timeline(offset: &SourceOffset) -> Option<Timeline> {
    let system_id = offset.get("system_id")?.as_str()?.parse().ok()?;
    Some(Timeline { system_id, number: offset.get_i64("timeline")?.try_into().ok()? })
}

/// Debezium counts only rows. After any other event, everything at the same place is sent again rather than lost.
fn partial(offset: &SourceOffset, lsn: Lsn) -> Option<Event> {
    let is_counted = offset
        .get("messageType")
        .is_none_or(|kind| ["INSERT", "UPDATE", "DELETE"].iter().any(|row| kind == *row));
    let number = offset.get_i64("lsn_events_processed").filter(|_| is_counted).unwrap_or(0);
    Some(Event { xid: offset.get_i64("txId")? as u32, lsn, number: number.max(0) as u64 })
}

/// A snapshot of Debezium has no such members, and starts from its first table.
fn progress(offset: &SourceOffset, since: Lsn) -> Progress {
    let text = |name| offset.get(name).as_ref().and_then(Json::as_str).unwrap_or_default().to_owned();
    Progress {
        since,
        finished: serde_json::from_str(&text("snapshot_finished")).unwrap_or_default(),
        cursor: serde_json::from_str(&text("snapshot_cursor")).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Position {
        Position::read(&serde_json::from_str::<JsonMap>(json).unwrap().into()).unwrap()
    }

    #[test]
    fn the_offsets_of_debezium_lose_no_event() {
        let event = |lsn, number| Event { xid: 7, lsn: Lsn(lsn), number };
        let members = r#""lsn":100,"lsn_proc":100,"lsn_commit":90,"txId":7,"lsn_events_processed":2"#;
        let row = read(&format!(r#"{{{members},"messageType":"INSERT"}}"#));
        assert_eq!(row.commit, Lsn(90));
        assert!(
            row.has_passed(event(80, 9)) && row.has_passed(event(100, 2)) && !row.has_passed(event(100, 3))
        );
        assert!(!row.has_passed(Event { xid: 8, ..event(80, 1) }));
        assert!(!read(&format!(r#"{{{members},"messageType":"BEGIN"}}"#)).has_passed(event(100, 1)));
        assert_eq!(read(r#"{"lsn":100,"lsn_proc":100,"txId":7}"#).commit, Lsn(0));
    }

    #[test]
    fn an_offset_between_transactions_tells_debezium_so() {
        let position = Position { commit: Lsn(90), ..Position::default() };
        assert_eq!(position.offset().get("messageType"), Some("COMMIT".into()));
        assert_eq!(Position::read(&position.offset()).unwrap(), position);
    }

    #[test]
    fn a_snapshot_of_debezium_starts_again_unless_it_is_complete() {
        let complete = read(r#"{"lsn":5,"txId":7,"snapshot":"INITIAL","snapshot_completed":true}"#);
        assert_eq!(complete, Position { commit: Lsn(5), ..Position::default() });
        let unfinished = read(r#"{"lsn":5,"snapshot":true,"last_snapshot_record":false}"#);
        assert_eq!(unfinished.snapshot, Some(Progress::new(Lsn(5))));
    }
}
