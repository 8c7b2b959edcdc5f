//! Seeded property tests and fuzz tests of this crate's parsers.

use connect_api::java::Civil;
use connect_api::{SourceOffset, Type};
use platform::Random;

use crate::tests::{definition, emitter, place, settings, try_settings};
use crate::{Capacity, Change, ColumnShape, Shape, Table, TableId, filter, logical};
use testkit::fuzzing::{each_seed, mutate_text, pick};

const STRANGE: [&str; 12] =
    ["\"", "`", ".", ",", ":", ";", "\\", "{", "[", "😀", "99999999999999999999", "null"];

fn mutated(text: &str, random: &mut Random) -> String {
    String::from_utf8_lossy(&mutate_text(text, &STRANGE, random)).into_owned()
}

#[test]
fn a_table_name_is_read_as_it_was_written() {
    each_seed(500, |random| {
        let mut part = || {
            (0..=random.below(4)).map(|_| *pick(&['a', '.', '"', '`', ' ', 'é'], random)).collect::<String>()
        };
        let id = TableId::new(part(), part());
        assert_eq!(TableId::parse(&id.quoted()), Some(id));
    });
}

#[test]
fn a_list_splits_into_its_patterns() {
    each_seed(200, |random| {
        let patterns = ["a", r"a\,b", "b{1,2}", r"c\\", r"\{", "é.*"];
        let items: Vec<&str> = (0..random.below(5)).map(|_| *pick(&patterns, random)).collect();
        assert_eq!(filter::split(&items.join(" ,")), items);
    });
}

#[test]
fn dates_agree_with_the_calendar_of_java() {
    each_seed(2000, |random| {
        // Java's calendar is Gregorian from 1583 on.
        let days = random.below(3_000_000) as i64 - 140_000;
        let date = Civil::at(days * 86_400_000);
        assert_eq!(logical::days(date.year, date.month as u32, date.day as u32), days);
        assert_eq!(logical::date_text(days), date.date_text());
        logical::zoned_timestamp_text(random.below(u64::MAX) as i64, Some(random.below(10) as u8));
    });
    assert_eq!(logical::date_text(logical::days(-1, 2, 28) + 1), "-0001-03-01");
}

#[test]
fn no_setting_panics() {
    let samples = [
        ("table.include.list", r"s\.a{1,2},s.b"),
        ("message.key.columns", "s.t:a,id;s.u:b"),
        ("column.mask.hash.v2.SHA-256.with.salt.x", "s.t.a"),
        ("column.truncate.to.2.chars", "s.t.a"),
        ("column.mask.with.2.chars", "s.t.a"),
        ("unavailable.value.placeholder", "hex:00ff"),
        ("signal.data.collection", "\"s\".`t`"),
    ];
    each_seed(200, |random| {
        let (key, value) = *pick(&samples, random);
        let (new_key, new_value) = (mutated(key, random), mutated(value, random));
        let Ok(settings) = try_settings(&[*pick(&[(key, &*new_value), (&new_key, value)], random)]) else {
            return;
        };
        let Ok(table) = Table::new(&settings, definition("t", Type::Int32, &["a"])) else { return };
        table.value(vec![1.into(), mutated("text", random).into()], &settings.modes);
        let _ = settings.modes.decimal(&mutated("-12.50", random), *pick(&[None, Some(2)], random));
    });
}

#[test]
fn no_signal_and_no_stored_offset_panics() {
    let settings =
        settings(&[("signal.data.collection", "s.signals"), ("provide.transaction.metadata", "true")]);
    let table = Table::new(&settings, definition("signals", Type::String, &["type", "data"])).unwrap();
    let members = [
        ("incremental_snapshot_collections", r#"[{"incremental_snapshot_collections_id":"s.t"}]"#),
        ("incremental_snapshot_range", r#"[["id"],["1"],["9"]]"#),
        ("incremental_snapshot_signals", r#"[{"id":"1","type":"log","data":{}}]"#),
    ];
    each_seed(300, |random| {
        let stored = SourceOffset::new(members.map(|(name, value)| (name, mutated(value, random))));
        let mut first = emitter(&settings, Some(&stored));
        let data = mutated(r#"{"data-collections":["s.t"],"surrogate-key":"a"}"#, random);
        first
            .change(
                &table,
                Change::Create(vec!["1".into(), "execute-snapshot".into(), data.into()]),
                place(1),
            )
            .unwrap();
        let written = first.take().pop().unwrap().position.unwrap().offset;
        let mut second = emitter(&settings, Some(&written));
        second.advance(place(1).offset);
        assert_eq!(second.take().pop().unwrap().position.unwrap().offset, written);
    });
}

/// The model is one row, which has the greatest value of each column, and a sink's copy of it.
#[test]
fn ddl_is_reported_exactly_if_the_copy_of_a_row_differs() {
    let settings = settings(&[]);
    each_seed(500, |random| {
        let mut shape = Shape::default();
        let mut copy = std::collections::BTreeMap::new();
        for id in 0..12 {
            let old = shape.clone();
            let mut row = copy.clone();
            let name = random.below(4).to_string();
            let length = random.below(4) as u32;
            let capacity = Capacity::Text(length, 0);
            match shape.columns.iter().position(|column| column.name == name) {
                None => {
                    let is_filled = random.one_in(2);
                    row.remove(&name);
                    row.extend(is_filled.then(|| (name.clone(), (id, length))));
                    shape.columns.push(ColumnShape { id, name, capacity, is_filled });
                }
                Some(index) if random.one_in(3) => drop(shape.columns.remove(index)),
                Some(index) if random.one_in(2) => {
                    shape.columns[index].name = format!("new{id}");
                    row.insert(format!("new{id}"), copy[&name]);
                }
                Some(index) => {
                    shape.columns[index].capacity = capacity;
                    row.entry(name).and_modify(|(_, old)| *old = length.min(*old));
                }
            }
            let cause = shape.follow(&old, &TableId::new("s", "t"), &settings);
            assert_eq!(cause.is_some(), row != copy, "{old:?} {shape:?}");
            for column in &mut shape.columns {
                let Capacity::Text(length, _) = column.capacity else { unreachable!() };
                copy.insert(column.name.clone(), (column.id, length));
                column.is_filled = false;
            }
        }
    });
}
