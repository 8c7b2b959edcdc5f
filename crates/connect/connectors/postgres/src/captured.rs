//! A captured table with one set of columns, and the conversion of its rows.

use connect_api::{Error, Loss, Result, Schema, Value};
use connect_cdc::{Caveat, Column, Consent, Row, Table, TableDefinition};

use crate::catalog::{Attribute, Description};
use crate::pgoutput::Cell;
use crate::setup::Setup;
use crate::types::Kind;

const UNKNOWN_TYPE: Caveat = Caveat {
    effect: "has a value of an unknown type, which the record would leave out",
    remedy: "name the column in barnabas.text.columns, or set include.unknown.datatypes=true",
    consent: Consent::Setting("include.unknown.datatypes=false"),
};
const GENERATED: Caveat = Caveat {
    effect: "is a generated column, which the log lacks, and without a key in the log it cannot be read from the table",
    remedy: "leave it out of all records with column.exclude.list and compute it in the target. From PostgreSQL 18, a \
             publication with publish_generated_columns = stored sends it in later changes",
    consent: Consent::Listed(Loss::OmittedField),
};

/// A column that has a field.
struct Field {
    /// The column's place in a tuple.
    index: usize,
    kind: Kind,
    schema: Schema,
    /// False if the filters leave the column out.
    is_needed: bool,
}

pub struct Captured {
    pub description: Description,
    pub table: Table,
    /// The places of the key's columns in a tuple. Empty unless the key tells all rows apart.
    pub key: Vec<usize>,
    /// The places of the columns in the records' key, which `message.key.columns` may choose.
    pub record_key: Vec<usize>,
    /// Whether the records' key is unique only at the end of a statement or a transaction.
    pub has_deferrable_key: bool,
    /// The places of the included columns that have no field, because their types are unknown. Empty if the user
    /// accepts that.
    unknown: Vec<usize>,
    fields: Vec<Field>,
}

impl Captured {
    pub fn new(setup: &Setup, description: Description) -> Result<Captured> {
        let (mut fields, mut columns) = (Vec::new(), Vec::new());
        let mut unknown = Vec::new();
        for index in description.order() {
            let attribute = &description.attributes[index];
            let own_kind = description.types.kind(attribute.type_oid, attribute.modifier);
            // Without a part of their key, different rows would replace each other in a compacted topic.
            let has_field = own_kind.is_known()
                || setup.mapping.includes_unknown
                || description.key.contains(&attribute.name);
            let is_text = setup.text_columns.matches(&format!("{}.{}", description.id, attribute.name))
                || !has_field && setup.sends_unknown_text.get();
            if has_field || is_text {
                let kind = if is_text { Kind::Text } else { own_kind };
                // A subject from before the field accepts only an optional one.
                let attribute =
                    &Attribute { is_required: attribute.is_required && has_field, ..attribute.clone() };
                let column = column(setup, &description, attribute, &kind);
                let schema = column.schema.clone();
                fields.push(Field { index, kind, schema, is_needed: true });
                columns.push(column);
            } else if setup.shared.includes_column(&description.id, &attribute.name)
                && !setup.shared.has_consent(UNKNOWN_TYPE.consent)
            {
                unknown.push(index);
            }
        }
        let definition = TableDefinition {
            id: description.id.clone(),
            columns,
            primary_key: description.key.clone(),
            origin: description.oid,
        };
        let table = Table::new(&setup.shared, definition)?;
        for (place, (field, column)) in fields.iter_mut().zip(&table.definition().columns).enumerate() {
            field.is_needed = table.needs(place) || description.key.contains(&column.name);
        }
        let required = |name: &String| {
            description
                .attributes
                .iter()
                .position(|attribute| attribute.name == *name && attribute.is_required)
        };
        let key = description.key.iter().map(required).collect::<Option<_>>().unwrap_or_default();
        let key_fields = table.key_columns().into_iter().filter_map(|place| fields.get(place));
        let record_key: Vec<usize> = key_fields.map(|field| field.index).collect();
        let is_in_record_key = |name: &String| {
            record_key
                .iter()
                .any(|index| description.attributes.get(*index).is_some_and(|own| own.name == *name))
        };
        let has_deferrable_key = description.is_key_deferrable
            && !description.key.is_empty()
            && description.key.iter().all(is_in_record_key);
        Ok(Captured { description, table, key, record_key, has_deferrable_key, unknown, fields })
    }

    /// The places of the columns that records or [`Captured::check_values`] need.
    pub fn needed(&self) -> impl Iterator<Item = usize> {
        self.fields
            .iter()
            .filter(|field| field.is_needed)
            .map(|field| field.index)
            .chain(self.unknown.iter().copied())
    }

    /// Refuses a new or changed row that its record would not hold exactly.
    pub fn check_values(&self, setup: &Setup, tuple: &[Cell]) -> Result<()> {
        let Description { id, attributes, omitted, .. } = &self.description;
        for name in omitted {
            setup.shared.check_value(id, name, GENERATED)?;
        }
        for index in
            self.unknown.iter().filter(|index| tuple.get(**index).is_some_and(|cell| *cell != Cell::Null))
        {
            setup.shared.check_value(id, &attributes[*index].name, UNKNOWN_TYPE)?;
        }
        for field in self.fields.iter().filter(|field| field.is_needed) {
            if let Some(Cell::Text(text)) = tuple.get(field.index)
                && let Some(caveat) = setup.mapping.loss(&field.kind, text)
            {
                setup.shared.check_value(id, &attributes[field.index].name, caveat)?;
            }
        }
        Ok(())
    }

    pub fn row(&self, setup: &Setup, tuple: &[Cell]) -> Result<Row> {
        let value =
            |(field, column): (&Field, &Column)| match tuple.get(field.index).filter(|_| field.is_needed) {
                None | Some(Cell::Null) => Ok(Value::Null),
                Some(Cell::Unchanged) => Ok(setup.mapping.modes.unavailable(&field.schema)),
                Some(Cell::Text(text)) => {
                    let place = || format!("The column {} of {}", column.name, self.description.id);
                    setup
                        .mapping
                        .value(&field.kind, &field.schema, text.clone())
                        .map_err(|error| error.context(place()))
                }
            };
        self.fields.iter().zip(&self.table.definition().columns).map(value).collect()
    }

    /// The places of the needed values that the tuple lacks, and for each whether its type has a placeholder.
    pub fn unchanged(&self, setup: &Setup, tuple: &[Cell]) -> Vec<(usize, bool)> {
        let is_unchanged =
            |field: &&Field| field.is_needed && tuple.get(field.index) == Some(&Cell::Unchanged);
        let has_placeholder = |field: &Field| !setup.mapping.modes.unavailable(&field.schema).is_null();
        self.fields.iter().filter(is_unchanged).map(|field| (field.index, has_placeholder(field))).collect()
    }

    /// Whether an enum has a label that the schema lacks. The log does not announce `ALTER TYPE`.
    pub fn lacks_label(&self, tuple: &[Cell]) -> bool {
        self.fields.iter().any(|field| match (&field.kind, tuple.get(field.index)) {
            (Kind::Enum(labels), Some(Cell::Text(text))) => {
                !labels.iter().any(|label| label.as_bytes() == text)
            }
            _ => false,
        })
    }

    /// Whether the null in an old row only stands for a value that the log lacks.
    pub fn lacks(&self, old: &[Cell], index: usize) -> bool {
        let Some(attribute) = self.description.attributes.get(index) else { return false };
        let identifies =
            self.description.identity.as_ref().is_none_or(|names| names.contains(&attribute.name));
        // A partition may log less than the identity of its table says.
        matches!(old.get(index), None | Some(Cell::Null)) && (!identifies || attribute.is_required)
    }

    /// Fails if the log does not tell the key of the row that an update or a delete is about. Only a delete needs `old`.
    pub fn check_key(&self, setup: &Setup, old: Option<&[Cell]>) -> Result<()> {
        let Description { id, attributes, unlogged, .. } = &self.description;
        let is_custom = |name: &String| setup.shared.is_custom_key(id, name);
        for (name, is_in_own_key) in unlogged {
            let has_custom_key = || attributes.iter().any(|attribute| is_custom(&attribute.name));
            if is_custom(name) || *is_in_own_key && !has_custom_key() {
                return Err(Error::data(format_args!(
                    "The key of {id} has the generated column {name}, which the log lacks. Choose other columns \
                     with message.key.columns."
                ))
                .permanent());
            }
        }
        let missing = self.record_key.iter().find(|index| old.is_some_and(|old| self.lacks(old, **index)));
        let Some(attribute) = missing.and_then(|index| attributes.get(*index)) else { return Ok(()) };
        Err(Error::data(format_args!(
            "A delete of {id} lacks the key column {}, which is not in the table's replica identity, so its record \
             would remove another row. Give the table and its partitions REPLICA IDENTITY FULL. To get past the \
             deletes that are in the log already, change message.key.columns, or skip them with \
             event.processing.failure.handling.mode=warn. If no consumer needs deletes, set skipped.operations=d.",
            attribute.name
        ))
        .permanent())
    }

    /// Refuses an update that may have changed the table's key without a trace. The log has the old row only if the
    /// replica identity changes, and then only the columns of that index.
    pub fn check_old_key(&self, setup: &Setup, old: Option<&[Cell]>) -> Result<()> {
        let Description { id, attributes, identity, .. } = &self.description;
        let Some(identity) = identity.as_ref().filter(|names| !names.is_empty()) else { return Ok(()) };
        for index in &self.record_key {
            let name = &attributes[*index].name;
            if !identity.contains(name)
                && self.lacks(old.unwrap_or_default(), *index)
                && !setup.shared.is_custom_key(id, name)
            {
                return setup.shared.check(
                    Consent::Listed(Loss::SkippedChanges),
                    format_args!(
                        "An update of {id} lacks the old value of the key column {name}, which is not in the table's \
                         replica identity. If it has changed, copies would keep the row under both keys"
                    ),
                    "give the table REPLICA IDENTITY DEFAULT or FULL and take a new snapshot, or name the key's columns \
                     in message.key.columns if the application never updates them",
                );
            }
        }
        Ok(())
    }

    /// The table in a form that keeps the row's nulls, if this one does not. A required field would give a zero, as
    /// when `NOT NULL` came after the row. `is_known` tells for a place in the tuple whether a null there is the row's
    /// value.
    pub fn relaxed_for(
        &self,
        setup: &Setup,
        tuple: &[Cell],
        is_known: impl Fn(usize) -> bool,
    ) -> Result<Option<Captured>> {
        let loses_null = |field: &&Field| {
            matches!(tuple.get(field.index), Some(Cell::Null))
                && field.is_needed
                && !field.schema.is_optional()
                && is_known(field.index)
        };
        let mut relaxed = None;
        for field in self.fields.iter().filter(loses_null) {
            let description = relaxed.get_or_insert_with(|| self.description.clone());
            if let Some(attribute) = description.attributes.get_mut(field.index) {
                attribute.is_required = false;
                attribute.default = None;
            }
        }
        relaxed.map(|description| Captured::new(setup, description)).transpose()
    }
}

fn column(setup: &Setup, description: &Description, attribute: &Attribute, kind: &Kind) -> Column {
    let type_name = description.types.by_oid.get(&attribute.type_oid).map_or("unknown", |info| &info.name);
    let mut schema = setup.mapping.schema(kind).optional_if(!attribute.is_required).build();
    let expression = attribute.default.as_deref().filter(|_| !attribute.is_generated);
    if let Some(value) = expression.and_then(|sql| setup.mapping.default_value(kind, type_name, &schema, sql))
    {
        schema = schema.to_builder().default_value(value).build();
    }
    let type_name = match (type_name, expression.is_some_and(|sql| sql.starts_with("nextval("))) {
        ("int2", true) => "smallserial",
        ("int4", true) => "serial",
        ("int8", true) => "bigserial",
        _ => type_name,
    };
    let (length, scale) = kind.size(attribute.modifier);
    let comment = attribute.comment.clone();
    Column {
        name: attribute.name.clone(),
        schema,
        type_name: type_name.to_uppercase(),
        length,
        scale,
        comment,
    }
}

#[cfg(test)]
mod tests {
    use connect_cdc::{TableId, is_refusal};
    use connect_db_connections::postgres::oid;

    use super::*;
    use crate::fuzz::setup;
    use crate::types::{TypeInfo, Types};

    fn table(setup: &Setup, type_oid: u32) -> Captured {
        let attribute =
            Attribute { name: "a".into(), type_oid, default: Some("7".into()), ..Attribute::default() };
        let info = |name: &str| TypeInfo { name: name.into(), ..TypeInfo::default() };
        let types = Types {
            by_oid: [(oid::INT4, info("int4")), (oid::INTERVAL, info("interval"))].into(),
            money_scale: 2,
        };
        Captured::new(setup, Description::new(7, TableId::new("s", "t"), vec![attribute], types)).unwrap()
    }

    #[test]
    fn a_null_does_not_remove_the_default_from_the_schema() {
        let setup = setup(&[]);
        let table = table(&setup, oid::INT4);
        assert!(table.fields[0].schema.default_value().is_some());
        assert!(table.relaxed_for(&setup, &[Cell::Null], |_| true).unwrap().is_none());
    }

    #[test]
    fn a_value_that_would_change_needs_a_choice() {
        const COMPOSITE: u32 = 20_000;
        for (type_oid, text, pairs, is_refused) in [
            (oid::INTERVAL, Some("P1D"), &[][..], false),
            (oid::INTERVAL, Some("P1M"), &[], true),
            (oid::INTERVAL, Some("P1M"), &[("interval.handling.mode", "numeric")], false),
            (oid::INTERVAL, Some("P1M"), &[("barnabas.text.columns", "s.t.a")], false),
            (COMPOSITE, None, &[], false),
            (COMPOSITE, Some("(1,2)"), &[], true),
            (COMPOSITE, Some("(1,2)"), &[("include.unknown.datatypes", "false")], false),
            (COMPOSITE, Some("(1,2)"), &[("column.exclude.list", "s.t.a")], false),
        ] {
            let setup = setup(pairs);
            let tuple = [text.map_or(Cell::Null, |text| Cell::Text(text.into()))];
            let checked = table(&setup, type_oid).check_values(&setup, &tuple);
            assert_eq!(checked.is_err_and(|error| is_refusal(&error)), is_refused, "{text:?} {pairs:?}");
        }
    }
}
