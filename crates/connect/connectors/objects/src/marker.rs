//! The marker of a topic partition: a small JSON object in the store that says how far the files reach, and which staged
//! files are still to be published.

use connect_api::SinkRecord;
use serde_json::{Value, json};

use crate::store::Staged;

const VERSION: i64 = 1;
const REFUSED_MAX: usize = 1000;

/// The records that the sink has dealt with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The offset after the last of them.
    pub next_offset: i64,
    /// None of them has a later timestamp.
    pub newest_ms: i64,
    /// The last offsets that went to the dead letter topic. A crash may have kept them from arriving there.
    pub refused: Vec<i64>,
    /// The timestamp of the last of them, if it is known.
    pub last_ms: Option<i64>,
    /// An earlier topic of this name had the offsets below this one, so its files can have the names of new files.
    pub reused_below: i64,
}

impl Progress {
    /// Whether a record at an offset that the sink has passed is another one: the topic was deleted and made again.
    pub fn is_of_new_topic(&self, record: &SinkRecord) -> bool {
        let Some(time) = record.record.timestamp else { return false };
        let is_last = record.origin.offset.saturating_add(1) == self.next_offset;
        record.origin.offset < self.next_offset
            && (time > self.newest_ms || (is_last && self.last_ms.is_some_and(|last| last != time)))
    }

    /// The sink has none of the topic's records.
    pub fn begin_new_topic(&mut self) {
        let reused_below = self.reused_below.max(self.next_offset);
        *self = Progress { reused_below, ..Progress::default() };
    }

    pub fn pass(&mut self, record: &SinkRecord, now_ms: i64) {
        let offset = record.origin.offset;
        self.last_ms = record.record.timestamp;
        self.next_offset = offset.saturating_add(1);
        self.newest_ms = self.newest_ms.max(now_ms).max(record.record.timestamp.unwrap_or(0));
    }

    /// Notes that the last record was refused.
    pub fn refuse_last(&mut self) {
        if self.refused.len() >= REFUSED_MAX {
            self.refused.remove(0);
        }
        self.refused.push(self.next_offset - 1);
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marker {
    /// Grows with each change, so that no content and no ETag comes back.
    pub serial: i64,
    pub progress: Progress,
    /// The first offset in `files`.
    pub first_offset: i64,
    pub files: Vec<Staged>,
}

impl Marker {
    /// The next marker, without files.
    pub fn followed_by(&self, progress: Progress) -> Marker {
        Marker { serial: self.serial.wrapping_add(1), progress, first_offset: 0, files: Vec::new() }
    }

    pub fn encode(&self) -> Vec<u8> {
        let file = |file: &Staged| json!({"name": file.name, "id": file.id, "parts": file.parts, "bytes": file.bytes, "token": file.token});
        let marker = json!({
            "version": VERSION,
            "serial": self.serial,
            "next_offset": self.progress.next_offset,
            "newest_ms": self.progress.newest_ms,
            "refused": self.progress.refused,
            "last_ms": self.progress.last_ms,
            "reused_below": self.progress.reused_below,
            "first_offset": self.first_offset,
            "files": self.files.iter().map(file).collect::<Vec<_>>(),
        });
        marker.to_string().into_bytes()
    }

    /// An empty object is the marker of a new partition.
    pub fn decode(bytes: &[u8]) -> Option<Marker> {
        if bytes.is_empty() {
            return Some(Marker::default());
        }
        let json = serde_json::from_slice::<Value>(bytes).ok().filter(|json| json["version"] == VERSION)?;
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let file = |file: &Value| {
            let (parts, bytes) = (list(&file["parts"], text)?, file["bytes"].as_u64()?);
            Some(Staged {
                name: text(&file["name"])?,
                id: text(&file["id"])?,
                parts,
                bytes,
                token: text(&file["token"]),
            })
        };
        let progress = Progress {
            next_offset: json["next_offset"].as_i64()?,
            newest_ms: json["newest_ms"].as_i64()?,
            refused: list(&json["refused"], Value::as_i64)?,
            last_ms: json["last_ms"].as_i64(),
            reused_below: json["reused_below"].as_i64().unwrap_or(0),
        };
        let (serial, first_offset) = (json["serial"].as_i64()?, json["first_offset"].as_i64()?);
        Some(Marker { serial, progress, first_offset, files: list(&json["files"], file)? })
    }
}

fn list<T>(value: &Value, item: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_array()?.iter().map(item).collect()
}
