//! Seeded property tests and fuzz tests of this crate's parsers and rules.

use std::collections::BTreeMap;

use connect_api::testing::{SinkTest, run};
use connect_api::{Data, Decimal, Record, SchemaBuilder, Struct, Type, Value};
use platform::Random;
use rusqlite::types::Value::{Integer, Text};

use crate::calendar::{Calendar, DAY};
use crate::database::{Cell, Column, Dialect, Kind, Literal, Script, TableName};
use crate::sink::fit::{Capacity, Fit};
use crate::sink::form::Form;
use crate::sink::render::Renderer;
use crate::sink::{ConfluentSink, shapes, widening};
use crate::source::values::{Granularity, NumericMapping, Rules};
use crate::tests::File;
use testkit::fuzzing::{STRANGE, each_seed, mutate, pick};

const DIALECTS: [Dialect; 3] = [Dialect::Postgres, Dialect::MySql, Dialect::Sqlite];
const TYPES: &str = "bigint;int(10) unsigned;numeric(9,2);numeric;date;time;timestamp(3) with time zone;datetime(6);\
    money;bit(1);bit(9);bytea;varchar(3);real;boolean;numeric(3,1)[];date[];hstore;point";
const CELLS: [&str; 7] = [
    "2020-01-02 03:04:05.678+02:30",
    "0044-03-15 BC",
    "-838:59:59.5",
    "-1234.50",
    "{1.5,NULL}",
    "\\x00ff",
    "infinity",
];

fn text(random: &mut Random) -> String {
    (0..=random.below(6))
        .map(|_| *pick(&['a', '\'', '"', '`', '\\', ',', '.', ';', '?', 'é', '\0'], random))
        .collect()
}

fn mutated(text: &str, random: &mut Random) -> String {
    let bytes = if random.one_in(3) { text.into() } else { mutate(text.as_bytes(), random) };
    String::from_utf8_lossy(&bytes).into_owned()
}

fn calendar(random: &mut Random) -> Calendar {
    let has_tzdata = !jiff::tz::db().is_definitively_empty();
    let new_york = if has_tzdata { "America/New_York" } else { "-05" };
    Calendar::new(pick::<&str>(&["UTC", new_york, "+14"], random), random.one_in(2)).unwrap()
}

fn number(random: &mut Random) -> i64 {
    random.next_u64() as i64 >> random.below(64)
}

#[test]
fn a_written_time_is_read_again() {
    each_seed(2000, |random| {
        let (calendar, micros, mut text) = (calendar(random), i128::from(number(random)), String::new());
        calendar.write_timestamp(micros, "", &mut text);
        for text in [text, calendar.iso_text(micros)] {
            assert_eq!(calendar.parse(&text).map(|written| written.micros), Some(micros), "{text}");
        }
        let read = Calendar::default().parse(&Calendar::iso_instant(micros));
        assert_eq!(read.map(|written| written.micros), Some(micros));
        let wall = calendar.wall(micros % (30_000 * DAY));
        assert_eq!(calendar.wall(calendar.instant(wall)), wall);
    });
}

#[test]
fn quoted_names_are_read_again() {
    each_seed(500, |random| {
        let names: Vec<TableName> =
            (0..3).map(|_| TableName((0..=random.below(3)).map(|_| text(random)).collect())).collect();
        let dialect = *pick(&DIALECTS, random);
        let list = names.iter().map(|name| name.quoted(dialect)).collect::<Vec<_>>().join(",");
        assert_eq!(TableName::parse_list(&list), names);
        TableName::parse_list(&mutated(&list, random));
    });
}

#[test]
fn a_decimal_keeps_its_value_and_fits_the_widened_column() {
    each_seed(1000, |random| {
        let unscaled = i128::from(number(random)) * i128::from(number(random));
        let decimal = Decimal::new(unscaled, random.below(50) as i32 - 10).unwrap();
        let (renderer, mut buffer) =
            (Renderer { dialect: Dialect::Postgres, calendar: &Calendar::default() }, String::new());
        let value = decimal.clone().into();
        let literal = renderer.literal(&value, &Form::Decimal(None), &Kind::Other, &mut buffer).unwrap();
        let Literal::Decimal(digits) = literal else { panic!("{literal:?}") };
        assert_eq!(digits.parse::<Decimal>().unwrap().to_big(), decimal.to_big());
        let column = |name: &str| Column::new(Dialect::Postgres, "c", name, true);
        let wider = widening::wider(Dialect::Postgres, &column("numeric(12,4)"), &literal);
        let Kind::Decimal(Some((precision, scale))) =
            column(wider.as_deref().unwrap_or("numeric(12,4)")).kind
        else {
            panic!()
        };
        assert!(scale >= 4 && precision - scale >= 8, "{wider:?}");
        assert!(
            decimal.with_scale(scale).unwrap().unscaled().magnitude().to_string().len() <= precision as usize
        );
    });
}

#[test]
fn a_number_fits_exactly_if_decimal_arithmetic_keeps_it() {
    each_seed(3000, |random| {
        let value = Decimal::new(number(random), random.below(9) as i32 - 3).unwrap().to_big();
        let precision = 5 + random.below(15);
        let scale = random.below(8) as i64 - 2;
        let column = Column::new(Dialect::Postgres, "c", &format!("numeric({precision},{scale})"), true);
        let stored = value.with_scale(scale);
        let fit = Capacity::of(Dialect::Postgres, &column).fit(&Literal::Decimal(&value.to_plain_string()));
        assert_eq!(fit == Fit::Exact, stored == value && stored.digits() <= precision, "{value} {column:?}");
    });
}

#[test]
fn no_type_cell_or_value_makes_a_panic() {
    let types: Vec<&str> = TYPES.split(';').collect();
    let granularities =
        [Granularity::Logical, Granularity::Long { per_micro: 1000 }, Granularity::Iso { has_nanos: true }];
    let time = Form::Time { unit_nanos: 1_000_000, is_utc: true };
    let forms = [
        Form::Date { is_proleptic: false },
        time,
        Form::Timestamp { unit_nanos: 1_000_000, is_wall: false },
        Form::ZonedTimestamp,
        Form::Bits(9),
        Form::Nested,
    ];
    each_seed(5000, |random| {
        let (dialect, granularity) = (*pick(&DIALECTS, random), *pick(&granularities, random));
        let rules = Rules {
            money_scale: Default::default(),
            dialect,
            calendar: calendar(random),
            numeric: NumericMapping::BestFit,
            granularity,
        };
        let columns = [Column::new(dialect, "c", &mutated(pick::<&str>(&types, random), random), true)];
        let text = mutated(pick::<&str>(if random.one_in(4) { STRANGE } else { &CELLS }, random), random);
        let cells = [
            Cell::Bytes(text.clone().into()),
            Cell::Integer(number(random)),
            Cell::Real(f64::from_bits(random.next_u64())),
        ];
        let row = rules.row(
            &rules.schema(None, &columns, random.one_in(2)).unwrap(),
            &columns,
            vec![pick(&cells, random).clone()],
            |_, _| Ok(()),
        );
        let renderer = Renderer { dialect, calendar: &rules.calendar };
        for value in row
            .map(Struct::into_values)
            .unwrap_or_default()
            .into_iter()
            .chain([text.into(), number(random).into()])
        {
            if let Ok(literal) =
                renderer.literal(&value, pick(&forms, random), &columns[0].kind, &mut String::new())
            {
                widening::wider(dialect, &columns[0], &literal);
                let _ = Script::constant(dialect, &literal, &columns[0].kind);
            }
        }
    });
}

/// Upserts, deletes and refused rows come in any batches, with crashes between them.
#[test]
fn the_table_ends_as_if_each_record_was_written_alone_and_once() {
    let schema = SchemaBuilder::structure().field("word", Type::String).field("n", Type::Int64).build();
    each_seed(6, |random| {
        let file = File::new(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, word TEXT, n INTEGER CHECK (n >= 0)); CREATE TABLE log (n);
             CREATE TRIGGER a AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.n); END;
             CREATE TRIGGER b AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (new.n); END;",
        );
        let writing = [
            ("insert.mode", "upsert"),
            ("pk.mode", "record_key"),
            ("pk.fields", "id"),
            ("delete.enabled", "true"),
        ];
        let more = [
            ("errors.tolerance", "all"),
            ("errors.log.enable", "true"),
            ("offsets.table.name", "o"),
            ("batch.size", "3"),
        ];
        let (mut table, mut log, mut refused) = (BTreeMap::new(), Vec::new(), Vec::new());
        run(async {
            let mut sink =
                SinkTest::start::<ConfluentSink>(&file.config(&[writing, more].concat())).await.unwrap();
            let mut batch = Vec::new();
            for offset in 0..40 {
                let (id, word, n) =
                    (random.below(5) as i64, text(random), if random.one_in(6) { -1 } else { offset });
                let mut value = Data::from(Struct::from_values(
                    schema.clone(),
                    vec![word.as_str().into(), Value::Int64(n)],
                ));
                if random.one_in(4) {
                    (value, _) = (Data::NULL, table.remove(&id));
                } else if n < 0 {
                    refused.push(offset);
                } else {
                    table.insert(id, vec![Integer(id), Text(word)]);
                    log.push([Integer(n)]);
                }
                batch.push(Record::new("t".into(), value).with_key(id));
                if offset == 39 || random.one_in(10) {
                    sink.put(std::mem::take(&mut batch)).await.unwrap();
                    sink.crash().await.unwrap();
                }
            }
            let before = sink.reported().len();
            sink.deliver().await.unwrap();
            let reported: Vec<i64> = sink.reported().iter().map(|(record, _)| record.origin.offset).collect();
            assert!(reported.ends_with(&refused) && reported.len() <= before + refused.len());
        });
        assert_eq!(file.rows("SELECT id, word FROM t ORDER BY id"), Vec::from_iter(table.into_values()));
        assert_eq!(file.rows("SELECT n FROM log"), log);
    });
}

#[test]
fn the_points_of_wkb_are_read_back_and_damaged_wkb_does_not_panic() {
    each_seed(1000, |random| {
        let points: Vec<[f64; 2]> = (0..random.below(5)).map(|_| [number(random) as f64, 0.1]).collect();
        let is_little_endian = random.one_in(2);
        let header: &[u32] = if random.one_in(2) { &[2] } else { &[3, 1] };
        let mut wkb = vec![u8::from(is_little_endian)];
        for number in header.iter().chain([&(points.len() as u32)]) {
            wkb.extend(if is_little_endian { number.to_le_bytes() } else { number.to_be_bytes() });
        }
        for number in points.as_flattened() {
            wkb.extend(if is_little_endian { number.to_le_bytes() } else { number.to_be_bytes() });
        }
        assert_eq!(shapes::points(&wkb), Some(points));
        assert_eq!(shapes::points(&wkb[..wkb.len() - 1]), None);
        shapes::points(&mutate(&wkb, random));
        shapes::with_srid(&mutate(&wkb, random), 1);
        let extended = shapes::with_srid(&wkb, 4326).unwrap();
        assert_eq!(extended.len(), wkb.len() + 4);
        assert_eq!(shapes::with_srid(&extended, 0), Some(wkb));
    });
}
