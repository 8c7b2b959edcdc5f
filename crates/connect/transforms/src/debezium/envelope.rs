//! `UnwrapFromEnvelope`, the predecessor of `ExtractNewRecordState` in Debezium 0.9. It is no mere alias: it has
//! other modes for deletes, and a row keeps its optional schema.

use connect_api::{
    Config, ConfigDef, Data, Header, Health, Key, Origin, Outcome, Record, Result, Transform, refusal,
};

use super::{check_rowless, is_event, take_row};
use crate::Made;
use crate::insert::InsertField;
use crate::shape::{self, Defaults};

pub const CLASS: &str = "io.debezium.transforms.UnwrapFromEnvelope";
const OPERATION_HEADER: &str = "__debezium-operation";

pub fn keys() -> ConfigDef {
    let mode =
        Key::string("delete.handling.mode").optional().one_of_ignoring_case(&["drop", "rewrite", "none"]);
    ConfigDef::new()
        .key(mode.doc("A delete is dropped (`drop`), gets a null value (`none`), or gives the old row with `__deleted` (`rewrite`). Unset, it is a bad record, unless one of the next two keys is set."))
        .key(Key::boolean("drop.deletes").optional().doc("If it is set, it chooses between `drop` and `none`."))
        .key(Key::boolean("drop.tombstones").default(true).low().doc("Whether tombstones are dropped."))
        .key(Key::boolean("operation.header").default(false).low().doc("Adds the header `__debezium-operation`."))
        .refuse("add.source.fields", "Use `ExtractNewRecordState` with `add.fields`.")
        .old_class(
            CLASS,
            "Its successor is io.debezium.transforms.ExtractNewRecordState, which turns a delete into a tombstone by default.",
        )
}

struct Unwrap {
    drops_deletes: bool,
    /// Whether the config says anything about deletes.
    has_choice: bool,
    drops_tombstones: bool,
    adds_header: bool,
    health: Health,
    /// They add `__deleted` to a row that exists and to one that is deleted.
    marks: Option<[InsertField; 2]>,
}

pub fn make(config: &Config) -> Made {
    let mode = match (config.is_set("drop.deletes"), config.boolean("drop.deletes")) {
        (false, _) => config.optional_string("delete.handling.mode").unwrap_or("drop").to_lowercase(),
        (true, true) => "drop".to_owned(),
        (true, false) => "none".to_owned(),
    };
    let mark = |text| InsertField::of_text("__deleted!", text, Defaults::Ignore);
    Ok(Box::new(Unwrap {
        drops_deletes: mode == "drop",
        has_choice: ["delete.handling.mode", "drop.deletes", "drop.tombstones"]
            .iter()
            .any(|key| config.is_set(key)),
        drops_tombstones: config.boolean("drop.tombstones"),
        adds_header: config.boolean("operation.header"),
        health: Health::default(),
        marks: (mode == "rewrite").then(|| ["false", "true"].map(mark)),
    }))
}

impl Transform for Unwrap {
    fn set_health(&mut self, health: Health) {
        self.health = health;
    }

    fn apply(&mut self, record: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        if record.value.value.is_null() {
            if self.adds_header {
                // Debezium writes the operation's name here, and its letter everywhere else.
                record.headers.push(Header::new(OPERATION_HEADER, "DELETE"));
            }
            return Ok(if self.drops_tombstones { Outcome::Drop } else { Outcome::Keep });
        }
        if !is_event(record) {
            return Ok(Outcome::Keep);
        }
        let mut event = shape::take_struct(&mut record.value.value, "field extraction")?;
        let is_delete = event.get("after")?.is_null();
        if is_delete && (self.drops_deletes || event.get("before")?.is_null()) {
            if !self.has_choice && event.get("op")?.as_str() != Some("t") {
                return Err(refusal(
                    format_args!(
                        "Unwrapping would drop a delete of {}, so sinks would keep the row",
                        record.topic
                    ),
                    "set the transform's key delete.handling.mode=none, which makes it a tombstone",
                    "the transform's key delete.handling.mode=drop",
                ));
            }
            // A user who drops deletes and their tombstones wants the sinks to keep all rows.
            if !(self.has_choice && self.drops_deletes && self.drops_tombstones) {
                check_rowless(&event, &record.topic, !self.drops_tombstones, &self.health)?;
            }
            return Ok(Outcome::Drop);
        }
        if self.adds_header {
            record.headers.push(Header::new(OPERATION_HEADER, event.get("op")?.to_string()));
        }
        let side = if is_delete && self.marks.is_some() { "before" } else { "after" };
        let (schema, row) = take_row(&mut event, side)?;
        record.value = Data::new(schema, row);
        match &mut self.marks {
            Some(marks) => marks[usize::from(is_delete)].apply(record, None),
            None => Ok(Outcome::Keep),
        }
    }
}
