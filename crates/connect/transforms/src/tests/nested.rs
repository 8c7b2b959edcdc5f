//! `MaskField` and `ReplaceField` with nested names, and with names that find no field.

use connect_api::{Data, Health, Record, Schema, SchemaBuilder, Struct, Type, Value};

use super::losses::{check, record, run};
use super::transform;

/// The same record with a schema, in which everything is optional.
fn typed(json: &'static str) -> Record {
    fn convert(value: &Value) -> (Schema, Value) {
        match value {
            Value::Map(map) => {
                let mut builder = SchemaBuilder::structure().optional();
                let mut values = Vec::new();
                for (name, (schema, value)) in map.iter().map(|(name, value)| (name, convert(value))) {
                    builder = builder.field(name.to_string(), schema);
                    values.push(value);
                }
                let schema = builder.build();
                (schema.clone(), Struct::from_values(schema, values).into())
            }
            Value::Array(items) => {
                let schema = SchemaBuilder::array(convert(&items[0]).0).optional().build();
                (schema, Value::Array(items.iter().map(|item| convert(item).1).collect()))
            }
            _ => (Schema::optional(value.kind().unwrap_or(Type::Struct)), value.clone()),
        }
    }
    let (schema, value) = convert(&record(json).value.value);
    Record::new("t".into(), Data::new(schema, value))
}

#[test]
fn names_reach_nested_fields_and_the_row_before() {
    let update = r#"{"before":{"id":1,"email":"a"},"after":{"id":2,"email":"b"},"op":"u"}"#;
    let delete = r#"{"before":{"email":"a"},"after":null}"#;
    let literal = r#"{"a.b":"x","a":{"b":"y"}}"#;
    let items = r#"{"a":[{"b":"x","c":1},{"b":"y","c":2}]}"#;
    for (setup, json, expected) in [
        (
            "MaskField$Value fields=after.email",
            update,
            r#"{"before":{"id":1,"email":""},"after":{"id":2,"email":""},"op":"u"}"#,
        ),
        ("MaskField$Value fields=after.email", delete, r#"{"before":{"email":""},"after":null}"#),
        ("MaskField$Value fields=a.b", literal, r#"{"a.b":"","a":{"b":"y"}}"#),
        ("MaskField$Value fields=a.b", items, r#"{"a":[{"b":"","c":1},{"b":"","c":2}]}"#),
        (
            "ReplaceField$Value exclude=after.email",
            update,
            r#"{"before":{"id":1},"after":{"id":2},"op":"u"}"#,
        ),
        ("ReplaceField$Value exclude=after.email", delete, r#"{"before":{},"after":null}"#),
        ("ReplaceField$Value exclude=before.email,after", update, r#"{"before":{"id":1},"op":"u"}"#),
        (
            "ReplaceField$Value include=after.id renames=after.id:n",
            update,
            r#"{"before":{"n":1},"after":{"n":2}}"#,
        ),
        ("ReplaceField$Value exclude=a.b", literal, r#"{"a":{"b":"y"}}"#),
        ("ReplaceField$Value exclude=a.b renames=a.c:a.d", items, r#"{"a":[{"d":1},{"d":2}]}"#),
    ] {
        for record in [record(json), typed(json)] {
            let (result, warnings) = run(setup, &record, "");
            let found: serde_json::Value = result.parse().expect(&result);
            assert_eq!(found, expected.parse::<serde_json::Value>().unwrap(), "{setup}");
            assert_eq!(warnings, "", "{setup}");
        }
    }
}

#[test]
fn a_name_that_nearly_matches_is_refused() {
    for (name, json) in [
        ("emial", r#"{"email":"secret"}"#),
        ("firstName", r#"{"first_name":"secret"}"#),
        ("ssn", r#"{"after":{"ssn":"secret"}}"#),
        ("after.ssn", r#"{"ssn":"secret"}"#),
        ("ssn", r#"{"customer":{"ssn":"secret"}}"#),
        ("after.ssn", r#"{"after":"{\"ssn\":\"secret\"}"}"#),
    ] {
        for record in [record(json), typed(json)] {
            for setup in ["MaskField$Value fields", "ReplaceField$Value exclude"] {
                check(&format!("{setup}={name}"), &record, "secret", "finds no field");
            }
        }
    }
    check("ReplaceField$Value include=emial", &record(r#"{"email":1}"#), "{}", "finds no field");
    check("ReplaceField$Value include=name,address", &record(r#"{"address":{"name":"a"}}"#), r#""a""#, "");
    check("ReplaceField$Value exclude=_id", &record(r#"{"id":1}"#), "id", "");
    let columns = typed(r#"{"columns":{"name":"a"}}"#).value.value.as_struct().unwrap().clone();
    let schema = columns.schema().to_builder().name("io.debezium.connector.mysql.SchemaChangeValue").build();
    let schema_change = Record::new("t".into(), Struct::from_values(schema, columns.into_values()));
    check("MaskField$Value fields=name", &schema_change, r#""a""#, "");
}

#[test]
fn other_tables_pass_and_a_name_without_any_field_gets_a_warning() {
    let class = format!("{}.MaskField$Value", crate::PACKAGE);
    let mut mask = transform(&class, &[("fields", "phone2,card,email")]);
    let health = Health::default();
    mask.set_health(health.clone());
    for (json, warnings) in [
        (r#"{"phone1":1,"cart":1,"source":{"email":1}}"#, 3),
        (r#"{"phone2":1,"email":1}"#, 1),
        (r#"{"card":1,"emails":1}"#, 0),
    ] {
        let _ = mask.apply(&mut typed(json), None).unwrap();
        assert_eq!(health.warnings().len(), warnings, "{json}");
    }
    assert!(mask.apply(&mut typed(r#"{"after":{"email":1}}"#), None).is_err());
}
