//! Examples for the DDL, the cells and the offsets.

use bytes::Bytes;
use connect_cdc::TableId;
use serde_json::json;

use crate::binlog::{Body, Rows, TableMap};
use crate::catalog::Catalog;
use crate::ddl::{Alteration, Session, Statement, parse};
use crate::history::{Entry, Replay};
use crate::position::Position;
use crate::values::{Cell, default_cell};

/// The shortest config.
pub fn required_keys() -> connect_api::Properties {
    let history = ["schema.history.internal.kafka.topic"];
    let keys = ["topic.prefix", "database.hostname", "database.user", "database.server.id"];
    keys.into_iter().chain(history).map(|key| (key.to_owned(), "1".to_owned())).collect()
}

/// The catalog after these statements in the database `d`.
pub fn catalog_after(statements: &[&str]) -> Catalog {
    let (mut catalog, session) =
        (Catalog::new("utf8mb4", false), Session { database: "d".into(), ..Session::default() });
    for sql in statements {
        catalog.apply(&parse(sql, &session).unwrap()).unwrap_or_else(|error| panic!("{sql}: {error}"));
    }
    catalog
}

/// The columns of `d.t` with `!` after a required one, and then its key.
fn describe(statements: &str) -> String {
    let catalog = catalog_after(&statements.split(";\n").collect::<Vec<_>>());
    let Some(table) = catalog.table(&TableId::new("d", "t")) else { return "none".into() };
    let columns = table.columns.iter().map(|column| {
        let charset = column.charset.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        let default = column.default.clone().map(|text| format!("={}", text.into_text())).unwrap_or_default();
        let required = if column.is_optional { "" } else { "!" };
        format!("{} {}{charset}{required}{default}", column.name, column.full_type_name())
    });
    format!("{} [{}]", columns.collect::<Vec<_>>().join(", "), table.key().join(" "))
}

#[test]
fn tables_are_created() {
    for (sql, expected) in [
        (
            "create table t (a serial, `b``` double precision default -1.5e-3 not null)",
            "a BIGINT UNSIGNED!, b` DOUBLE!=-1.5e-3 [a]",
        ),
        ("create table d.t (A int, key (a), constraint c primary key using btree (a desc))", "A INT! [A]"),
        (
            "create table t (a national char varying(3), b long varchar, c char(2) byte)",
            "a NVARCHAR utf8, b MEDIUMTEXT utf8mb4, c BINARY []",
        ),
        (
            "create table t (a text collate latin1_bin, b text collate uca1400_ai_ci not null) charset=big5",
            "a TEXT latin1, b TEXT big5! []",
        ),
        (
            "create database d collate 'koi8r_bin';\ncreate table t (a char default _utf8'x' \"y\")",
            "a CHAR koi8r=xy []",
        ),
        (
            "create table t (a int references u (b) on delete set null not null, unique ((a + 1)))",
            "a INT! []",
        ),
        (
            "create table t (a int as (b is not null), b int default (1 + 1) check (b is not null))",
            "a INT, b INT []",
        ),
        (
            "create table t ( -- a int,\n b int # , c int\n /*!80023 , d int */ /* , e int */)",
            "b INT, d INT []",
        ),
        (
            "create table t (a serial null, b int not null null, c int not null default null, d int not null \
             references u (b) on delete set null)",
            "a BIGINT UNSIGNED, b INT, c INT!, d INT! [a]",
        ),
        ("create table u (a int key);\ncreate table t (like u)", "a INT! [a]"),
        ("create table t (a int);\ncreate table if not exists t (b int)", "a INT []"),
        ("create temporary table t (a int)", "none"),
    ] {
        assert_eq!(describe(sql), expected, "{sql}");
    }
}

#[test]
fn tables_are_altered() {
    for (sql, expected) in [
        ("alter table t change a b int, change b a text", "b INT!, a TEXT utf8mb4 [b]"),
        ("alter table t add c int after x, change b x int", "a INT!, x INT, c INT [a]"),
        ("alter table t drop a, add a bigint", "b INT, a BIGINT! [a]"),
        ("alter table t add c int, modify c bigint first", "c BIGINT, a INT!, b INT [a]"),
        (
            "alter table t add if not exists b text, drop if exists z, modify if exists z int",
            "a INT!, b INT [a]",
        ),
        (
            "alter table t alter b set default 0x41, alter index i invisible, drop primary key",
            "a INT!, b INT=A []",
        ),
        (
            "alter table t add c text, engine = InnoDB default charset latin1",
            "a INT!, b INT, c TEXT latin1 [a]",
        ),
        ("alter table t add c text;\nalter table t convert to charset binary", "a INT!, b INT, c BLOB [a]"),
        ("drop index `PRIMARY` on t;\ncreate unique index i on t (b)", "a INT!, b INT [b]"),
        ("alter table t drop foreign key b, drop index b, drop check b", "a INT!, b INT [a]"),
        ("set statement max_statement_time = 1 for alter online table t nowait drop b", "a INT! [a]"),
        ("create table u (c int);\nrename table t to x, u to t", "c INT []"),
        ("drop temporary table if exists t", "a INT!, b INT [a]"),
        ("alter table t rename to e.t", "none"),
        ("drop table u, `t` /* generated by server */", "none"),
        ("drop schema d", "none"),
    ] {
        assert_eq!(
            describe(&format!("create table t (a int primary key, b int);\n{sql}")),
            expected,
            "{sql}"
        );
    }
}

#[test]
fn clauses_that_change_rows_without_events_are_found() {
    let session = Session { database: "d".into(), ..Session::default() };
    let unlogged = |words, other: Option<&str>| {
        Alteration::UnloggedChange(words, other.map(|name| TableId::new("d", name)))
    };
    for (clause, expected) in [
        ("truncate partition p0, comment", vec![unlogged("TRUNCATE PARTITION", None)]),
        ("algorithm = inplace, drop partition p0", vec![unlogged("DROP PARTITION", None)]),
        (
            "exchange partition p with table u without validation",
            vec![unlogged("EXCHANGE PARTITION", Some("u"))],
        ),
        ("convert table u to partition p values in (1)", vec![unlogged("CONVERT TABLE", Some("u"))]),
        ("add foreign key (a) references u (a) on update set null", vec![Alteration::Cascade]),
        ("add foreign key (a) references u (a) on delete restrict", vec![]),
        ("coalesce partition 2", vec![]),
    ] {
        let statement = parse(&format!("alter table t {clause}"), &session).unwrap();
        assert_eq!(statement, Statement::AlterTable(TableId::new("d", "t"), expected), "{clause}");
    }
}

#[test]
fn corrections_survive_the_history() {
    let json = json!({"position": {"file": "b.1", "pos": 4, "snapshot": true}, "ddl": "x", "session": {"corrections": {
        "a": {"labels": ["👍"], "default": "👍"},
        "b": {"labels": null, "default": [255, 0]},
    }}});
    let entry = Entry::parse(json.to_string().as_bytes(), true).unwrap();
    assert_eq!(entry.to_json(&[])["session"]["corrections"], json["session"]["corrections"]);
    let mut catalog = Catalog::new("utf8mb4", false);
    let statement = parse("create table t (a enum('?'), c enum('?'), d enum('x'))", &entry.session).unwrap();
    let table = catalog.apply(&statement).unwrap().remove(0).table;
    let found: Vec<_> =
        table.columns.iter().map(|column| (&*column.members[0], column.has_doubtful_members)).collect();
    assert_eq!(found, [("👍", false), ("?", true), ("x", false)]);
}

#[test]
fn defaults_are_what_the_server_stores() {
    for (column, expected) in [
        ("set('a', 'b', 'c') default 'C,a'", Cell::Members(5)),
        ("enum('a', 'b') default 'b '", Cell::Members(2)),
        ("char(3) default 'a '", Cell::Text("a".into())),
        ("decimal(4, 1) default 1.25", Cell::Decimal("1.3".into())),
    ] {
        let catalog = catalog_after(&[&format!("create table t (a {column})")]);
        assert_eq!(default_cell(&catalog.table(&TableId::new("d", "t")).unwrap().columns[0]), Some(expected));
    }
}

/// The table map and the insert of one row with one column.
pub fn events(type_and_metadata: &[u8], value: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (code, metadata) = type_and_metadata.split_at(1);
    let map = [&[0; 8][..], b"\x01d\0\x01t\0\x01", code, &[metadata.len() as u8], metadata, &[0]].concat();
    (map, [&[0; 8][..], &[1, 1, 0], value].concat())
}

pub fn parse_events(map: Vec<u8>, kind: u8, rows: Vec<u8>) -> Option<(TableMap, Rows)> {
    match (Body::parse(19, 1, Bytes::from(map)), Body::parse(kind, 1, Bytes::from(rows))) {
        (Ok(Body::TableMap(map)), Ok(Body::Rows(rows))) => Some((map, rows)),
        _ => None,
    }
}

pub fn cell_of(type_and_metadata: &[u8], value: &[u8]) -> Cell {
    let (map, rows) = events(type_and_metadata, value);
    let (map, rows) = parse_events(map, 23, rows).unwrap();
    rows.images(&map.layout().unwrap()).unwrap().remove(0).remove(0)
}

/// `{"a":[true,"b"]}` after its length.
pub const JSON: &[u8] = b"\x19\0\x01\0\x18\0\x0b\0\x01\0\x02\x0c\0a\x02\0\x0c\0\x04\x01\0\x0c\x0a\0\x01b";

#[test]
fn cells_are_read() {
    assert_eq!(
        cell_of(&[246, 14, 4], b"\x7e\xf2\x04\xc7\x2d\xfb\x2d"),
        Cell::Decimal("-1234567890.1234".into())
    );
    assert_eq!(cell_of(&[19, 2], b"\x7f\xff\xfe\xf6"), Cell::Time(-1_100_000));
    assert_eq!(cell_of(&[11], &(-10_203i32).to_le_bytes()[..3]), Cell::Time(-3_723_000_000));
    assert_eq!(cell_of(&[245, 1], JSON), Cell::Text(r#"{"a":[true,"b"]}"#.into()));
}

pub fn position(json: serde_json::Value) -> Position {
    Position::from_json(json.as_object().unwrap()).unwrap()
}

#[test]
fn the_history_of_debezium_is_replayed_up_to_its_offset() {
    let is_chosen = |at: serde_json::Value, until| {
        let entry = Entry::parse(json!({"position": at, "ddl": "x"}).to_string().as_bytes(), true).unwrap();
        Replay::until(&position(until)).chooses(&entry)
    };
    let at = |gtids: &str| json!({"file": "b.1", "pos": 9, "gtids": gtids, "event": 1});
    assert!(is_chosen(
        json!({"file": "b.1", "pos": 9, "gtids": "0-1-5", "snapshot": "INITIAL"}),
        at("0-1-5")
    ));
    assert!(!is_chosen(at("0-1-5"), at("0-1-5")), "the statement is transaction 6, and is read again");
    assert!(is_chosen(at("0-1-5"), at("0-2-6")));
    assert!(is_chosen(json!({"file": "b.999999", "pos": 9}), json!({"file": "b.999999", "pos": 9})));
    assert!(!is_chosen(json!({"file": "b.1000000", "pos": 4}), json!({"file": "b.999999", "pos": 9})));
}

#[test]
fn a_statement_that_ends_at_a_snapshot_is_not_applied_after_it() {
    let entry = |pos: u64, snapshot: bool| {
        let json = json!({"position": {"file": "b.1", "pos": pos, "snapshot": snapshot}, "ddl": "x"});
        Entry::parse(json.to_string().as_bytes(), true).unwrap()
    };
    let until = position(json!({"file": "b.1", "pos": 20}));
    let mut replay = Replay::until(&until);
    let chosen = [entry(9, true), entry(9, false), entry(10, false)].map(|entry| replay.chooses(&entry));
    assert_eq!(chosen, [true, false, true]);
}
