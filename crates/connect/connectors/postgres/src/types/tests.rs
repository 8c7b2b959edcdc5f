//! The values of texts that PostgreSQL writes.

use connect_api::{Bytes, Value};

use super::shapes::Shape;
use super::{Kind, Mapping};
use crate::fuzz::setup;

fn value(mapping: &Mapping, kind: &Kind, text: &str) -> Value {
    mapping.value(kind, &mapping.schema(kind).build(), Bytes::from(text.to_owned())).unwrap()
}

#[test]
fn texts_become_the_values_of_debezium() {
    let mapping = setup(&[("decimal.handling.mode", "string")]).mapping;
    let rows: [(Kind, &str, Value); 13] = [
        (Kind::Money(2), "-$1,234.56", "-1234.56".into()),
        (Kind::Money(3), "(1.234,565 KD)", "-1234.57".into()),
        (Kind::Money(0), "￥1,234", "1234.00".into()),
        (Kind::Bits(10), "1000000011", Value::Bytes(vec![3, 2].into())),
        (Kind::Bits(10), "0000000000", Value::Bytes(Bytes::new())),
        (Kind::Date, "0001-12-31 BC", Value::Int32(-719_163)),
        (Kind::TimeTz, "01:00:00.5+02", "23:00:00.5Z".into()),
        (Kind::Timestamp(3), "infinity", Value::Int64(9_223_372_036_825_200_000)),
        (Kind::TimestampTz(3), "2020-01-02 03:04:05+05:30", "2020-01-01T21:34:05.000Z".into()),
        (Kind::Interval, "P1Y2M3DT4H5M6.78S", Value::Int64(37_091_106_780_000)),
        (Kind::Interval, "PT-1M-0.000001S", Value::Int64(-60_000_001)),
        (Kind::Hstore, r#""a\"b"=>NULL, "k"=>"NULL""#, r#"{"k":"NULL","a\"b":null}"#.into()),
        (Kind::Shape(Shape::Vector), "[1,-2.5]", Value::Array(vec![1.0.into(), (-2.5).into()])),
    ];
    for (kind, text, expected) in rows {
        match (&kind, value(&mapping, &kind, text)) {
            (Kind::Hstore, found) => {
                let json = |value: &Value| value.as_str().unwrap().parse::<serde_json::Value>().unwrap();
                assert_eq!(json(&found), json(&expected));
            }
            (_, found) => assert_eq!(found, expected, "{text}"),
        }
    }
}

#[test]
fn the_end_of_the_day_is_not_its_start() {
    let mapping = setup(&[("time.precision.mode", "isostring")]).mapping;
    assert_eq!(value(&mapping, &Kind::Time(6), "24:00:00"), "24:00:00Z".into());
}

#[test]
fn a_geometry_of_postgis_has_its_reference_system() {
    let hex = "0101000020E6100000000000000000F03F0000000000000040";
    let point = value(&setup(&[]).mapping, &Kind::Shape(Shape::Geometry), hex);
    assert_eq!(point.as_struct().unwrap().get("srid").unwrap(), &Value::Int32(4326));
    point.as_struct().unwrap().validate().unwrap();
}

#[test]
fn a_default_is_a_constant_or_the_zero_of_its_type() {
    let mapping = setup(&[("decimal.handling.mode", "string")]).mapping;
    let rows: [(Kind, &str, &str, Option<Value>); 8] = [
        (Kind::Text, "text", "'it''s (x)'::text", Some("it's (x)".into())),
        (Kind::Text, "varchar", "NULL::character varying", None),
        (Kind::Int32, "int4", "'-7'::integer", Some(Value::Int32(-7))),
        (Kind::Int32, "int4", "nextval('a_id_seq'::regclass)", Some(Value::Int32(0))),
        (Kind::Int32, "int4", "(1 + 2)", None),
        (Kind::Timestamp(6), "timestamp", "CURRENT_TIMESTAMP", Some(Value::Int64(0))),
        (Kind::Numeric(Some((6, 2))), "numeric", "1.5", Some("1.50".into())),
        (Kind::Int32, "a_domain", "5", None),
    ];
    for (kind, type_name, sql, expected) in rows {
        assert_eq!(
            mapping.default_value(&kind, type_name, &mapping.schema(&kind).build(), sql),
            expected,
            "{sql}"
        );
    }
}

#[test]
fn only_changed_values_are_losses() {
    let mapping = setup(&[]).mapping;
    for (kind, exact, changed) in [
        (Kind::Array(Box::new(Kind::Int32), b','), "{1,NULL}", "{{1},{2}}"),
        (Kind::Bits(8), "10", "01"),
        (Kind::Array(Box::new(Kind::Interval), b','), "{PT1M}", "{P1M}"),
        (Kind::Money(3), "0.120 KD", "0.125 KD"),
    ] {
        assert_eq!(mapping.loss(&kind, exact.as_bytes()), None, "{exact}");
        assert!(mapping.loss(&kind, changed.as_bytes()).is_some(), "{changed}");
    }
}
