//! Calendars, literals and wider types.

use crate::calendar::{Calendar, DAY, SECOND};
use crate::database::Dialect::{MySql, Postgres, Sqlite};
use crate::database::{Column, Kind, Literal, Script};
use crate::sink::fit::{Capacity, Fit};
use crate::sink::widening::wider;

#[test]
fn times_are_read_as_java_reads_them() {
    let instant = |zone, is_hybrid, text| {
        let calendar = Calendar::new(zone, is_hybrid).unwrap();
        calendar.parse(text).map(|written| calendar.instant_of(written))
    };
    assert_eq!(instant("UTC", false, "0001-01-01"), Some(-719_162 * DAY));
    assert_eq!(instant("UTC", true, "0001-01-01"), Some(-719_164 * DAY));
    assert_eq!(instant("UTC", false, "0001-12-31 BC"), instant("Z", false, "0000-12-31T00:00Z"));
    assert_eq!(instant("UTC-01:30", false, "1970-01-01 00:00:00.25"), Some(5400 * SECOND + 250_000));
    // Named zones need the package tzdata.
    if !jiff::tz::db().is_definitively_empty() {
        assert_eq!(instant("Europe/Berlin", false, "2024-10-27 02:30:00"), Some(1_729_989_000 * SECOND));
        assert_eq!(instant("Europe/Berlin", false, "2024-10-27 02:30:00+01"), Some(1_729_992_600 * SECOND));
    }
    assert_eq!(instant("UTC", false, "2024-00-01"), None);
}

#[test]
fn text_stays_inside_its_literal() {
    let literal = |dialect, text, kind: &Kind| Script::constant(dialect, &Literal::Text(text), kind).ok();
    assert_eq!(literal(Postgres, "\\'", &Kind::Other).unwrap(), "E'\\\\'''");
    assert_eq!(literal(MySql, "\\'", &Kind::Other).unwrap(), "_utf8mb4 x'5c27'");
    assert_eq!(literal(Postgres, "\0", &Kind::Other), None);
    assert_eq!(literal(MySql, "1 OR 1", &Kind::Float64), None);
}

#[test]
fn mysql_gets_bits_as_a_number_and_no_decimal_that_it_would_round() {
    let bits = Literal::Bytes(vec![1, 2].into());
    assert_eq!(Script::constant(MySql, &bits, &Kind::Bits(Some(9))).unwrap(), "258");
    let decimal =
        |digits: &str| Script::constant(MySql, &Literal::Decimal(digits), &Kind::Decimal(Some((65, 30))));
    assert!(decimal(&format!("0.{:030}000", 1)).is_ok());
    assert!(decimal(&format!("0.{:031}", 1)).is_err());
}

#[test]
fn a_column_is_widened_only_for_a_value_that_does_not_fit() {
    let cases = [
        (Postgres, "integer", Literal::Integer(i32::MIN.into()), None),
        (Postgres, "integer", Literal::Integer(1 << 31), Some("bigint")),
        (Postgres, "oid", Literal::Integer(1 << 40), None),
        (Postgres, "real", Literal::Float64(0.1), None),
        (Postgres, "numeric(4,2)", Literal::Decimal("-99.9900"), None),
        (Postgres, "numeric(4,2)", Literal::Decimal("0.001"), Some("decimal(5,3)")),
        (Postgres, "numeric(4,2)", Literal::Integer(100), Some("decimal(5,2)")),
        (Postgres, "character varying(2)", Literal::Text("éé"), None),
        (Postgres, "character varying(2)", Literal::Text("abc"), Some("text")),
        (MySql, "int(10) unsigned", Literal::Integer(1 << 32), Some("bigint unsigned")),
        (MySql, "int(10) unsigned", Literal::Integer(-1), None),
        (MySql, "decimal(65,2)", Literal::Decimal("0.0049"), Some("decimal(65,4)")),
        (MySql, "year(4)", Literal::Integer(1 << 20), None),
        (MySql, "varchar(2)", Literal::Text("abcde"), Some("varchar(8)")),
        (MySql, "decimal(65,30)", Literal::Decimal("123456789012345678901234567890123456"), None),
    ];
    for (dialect, type_name, literal, expected) in cases {
        let column = Column::new(dialect, "c", type_name, true);
        assert_eq!(wider(dialect, &column, &literal).as_deref(), expected, "{type_name} {literal:?}");
    }
}

#[test]
fn an_array_of_boxes_is_not_split_at_its_commas() {
    assert_eq!(Kind::parse(Postgres, "box[]"), Kind::Boxes);
    assert_eq!(Kind::parse(Postgres, "point[]"), Kind::Array(Box::new(Kind::Shape)));
}

#[test]
fn a_column_keeps_the_first_value_and_changes_the_second() {
    use Literal::{Bytes, Decimal, Float64, Integer, Text};
    let cases = [
        (MySql, "int(11)", Decimal("20.00"), Decimal("19.99")),
        (MySql, "int(11)", Text("-420"), Text("00420")),
        (MySql, "bigint(20) unsigned", Decimal("18446744073709551615"), Text("15e-1")),
        (MySql, "double(8,2)", Float64(0.25), Float64(0.125)),
        (MySql, "year(4)", Integer(1999), Integer(99)),
        (MySql, "binary(2)", Bytes(vec![1, 2].into()), Bytes(vec![1].into())),
        (MySql, "datetime", Text("2020-01-02 03:04:05.000"), Text("2020-01-02 03:04:05.5")),
        (MySql, "time(3)", Text("-100:00:00.123"), Text("2020-01-02 03:04:05")),
        (MySql, "json", Text(r#"["\"0.12345678901234567891", true, 1e3]"#), Text("[0.12345678901234567891]")),
        (Postgres, "real", Float64(0.1), Integer(16_777_217)),
        (Postgres, "double precision", Text("NaN"), Integer(i64::MAX)),
        (Postgres, "numeric(3,-2)", Integer(-1200), Integer(1250)),
        (Postgres, "money", Float64(1.25), Decimal("1.255")),
        (Postgres, "character varying(2)", Text("é "), Text("é  ")),
        (Postgres, "date", Text("0044-03-15 BC"), Text("0044-03-15 12:00:00 BC")),
        (Postgres, "timestamp", Text("2020-01-02T03:04:05Z"), Text("2020-01-02T03:04:05+02:00")),
        (Postgres, "bytea", Text("a"), Text("\\101")),
        (Sqlite, "NUMERIC", Decimal("19.99"), Decimal("0.12345678901234567891")),
        (Sqlite, "STRING", Text("1st"), Text("+49")),
        (Sqlite, "", Text("007"), Decimal("18446744073709551615")),
    ];
    for (dialect, type_name, kept, changed) in cases {
        let capacity = Capacity::of(dialect, &Column::new(dialect, "c", type_name, true));
        assert_eq!([capacity.fit(&kept), capacity.fit(&changed)], [Fit::Exact, Fit::Changed], "{type_name}");
    }
}
