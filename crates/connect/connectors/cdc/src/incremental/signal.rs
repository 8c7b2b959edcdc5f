//! Signals: a type and JSON data, which users send to a running connector.

use connect_api::{Error, Result};
use serde_json::Value as Json;

use crate::TableId;
use crate::filter::Patterns;

/// A signal as it was sent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Signal {
    pub id: String,
    pub kind: String,
    pub data: Json,
}

impl Signal {
    /// A signal from a row of the signal table. Empty data counts as `{}`.
    pub fn new(id: &str, kind: &str, data: &str) -> Result<Signal> {
        let data = serde_json::from_str(if data.trim().is_empty() { "{}" } else { data })
            .map_err(|error| Error::data(format_args!("Its data is not JSON: {error}")))?;
        Ok(Signal { id: id.to_owned(), kind: kind.to_owned(), data })
    }

    pub fn from_json(json: &Json) -> Option<Signal> {
        let id = json["id"].as_str().unwrap_or_default().to_owned();
        Some(Signal { id, kind: json["type"].as_str()?.to_owned(), data: json["data"].clone() })
    }

    pub fn to_json(&self) -> Json {
        serde_json::json!({"id": self.id, "type": self.kind, "data": self.data})
    }

    /// The tables that `data-collections` names, in its order.
    pub fn select<'a>(&self, tables: &'a [TableId]) -> Result<Vec<&'a TableId>> {
        let mut selected = Vec::new();
        for name in self.names() {
            let name =
                Name::new(name.as_str().ok_or_else(|| Error::data("data-collections must hold strings."))?);
            let more: Vec<_> =
                tables.iter().filter(|table| name.matches(table) && !selected.contains(table)).collect();
            selected.extend(more);
        }
        Ok(selected)
    }

    pub fn names(&self) -> &[Json] {
        self.data["data-collections"].as_array().map_or(&[], Vec::as_slice)
    }

    /// The SQL condition for the table's rows.
    pub fn condition(&self, table: &TableId) -> Option<String> {
        let is_for_table = |entry: &&Json| {
            entry["data-collection"].as_str().is_some_and(|name| Name::new(name).matches(table))
        };
        let entry = self.data["additional-conditions"].as_array().into_iter().flatten().find(is_for_table);
        text(entry.map_or(&self.data["additional-condition"], |entry| &entry["filter"]))
    }

    /// The column that orders the chunks in place of the primary key.
    pub fn surrogate_key(&self) -> Option<String> {
        text(&self.data["surrogate-key"])
    }
}

/// A string that is not blank.
pub(super) fn text(json: &Json) -> Option<String> {
    json.as_str().filter(|text| !text.trim().is_empty()).map(str::to_owned)
}

/// A table's name, which may have quotes, or a pattern of names.
struct Name(Option<TableId>, Patterns);

impl Name {
    fn new(text: &str) -> Name {
        Name(TableId::parse(text), Patterns::of([text.to_owned()]).unwrap_or_default())
    }

    fn matches(&self, table: &TableId) -> bool {
        self.0.as_ref() == Some(table) || self.1.matches(&table.to_string())
    }
}
