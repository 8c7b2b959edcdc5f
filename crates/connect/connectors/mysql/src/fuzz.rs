//! Seeded property tests and fuzz tests of this crate's parsers and rules.

use std::collections::BTreeSet;

use bytes::Bytes;
use connect_cdc::TableId;
use platform::Random;
use serde_json::json;

use crate::binlog::Body;
use crate::ddl::{Session, parse};
use crate::gtids::{Gtid, Gtids};
use crate::history::{Entry, Replay};
use crate::position::Position;
use crate::streaming::Cursor;
use crate::tests::{JSON, catalog_after, cell_of, events, parse_events, position};
use crate::values::{Cell, default_cell};
use testkit::fuzzing::{each_seed, mutate, mutate_text, pick, random_bytes};

const UUID: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const STATEMENTS: [&str; 5] = [
    "create table t (a decimal(9, 2) default 1.5, b time(3) default '-1 02:03:04.5', c enum('x') default 1, d bit(3) \
     default b'1', e timestamp default '2020-01-02 03:04:05.6', f year default 7, unique k (a(3), b)) charset latin1",
    "alter table t add (x date default 20200102, y text), change a z int after b, drop primary key, rename to u",
    "/*!1 rename table t to `d`.u, u to t */",
    "create database if not exists d default collate = utf8_bin",
    "create unique index i using hash on t (a, (b))",
];

/// Names that look like keywords, comments and the ends of lists.
fn name(number: u64, random: &mut Random) -> String {
    format!("{}{number}", pick(&["key", "a`b", "x, y)", "é /* ", "'--\\", "1e"], random))
}

#[test]
fn alterations_move_columns_as_a_list_does() {
    let quote = |name: &str| format!("`{}`", name.replace('`', "``"));
    each_seed(100, |random| {
        let (mut names, mut statements) = (vec!["id".to_owned()], vec!["create table t (id int)".to_owned()]);
        for number in 0..12 {
            let (index, new) = (random.below(names.len() as u64) as usize, name(number, random));
            let kind = pick(
                &["int comment 'first, (after'", "enum('a,', ')') not null", "char default 'it\\'s'"],
                random,
            );
            let clause = match random.below(3) {
                0 if names.len() > 1 => {
                    statements.push(format!("alter table t drop {}", quote(&names.remove(index))));
                    continue;
                }
                1 => format!("change {}", quote(&names.remove(index))),
                _ => "add column".to_owned(),
            };
            let index = random.below(names.len() as u64 + 1) as usize;
            let place = index
                .checked_sub(1)
                .map_or("first".into(), |before| format!("after {}", quote(&names[before])));
            statements
                .push(format!("ALTER /* , */ TABLE t {clause} {} {kind} {place}, lock = none", quote(&new)));
            names.insert(index, new);
        }
        let catalog = catalog_after(&statements.iter().map(String::as_str).collect::<Vec<_>>());
        let columns = &catalog.table(&TableId::new("d", "t")).unwrap().columns;
        assert_eq!(
            columns.iter().map(|column| column.name.clone()).collect::<Vec<_>>(),
            names,
            "{statements:#?}"
        );
    });
}

#[test]
fn no_statement_panics_and_an_error_changes_nothing() {
    let strange = [
        "(",
        ")",
        ",",
        "`",
        "'",
        "/*!",
        "*/",
        "--",
        "default",
        "collate",
        "first",
        "1e99999999",
        "é",
        "99999999999999999999",
    ];
    let (before, time_zone) = (catalog_after(&STATEMENTS[..1]), Some("+02:00".to_owned()));
    let session = Session { database: "d".into(), time_zone, ..Session::default() };
    each_seed(1500, |random| {
        let (sql, mut catalog) =
            (mutate_text(pick::<&str>(&STATEMENTS, random), &strange, random), before.clone());
        match parse(&String::from_utf8_lossy(&sql), &session).and_then(|statement| catalog.apply(&statement))
        {
            Ok(changes) => changes
                .iter()
                .flat_map(|change| &change.table.columns)
                .for_each(|column| drop(default_cell(column))),
            Err(_) => assert_eq!(catalog, before),
        }
    });
}

#[test]
fn no_event_panics() {
    each_seed(3000, |random| {
        let codes = [1, 4, 7, 8, 10, 11, 12, 13, 15, 16, 17, 18, 19, 140, 141, 245, 246, 252, 254];
        let column = [*pick(&codes, random), random.below(12) as u8, random.below(12) as u8];
        let (map, rows) = if random.one_in(3) {
            events(&[245, 1], JSON)
        } else {
            events(&column, &random_bytes(24, random))
        };
        let map = if random.one_in(5) { mutate(&map, random) } else { map };
        if let Some((map, rows)) =
            parse_events(map, *pick(&[23, 23, 23, 24, 30, 166], random), mutate(&rows, random))
        {
            let _ = map.layout().and_then(|layout| rows.images(&layout));
        }
        let query = mutate(b"\0\0\0\0\0\0\0\0\x01\0\0\x0a\0\x04\x08\0\x08\0\x08\0\x05\x01Zd\0BEGIN", random);
        let _ = Body::parse(*pick(&[2, 4, 29, 162, 165], random), 1, Bytes::from(query));
    });
}

#[test]
fn row_metadata_reaches_its_columns_and_damage_does_not_panic() {
    // An INT, a TEXT, an ENUM, another TEXT and another INT.
    let start = b"\0\0\0\0\0\0\0\0\x01d\0\x01t\0\x05\x03\xfc\xfe\xfc\x03\x04\x02\xf7\x01\x02\0";
    let columns = |optional: &[u8]| {
        let (map, _) = parse_events([start, optional].concat(), 23, events(&[1], &[0]).1).unwrap();
        map.layout().unwrap().columns
    };
    each_seed(1000, |random| {
        let [signs, first, second] = [256, 250, 250].map(|bound| random.below(bound) as u8);
        let charsets =
            if random.one_in(2) { vec![3, 2, first, second] } else { vec![2, 3, first, 1, second] };
        let optional =
            [&[1, 1, signs][..], &charsets, b"\x04\x0a\x01a\x01b\x01c\x01d\x01e\x06\x04\x02\0\x01x"].concat();
        let [a, b, c, d, e] = &columns(&optional)[..] else { panic!("columns are missing") };
        assert_eq!([a.is_unsigned, e.is_unsigned], [0x80, 0x40].map(|bit| Some(signs & bit != 0)));
        assert_eq!([b.collation, c.collation, d.collation], [Some(first.into()), None, Some(second.into())]);
        assert_eq!((c.name.as_deref(), c.labels.clone()), (Some("c"), Some(vec!["".into(), "x".into()])));
        assert_eq!(columns(&mutate(&optional, random)).len(), 5);
    });
}

#[test]
fn times_survive_their_binary_form() {
    each_seed(300, |random| {
        let (size, sign) = (random.below(4) as u32, *pick(&[-1, 1], random));
        let [hours, minutes, seconds, part] =
            [839, 60, 60, 100u64.pow(size)].map(|bound| random.below(bound) as i64);
        let stored =
            (0x80_0000 << (8 * size)) + sign * ((hours << 12 | minutes << 6 | seconds) << (8 * size) | part);
        let micros = (hours * 3600 + minutes * 60 + seconds) * 1_000_000 + part * 100i64.pow(3 - size);
        assert_eq!(
            cell_of(&[19, 2 * size as u8], &stored.to_be_bytes()[5 - size as usize..]),
            Cell::Time(sign * micros)
        );
    });
}

#[test]
fn gtids_are_sets() {
    let set = |random: &mut Random| {
        let members: Vec<_> =
            (0..random.below(12)).map(|_| (*pick(&["", ":tag"], random), 1 + random.below(5))).collect();
        let mut gtids = Gtids::default();
        members.iter().for_each(|(tag, number)| {
            gtids.add(&Gtid::MySql { source: format!("{UUID}{tag}"), number: *number })
        });
        (gtids, BTreeSet::from_iter(members))
    };
    each_seed(300, |random| {
        let ((a, a_model), (b, b_model)) = (set(random), set(random));
        assert_eq!((a.contains(&b), a == b), (a_model.is_superset(&b_model), a_model == b_model));
        assert_eq!(Gtids::parse(&a.to_string()).unwrap(), a);
        let _ = Gtids::parse(&String::from_utf8_lossy(&mutate_text(
            &format!("{a},0-1-2"),
            &[":", "-", "é"],
            random,
        )));
    });
}

fn after(transaction: u64) -> Position {
    position(json!({"file": "b.1", "pos": 100 * transaction, "gtids": format!("0-1-{transaction}")}))
}

#[test]
fn each_statement_is_replayed_once_whatever_crashed_and_zombie_tasks_wrote() {
    each_seed(200, |random| {
        let (mut topic, mut tasks, mut written) = (Vec::new(), vec![0], 0);
        for _ in 0..30 {
            if random.one_in(5) {
                tasks.push(random.below(written + 1));
            }
            let task = random.below(tasks.len() as u64) as usize;
            tasks[task] += 1;
            written = written.max(tasks[task]);
            let (position, ddl) = (after(tasks[task]), (tasks[task] % 2).to_string());
            let entry = Entry {
                server: "s".into(),
                position,
                is_before_position: true,
                session: Session::default(),
                ddl,
                has_offset: None,
            };
            topic.push(entry.to_json(&[]).to_string());
        }
        let stored = random.below(written + 1);
        let until = after(stored);
        let (mut replay, entries) =
            (Replay::until(&until), topic.iter().map(|text| Entry::parse(text.as_bytes(), false).unwrap()));
        let chosen: Vec<_> =
            entries.filter(|entry| replay.chooses(entry)).map(|entry| entry.position).collect();
        assert_eq!(chosen, (1..=stored).map(after).collect::<Vec<_>>());
        let _ = Entry::parse(&mutate(topic[0].as_bytes(), random), false);
    });
}

/// Reads a transaction of 20 rows in events of `size` rows, until `stop` rows are emitted. Returns the last offset.
fn read_until(from: Position, size: u64, stop: usize, emitted: &mut Vec<u64>) -> Position {
    let mut cursor = Cursor::new(from);
    cursor.rotate(format!("b.{size}"), 4);
    cursor.open(Some(Gtid::MariaDb { domain: 0, server: 1, number: 2 }), 100);
    cursor.begin(100);
    for first in (0..20).step_by(size as usize) {
        cursor.count_event();
        for row in cursor.rows_done()..size {
            emitted.push(first + row);
            if emitted.len() == stop {
                return Position::from_json(&cursor.inside(row + 1).to_json()).unwrap();
            }
        }
        cursor.transaction.as_mut().unwrap().rows += size;
    }
    panic!("rows are missing: {emitted:?}");
}

#[test]
fn each_row_is_emitted_once_across_restarts_and_servers() {
    each_seed(200, |random| {
        let (mut offset, mut emitted) = (after(1), Vec::new());
        while emitted.len() < 20 {
            let stop = (emitted.len() + 1 + random.below(7) as usize).min(20);
            offset = read_until(offset, *pick(&[1, 4, 5, 20], random), stop, &mut emitted);
        }
        assert_eq!(emitted, (0..20).collect::<Vec<_>>());
    });
}
