//! Seeded property tests and fuzz tests of this crate's parsers and rules.

use connect_api::{Bytes, SourceConnector, testing};
use connect_cdc::TableId;
use connect_db_connections::postgres::{Lsn, oid};
use platform::Random;

use crate::PostgresConnector;
use crate::captured::Captured;
use crate::catalog::{Attribute, Description};
use crate::deferred::TakenKeys;
use crate::inserted::Inserted;
use crate::pgoutput::{Cell, Message, RowChange, Tuple};
use crate::position::{Event, Position, Progress};
use crate::setup::Setup;
use crate::timeline::{self, Timeline};
use crate::types::{TypeInfo, Types};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick, random_bytes};

pub fn setup(more: &[(&str, &str)]) -> Setup {
    let required =
        ["topic.prefix", "database.hostname", "database.user", "database.dbname"].map(|key| (key, "x"));
    let config = PostgresConnector::config_def().parse(&testing::properties(&[&required, more].concat()));
    Setup::new(config.unwrap()).unwrap()
}

fn tuple(random: &mut Random, bytes: &mut Vec<u8>) -> Tuple {
    let cell = |_| match random.below(4) {
        0 => Cell::Null,
        1 => Cell::Unchanged,
        _ => Cell::Text(random_bytes(9, random).into()),
    };
    let cells: Tuple = (0..3).map(cell).collect();
    bytes.extend([0, 3]);
    for cell in &cells {
        match cell {
            Cell::Null => bytes.push(b'n'),
            Cell::Unchanged => bytes.push(b'u'),
            Cell::Text(text) => bytes.extend([&[b't', 0, 0, 0, text.len() as u8], &text[..]].concat()),
        }
    }
    cells
}

#[test]
fn an_update_is_read_whole_or_not_at_all() {
    each_seed(300, |random| {
        let mut bytes = b"U\0\0\0\x07O".to_vec();
        let old = Some(tuple(random, &mut bytes));
        bytes.push(b'N');
        let new = Some(tuple(random, &mut bytes));
        let bytes = Bytes::from(bytes);
        assert!(Message::read(bytes.slice(..random.below(bytes.len() as u64) as usize)).is_err());
        assert_eq!(
            Message::read(bytes).unwrap(),
            Message::Row(RowChange { relation: 7, old, new, is_insert: false })
        );
    });
}

#[test]
fn damaged_messages_neither_panic_nor_allocate_much() {
    let messages: [&[u8]; 5] = [
        b"B\0\0\0\0\0\0\0\x01\x7f\xff\xff\xff\xff\xff\xff\xff\0\0\0\x07",
        b"R\0\0\0\x07public\0t\0d\0\x01\x01id\0\0\0\0\x17\xff\xff\xff\xff",
        b"U\0\0\0\x07K\0\x01nN\0\x02ut\0\0\0\x01x",
        b"T\0\0\0\x01\0\0\0\0\x07",
        b"M\x01\0\0\0\0\0\0\0\x01p\0\0\0\0\x01x",
    ];
    each_seed(3000, |random| {
        let bytes = Bytes::from(mutate(pick::<&[u8]>(&messages, random), random));
        assert!(peak_of(|| Message::read(bytes)).1 < 64 << 10);
    });
}

#[test]
fn damaged_values_do_not_panic() {
    let samples = [
        (oid::NUMERIC, "", "-12.50"),
        (oid::MONEY, "", "-$92,233,720,368,547,758.08"),
        (oid::DATE, "", "5874897-12-31"),
        (oid::TIME, "", "24:00:00"),
        (oid::TIMETZ, "", "23:59:59.999999-15:59"),
        (oid::TIMESTAMP, "", "294276-12-31 23:59:59.999999"),
        (oid::TIMESTAMPTZ, "", "4714-11-24 00:00:00+00 BC"),
        (oid::INTERVAL, "", "P-178000000Y-2M3DT2562047788H5M6.78S"),
        (oid::VARBIT, "", "0101"),
        (1, "hstore", r#""a"=>"b\"", "c"=>NULL"#),
        (2, "polygon", "((0,0),(1,1e300),(NaN,0))"),
        (3, "sparsevec", "{1:1,3:2}/5"),
        (4, "geometry", "0101000020E6100000"),
    ];
    let mappings = ["adaptive", "connect", "isostring", "nanoseconds"]
        .map(|mode| setup(&[("time.precision.mode", mode)]).mapping);
    each_seed(5000, |random| {
        let (&(oid, name, text), mapping) = (pick(&samples, random), pick(&mappings, random));
        let types = Types {
            by_oid: [(oid, TypeInfo { name: name.into(), ..TypeInfo::default() })].into(),
            money_scale: 2,
        };
        let kind = types.kind(oid, if random.one_in(2) { -1 } else { random.next_u64() as i32 });
        let (schema, bytes) = (mapping.schema(&kind).build(), mutate(text.as_bytes(), random));
        let _ = mapping.default_value(&kind, "text", &schema, &String::from_utf8_lossy(&bytes));
        let _ = (kind.size(-1), mapping.value(&kind, &schema, bytes.into()));
    });
}

#[test]
fn a_position_is_read_back_from_its_offset() {
    each_seed(300, |random| {
        let event =
            Event { xid: random.next_u64() as u32, lsn: Lsn(random.next_u64()), number: random.below(9) };
        let key = vec![("a\"".to_owned(), String::from_utf8_lossy(&random_bytes(9, random)).into_owned())];
        let progress = Progress {
            since: Lsn(random.next_u64()),
            finished: (0..random.below(4)).map(|_| random.next_u64() as u32).collect(),
            cursor: random.one_in(2).then_some((7, key)),
        };
        let timeline = Timeline { system_id: random.next_u64(), number: random.next_u64() as u32 };
        let position = Position {
            commit: Lsn(random.next_u64()),
            partial: random.one_in(2).then_some(event),
            snapshot: random.one_in(2).then_some(progress),
            time_us: random.below(1 << 60) as i64,
            timeline: random.one_in(2).then_some(timeline),
        };
        assert_eq!(Position::read(&position.offset()).unwrap(), position);
    });
}

#[test]
fn a_history_file_is_read_back_and_a_damaged_one_does_not_panic() {
    each_seed(500, |random| {
        let forks: Vec<(u32, Lsn)> =
            (0..random.below(5)).map(|_| (random.next_u64() as u32, Lsn(random.next_u64()))).collect();
        let lines: Vec<String> =
            forks.iter().map(|(number, lsn)| format!("{number}\t{lsn}\tbefore 1 0/1\n\n")).collect();
        let text = format!("# a comment\n{}", lines.concat());
        assert_eq!(timeline::forks(&text), forks);
        timeline::forks(&String::from_utf8_lossy(&mutate(text.as_bytes(), random)));
    });
}

/// A consumer keeps one row for each key, while the rows of a transaction share keys at will.
#[test]
fn a_consumer_ends_with_all_rows_of_a_deferrable_key() {
    let attributes = vec![Attribute { name: "id".into(), type_oid: oid::INT4, ..Attribute::default() }];
    let types = Types { by_oid: [(oid::INT4, TypeInfo::default())].into(), money_scale: 2 };
    let keyless = Description::new(7, TableId::new("s", "t"), attributes, types);
    let description = Description { key: vec!["id".into()], is_key_deferrable: true, ..keyless };
    let table = Captured::new(&setup(&[]), description).unwrap();
    let tuple = |key: u64| vec![Cell::Text(key.to_string().into())];
    each_seed(1000, |random| {
        // A row's place in the list is its content.
        let mut keys = [Some(0), Some(1), Some(2), None];
        let mut consumer = [Some(0), Some(1), Some(2), None, None];
        let mut changes = Vec::new();
        let is_unique =
            |keys: &[Option<u64>]| (0..5).all(|key| keys.iter().filter(|own| **own == Some(key)).count() < 2);
        while changes.len() < 4 || !is_unique(&keys) {
            let row = random.below(4) as usize;
            let new = (!random.one_in(4)).then(|| random.below(5));
            changes.push((row, std::mem::replace(&mut keys[row], new), new));
        }
        let mut taken = TakenKeys::default();
        for (row, old, new) in changes {
            let change =
                RowChange { relation: 7, old: old.map(tuple), new: new.map(tuple), is_insert: old.is_none() };
            let may_displace = taken.note(&table, &change);
            if let Some(old) = old {
                consumer[old as usize] = keys.iter().position(|key| may_displace && *key == Some(old));
            }
            if let Some(new) = new {
                consumer[new as usize] = Some(row);
            }
        }
        assert_eq!(consumer, [0, 1, 2, 3, 4].map(|key| keys.iter().position(|own| *own == Some(key))));
    });
}

/// A reader applies the log's changes to an empty table, and then adds the rows that the snapshot does not skip.
#[test]
fn the_skipped_rows_are_those_that_the_log_has_given() {
    let attributes = vec![Attribute { name: "n".into(), type_oid: oid::INT4, ..Attribute::default() }];
    let types = Types { by_oid: [(oid::INT4, TypeInfo::default())].into(), money_scale: 2 };
    let description = Description::new(7, TableId::new("s", "t"), attributes, types);
    let keyless = Captured::new(&setup(&[]), description).unwrap();
    let row = |number: u64| vec![Cell::Text(number.to_string().into())];
    each_seed(300, |random| {
        let mut table: Vec<u64> = (0..random.below(5)).map(|_| random.below(3)).collect();
        let (mut reader, mut inserted) = (Vec::new(), Inserted::default());
        for _ in 0..random.below(12) {
            let is_insert = table.is_empty() || random.one_in(2);
            let old = (!is_insert).then(|| table.swap_remove(random.below(table.len() as u64) as usize));
            let new = (is_insert || random.one_in(2)).then(|| random.below(3));
            let had = reader.iter().position(|number| Some(*number) == old).map(|at| reader.swap_remove(at));
            reader.extend(new.filter(|_| is_insert || had.is_some()));
            table.extend(new);
            inserted
                .note(&keyless, &RowChange { relation: 7, old: old.map(row), new: new.map(row), is_insert });
        }
        reader.extend(table.iter().filter(|number| !inserted.take(&keyless, &row(**number))));
        reader.sort_unstable();
        table.sort_unstable();
        assert_eq!(reader, table);
    });
}
