//! The warnings about values that reading JSON changes.

use connect_api::{Data, Health, SchemaBuilder, Struct, Type, Value};

use crate::Subject;

fn watched(name: &str, config: &[(&str, &str)]) -> (Subject, Health) {
    let mut subject = Subject::new(name, "changes", config);
    let health = Health::default();
    subject.converter.set_health(health.clone());
    (subject, health)
}

#[test]
fn a_value_that_does_not_fit_gives_a_warning_with_its_field() {
    for (kind, fitting, misfit) in [
        ("int8", "-128", "128"),
        ("int32", "2.0", "2.5"),
        ("int64", "9223372036854775807", "9223372036854775808"),
        ("int64", "null", r#""7""#),
        ("double", r#""-Infinity""#, r#""1.5""#),
        ("boolean", "false", "1"),
        ("string", r#""""#, "1"),
    ] {
        let (mut subject, health) = watched("Json", &[]);
        let schema =
            format!(r#"{{"type":"struct","fields":[{{"field":"a","type":"{kind}","optional":true}}]}}"#);
        let record = |value| format!(r#"{{"schema":{schema},"payload":{{"a":{value}}}}}"#);
        subject.decode(record(fitting)).unwrap();
        assert!(health.warnings().is_empty(), "{fitting}");
        subject.decode(record(misfit)).unwrap();
        assert!(health.warnings()[0].starts_with("A JSON value in the field a does not fit"), "{misfit}");
    }
}

#[test]
fn floats_that_are_not_finite_are_read_back() {
    for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        let read = Subject::new("Json", "changes", &[]).round_trip(&Data::from(number));
        assert_eq!(read.value.to_string(), Value::from(number).to_string());
    }
}

#[test]
fn a_replaced_null_gives_a_warning_unless_the_user_has_chosen_it() {
    let unit = SchemaBuilder::new(Type::String).optional().default_value("kg");
    let row = Struct::from_values(SchemaBuilder::structure().field("unit", unit).build(), vec![Value::Null]);
    for (name, key, keeps, replaces) in [
        ("Json", "replace.null.with.default", "false", "true"),
        ("JsonSchema", "ignore.default.for.nullables", "true", "false"),
    ] {
        let bytes =
            Subject::new(name, "changes", &[(key, keeps)]).encode(&row.clone().into()).unwrap().unwrap();
        let warnings = |config: &[(&str, &str)]| {
            let (mut subject, health) = watched(name, config);
            subject.decode(bytes.clone()).unwrap();
            health.warnings().concat()
        };
        let warning = warnings(&[]);
        assert!(
            warning.contains("the field unit") && warning.contains(&format!("{key}={keeps}")),
            "{warning}"
        );
        assert_eq!(warnings(&[(key, keeps)]), "");
        assert_eq!(warnings(&[(key, replaces)]), "");
    }
}
