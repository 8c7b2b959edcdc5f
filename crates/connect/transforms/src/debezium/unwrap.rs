//! `ExtractNewRecordState` replaces a change event by the row that it has left.

use connect_api::{
    Config, ConfigDef, Data, Error, Header, Health, Key, Origin, Outcome, Record, Result, Schema,
    SchemaBuilder, Struct, Transform, Type, Value,
};

use super::metadata::{Reference, Resolved, resolve_all};
use super::{check_rowless, is_event, take_row, typed};
use crate::Made;
use crate::headers::typed_header;
use crate::insert::InsertField;
use crate::shape::{self, Cache, Defaults, Part, Selection};

const MODE: &str = "delete.tombstone.handling.mode";
const MODES: &[&str] = &["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"];
const OLD_MODE: &str = "delete.handling.mode";
const OLD_DROPS_TOMBSTONES: &str = "drop.tombstones";
const PURPOSE: &str = "source field insertion";

pub fn keys() -> ConfigDef {
    let text = |name, default, doc| Key::string(name).default(default).low().doc(doc);
    let list = |name, doc| Key::list(name).default("").low().doc(doc);
    let switch = |name, default, doc| Key::boolean(name).default(default).low().doc(doc);
    let old_mode =
        Key::string(OLD_MODE).default("drop").one_of_ignoring_case(&["drop", "rewrite", "none"]).low();
    ConfigDef::new()
        .key(Key::string(MODE).default("tombstone").one_of_ignoring_case(MODES).doc(
            "A delete is dropped (`drop`), gets a null value (`tombstone`, and without a schema `delete-to-tombstone`), or gives the \
             old row with `__deleted` (`rewrite`). Only `rewrite-with-tombstone` keeps the tombstone after it.",
        ))
        .key(text("route.by.field", "", "A field of the row that names the topic."))
        .key(text("add.fields.prefix", "__", "The prefix of the names of added fields."))
        .key(list("add.fields", "Parts of the event to add to the row, such as `op`, `table`, `source.ts_ms` or `lsn:position`."))
        .key(text("add.headers.prefix", "__", "The prefix of the names of added headers."))
        .key(list("add.headers", "Parts of the event to add as headers."))
        .key(Key::string("drop.fields.header.name").optional().low().doc("A header that lists fields to remove."))
        .key(switch("drop.fields.from.key", false, "Whether they are removed from the key too."))
        .key(switch("drop.fields.keep.schema.compatible", true, "Whether required fields stay."))
        .key(Defaults::key())
        .key(old_mode.doc(format!("`drop`, `rewrite` or `none`, as before Debezium 3.2. It counts if `{MODE}` is not set.")))
        .key(switch(OLD_DROPS_TOMBSTONES, true, "Whether tombstones are dropped, as before Debezium 3.2. It counts likewise."))
}

/// What becomes of the event of a delete.
#[derive(Clone, Copy, PartialEq)]
enum Delete {
    Drop,
    NullValue,
    NullValueAndSchema,
    OldRow,
}

/// Returns it with whether tombstones are kept.
fn delete_handling(config: &Config) -> (Delete, bool) {
    let is_old = !config.is_set(MODE) && (config.is_set(OLD_MODE) || config.is_set(OLD_DROPS_TOMBSTONES));
    let mode = config.string(if is_old { OLD_MODE } else { MODE }).to_lowercase();
    let delete = match mode.as_str() {
        "drop" => Delete::Drop,
        "tombstone" | "none" => Delete::NullValue,
        "delete-to-tombstone" => Delete::NullValueAndSchema,
        _ => Delete::OldRow,
    };
    (delete, if is_old { !config.boolean(OLD_DROPS_TOMBSTONES) } else { mode == "rewrite-with-tombstone" })
}

struct Unwrap {
    config: Config,
    health: Health,
    delete: Delete,
    keeps_tombstones: bool,
    /// They add `__deleted` to a row that exists and to one that is deleted.
    marks: [InsertField; 2],
    headers: Vec<Reference>,
    resolved_headers: Cache<Vec<Resolved>>,
    fields: Vec<Reference>,
    /// For each schema of events: the added fields, and the schemas of the rows with them.
    resolved_fields: Cache<(Vec<Resolved>, Cache<Schema>)>,
}

pub fn make(config: &Config) -> Made {
    let references = |key: &str| {
        let prefix = config.string(&format!("{key}.prefix"));
        config.list(key).iter().map(|item| Reference::parse(item, prefix)).collect::<Result<Vec<_>>>()
    };
    let (delete, keeps_tombstones) = delete_handling(config);
    Ok(Box::new(Unwrap {
        config: config.clone(),
        health: Health::default(),
        delete,
        keeps_tombstones,
        marks: ["false", "true"]
            .map(|text| InsertField::of_text("__deleted", text, Defaults::new(config, Part::Value))),
        headers: references("add.headers")?,
        resolved_headers: Cache::default(),
        fields: references("add.fields")?,
        resolved_fields: Cache::default(),
    }))
}

impl Transform for Unwrap {
    fn set_health(&mut self, health: Health) {
        self.health = health;
    }

    fn apply(&mut self, record: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        if record.value.value.is_null() {
            let operations = self.headers.iter().filter(|reference| reference.field == "op");
            record.headers.extend(operations.map(|reference| Header::new(reference.name.clone(), "d")));
            return Ok(if self.keeps_tombstones { Outcome::Keep } else { Outcome::Drop });
        }
        if !is_event(record) {
            return Ok(Outcome::Keep);
        }
        let event = shape::take_struct(&mut record.value.value, "field extraction")?;
        for header in
            self.resolved_headers.get(event.schema(), || resolve_all(&self.headers, event.schema()))?
        {
            record.headers.push(typed_header(header.name.clone(), &header.schema, header.value(&event))?);
        }
        let is_delete = event.get("after")?.is_null();
        if is_delete && (self.delete == Delete::Drop || event.get("before")?.is_null()) {
            // A user who drops deletes and their tombstones wants the sinks to keep all rows.
            if self.delete != Delete::Drop || self.keeps_tombstones {
                check_rowless(&event, &record.topic, self.keeps_tombstones, &self.health)?;
            }
            return Ok(Outcome::Drop);
        }
        self.unwrap(record, event, is_delete).map(|()| Outcome::Keep)
    }
}

impl Unwrap {
    fn unwrap(&mut self, record: &mut Record, mut event: Struct, is_delete: bool) -> Result<()> {
        let side = if is_delete { "before" } else { "after" };
        self.route(record, event.get(side)?)?;
        if is_delete && self.delete != Delete::OldRow {
            let schema = take_row(&mut event, "after")?.0;
            record.value = Data::new((self.delete == Delete::NullValue).then_some(schema), Value::Null);
            return self.drop_fields(record);
        }
        let added = self.added_values(&event)?;
        let (schema, row) = take_row(&mut event, side)?;
        record.value = Data::new(schema, row);
        if self.delete == Delete::OldRow {
            let _ = self.marks[usize::from(is_delete)].apply(record, None)?;
        }
        if is_delete {
            self.drop_fields(record)?;
        }
        self.add_fields(&mut record.value, event.schema(), added)?;
        if is_delete { Ok(()) } else { self.drop_fields(record) }
    }

    fn route(&self, record: &mut Record, row: &Value) -> Result<()> {
        if let (name, Some(row)) = (self.config.string("route.by.field"), row.as_struct())
            && !name.is_empty()
            && let Some(topic) =
                typed(row, name, Type::String)?.as_str().filter(|topic| !topic.trim().is_empty())
        {
            record.topic = topic.into();
        }
        Ok(())
    }

    fn resolved(&mut self, event: &Schema) -> Result<&mut (Vec<Resolved>, Cache<Schema>)> {
        self.resolved_fields.get(event, || Ok((resolve_all(&self.fields, event)?, Cache::default())))
    }

    fn added_values(&mut self, event: &Struct) -> Result<Vec<Value>> {
        Ok(self.resolved(event.schema())?.0.iter().map(|field| field.value(event)).collect())
    }

    fn add_fields(&mut self, row: &mut Data, event: &Schema, added: Vec<Value>) -> Result<()> {
        let (schema, mut values) = Defaults::Ignore.open(shape::take_struct(&mut row.value, PURPOSE)?)?;
        let (fields, schemas) = self.resolved(event)?;
        let add = |builder: SchemaBuilder, field: &Resolved| {
            builder.try_field(field.name.clone(), field.schema.clone())
        };
        let extended = schemas
            .get(&schema, || Ok(fields.iter().try_fold(shape::required_copy(&schema), add)?.build()))?;
        values.extend(added);
        *row = shape::close(extended, values)?.into();
        Ok(())
    }

    /// Removes the fields that a header lists.
    fn drop_fields(&self, record: &mut Record) -> Result<()> {
        let name = self.config.optional_string("drop.fields.header.name");
        let listed = match record
            .headers
            .iter()
            .find(|header| Some(&*header.key) == name)
            .map(|header| &header.data.value)
        {
            None | Some(Value::Null) => return Ok(()),
            Some(Value::Array(listed)) => listed,
            Some(_) => {
                return Err(Error::data("The header of drop.fields.header.name must hold an array of names"));
            }
        };
        let keeps_required = self.config.boolean("drop.fields.keep.schema.compatible");
        let key = self.config.boolean("drop.fields.from.key").then_some((Part::Key, &mut record.key));
        for (part, data) in key.into_iter().chain([(Part::Value, &mut record.value)]) {
            let Some(schema) = data.value.as_struct().map(|value| value.schema().clone()) else { continue };
            let is_dropped = |name: &str| {
                let is_optional = schema.field(name).is_some_and(|field| field.schema.is_optional());
                listed.iter().any(|item| item.as_str() == Some(name)) && (is_optional || !keeps_required)
            };
            if (!keeps_required && !listed.is_empty())
                || schema.fields().iter().any(|field| is_dropped(&field.name))
            {
                let row = shape::take_struct(&mut data.value, PURPOSE)?;
                *data = Selection::new(&schema, |name| (!is_dropped(name)).then_some(name))?
                    .apply(row, Defaults::new(&self.config, part))?;
            }
        }
        Ok(())
    }
}
