//! One record of the history.

use std::collections::BTreeMap;

use connect_api::{Error, Result};
use serde_json::{Value as Json, json};

use crate::catalog::{Literal, TableChange};
use crate::ddl::{Correction, Session};
use crate::position::Position;
use crate::schema_changes::table_changes;

#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The connector's `topic.prefix`.
    pub server: String,
    pub position: Position,
    /// Whether `position` is the end of the statement's transaction, and not its start.
    pub is_before_position: bool,
    pub session: Session,
    pub ddl: String,
    /// `Some(false)` begins a snapshot of a connector that has no offset. `Some(true)` says that it has one by now.
    pub has_offset: Option<bool>,
}

impl Entry {
    /// Debezium ignores the members `session` and `hasOffset`.
    pub fn to_json(&self, changes: &[TableChange]) -> Json {
        let Session { database, has_plain_backslashes, server_charset, time_zone, .. } = &self.session;
        let mut position = self.position.to_json();
        if self.position.is_in_snapshot {
            position.insert("snapshot".to_owned(), true.into());
        }
        let mut json = json!({
            "source": {"server": self.server},
            "position": position,
            "ts_ms": jiff::Timestamp::now().as_millisecond(),
            "databaseName": database,
            "ddl": self.ddl,
            "tableChanges": table_changes(changes),
            "session": {
                "noBackslashEscapes": has_plain_backslashes,
                "serverCharset": server_charset,
                "timeZone": time_zone,
            },
        });
        if let Some(has_offset) = self.has_offset {
            json["hasOffset"] = has_offset.into();
        }
        for (column, correction) in self.session.corrections.iter().flatten() {
            json["session"]["corrections"][column] = correction_json(correction);
        }
        json
    }

    pub fn parse(bytes: &[u8], is_mariadb: bool) -> Result<Entry> {
        let json: Json = serde_json::from_slice(bytes).map_err(Error::data)?;
        let text = |pointer: &str| json.pointer(pointer).and_then(Json::as_str).map(str::to_owned);
        let position = json
            .get("position")
            .and_then(Json::as_object)
            .ok_or_else(|| Error::data("it has no position"))?;
        let is_in_snapshot = position.get("snapshot").is_some_and(|kind| *kind != false);
        let position = Position { is_in_snapshot, ..Position::from_json(position)? };
        // Debezium notes the file's position after a statement, but the GTIDs before it.
        let is_after =
            position.progress.event == 0 && (position.gtids.is_none() || json.get("session").is_some());
        Ok(Entry {
            server: text("/source/server").unwrap_or_default(),
            is_before_position: is_in_snapshot || is_after,
            position,
            session: Session {
                database: text("/databaseName").unwrap_or_default(),
                is_mariadb,
                has_plain_backslashes: json.pointer("/session/noBackslashEscapes") == Some(&Json::Bool(true)),
                is_strict: false,
                server_charset: text("/session/serverCharset"),
                time_zone: text("/session/timeZone"),
                corrections: is_in_snapshot.then(|| corrections(&json["session"]["corrections"])),
            },
            ddl: text("/ddl").unwrap_or_default(),
            has_offset: json["hasOffset"].as_bool(),
        })
    }
}

fn correction_json(Correction { members, default }: &Correction) -> Json {
    let default = match default {
        Some(Literal::Bytes(bytes)) => json!(bytes),
        other => json!(other.clone().map(Literal::into_text)),
    };
    json!({"labels": members, "default": default})
}

fn corrections(json: &Json) -> BTreeMap<String, Correction> {
    let correction = |json: &Json| Correction {
        members: serde_json::from_value(json["labels"].clone()).ok(),
        default: match &json["default"] {
            Json::String(text) => Some(Literal::Text(text.clone(), None)),
            other => serde_json::from_value(other.clone()).ok().map(Literal::Bytes),
        },
    };
    json.as_object().into_iter().flatten().map(|(column, json)| (column.clone(), correction(json))).collect()
}
