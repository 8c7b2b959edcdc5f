//! Keys, names, modes and the plans of snapshots.

use connect_api::Bytes;

use super::*;
use crate::names::Adjustment;

#[test]
fn a_bad_setting_is_refused_with_advice() {
    let check = |pairs: &[(&str, &str)], part: &str| {
        let message = try_settings(pairs).err().unwrap().to_string();
        assert!(message.contains(part) && !message.contains("pepper"), "{message}");
    };
    check(&[("table.include.list", "a"), ("table.exclude.list", "b")], "Remove one");
    check(&[("table.include.list", "a(")], "Invalid regex");
    check(&[("table.whitelist", "a"), ("table.blacklist", "b")], "Remove one");
    check(&[("column.mask.hash.MD2.with.salt.pepper", "a")], "SHA-256");
    check(&[("column.mask.with.many.chars", "a")], "LENGTH");
    check(&[("message.key.columns", "s.t")], "table:column");
    check(&[("signal.data.collection", "signals")], "schema.table");
    check(&[("signal.enabled.channels", "kafka")], "signal.kafka.bootstrap.servers");
    check(&[("snapshot.select.statement.overrides", "s.t")], "overrides.s.t");
    check(&[("topic.prefix", "a b")], "letters");
}

#[test]
fn patterns_match_whole_names_in_any_case() {
    let settings = settings(&[
        ("table.include.list", r"s\.a{1,2}, S.b,pg_catalog.*,x.bar.*"),
        ("signal.data.collection", "x.y"),
    ]);
    let names = ["s.a", "s.aa", "s.aaa", "s.B", "s.bb", "x.y", "pg_catalog.pg_class", "x.barnabas_offsets"];
    let captured = names.map(|name| settings.captures(&TableId::parse(name).unwrap()));
    assert_eq!(captured, [true, true, false, true, false, true, false, false]);
}

#[test]
fn names_are_adjusted_as_debezium_adjusts_them() {
    assert_eq!(&*settings(&[]).table_topic(&TableId::new("s", "odd-name$😀")), "p.s.odd-name___");
    assert_eq!(Adjustment::Avro.schema("p.odd-name_.Key"), "p.odd_name_.Key");
    assert_eq!(["1st", "grüße x.y"].map(|name| Adjustment::Avro.field(name)), ["_1st", "gr__e_x_y"]);
    assert_eq!(Adjustment::AvroUnicode.schema("1.odd-name_.Key"), "_u0031.odd_u002dname_u005f.Key");
    let clash = Table::new(
        &settings(&[("field.name.adjustment.mode", "avro")]),
        definition("t", Type::Int32, &["a b", "a-b"]),
    );
    assert!(clash.err().unwrap().message().contains("avro_unicode"));
}

#[test]
fn modes_choose_the_values() {
    let modes = |key, mode| settings(&[(key, mode)]).modes.clone();
    let timestamp = |mode, digits| modes("time.precision.mode", mode).timestamp(-1500, digits).unwrap();
    assert_eq!([timestamp("adaptive", 3), timestamp("adaptive", 4)], [Value::Int64(-2), Value::Int64(-1500)]);
    assert_eq!(
        [timestamp("connect", 6), timestamp("nanoseconds", 0)],
        [Value::Timestamp(-2), Value::Int64(-1_500_000)]
    );
    assert_eq!(timestamp("isostring", 6), "1969-12-31T23:59:59.9985Z".into());
    assert!(modes("time.precision.mode", "connect").time(-1, 6).is_err());
    let decimal =
        |mode, text| modes("decimal.handling.mode", mode).decimal(text, Some(2)).unwrap().to_string();
    assert_eq!(
        [decimal("precise", "1.5"), decimal("precise", "NaN"), decimal("string", "NaN")],
        ["1.50", "null", "NAN"]
    );
    let binary =
        |mode| modes("binary.handling.mode", mode).binary(Bytes::from_static(&[0xfb, 1])).to_string();
    assert_eq!(["hex", "base64", "base64-url-safe"].map(binary), ["fb01", "+wE=", "-wE="]);
}

#[test]
fn a_mode_and_an_offset_give_a_plan() {
    let plans = |mode| {
        let settings = settings(&[("snapshot.mode", mode)]);
        [Stored::Nothing, Stored::SnapshotUnfinished, Stored::Streaming, Stored::Lost].map(|stored| {
            match settings.snapshot.plan(stored).map(|plan| (plan.read_rows, plan.stream)) {
                Ok((true, true)) => "both",
                Ok((true, false)) => "rows",
                Ok((false, true)) => "log",
                Ok((false, false)) => "idle",
                Err(_) => "error",
            }
        })
    };
    assert_eq!(plans("initial"), ["both", "both", "log", "error"]);
    assert_eq!(plans("when_needed"), ["both", "both", "log", "both"]);
    assert_eq!(plans("always"), ["both"; 4]);
    assert_eq!(plans("initial_only"), ["rows", "rows", "idle", "idle"]);
    assert_eq!(plans("no_data"), ["log", "log", "log", "error"]);
}

#[test]
fn filters_that_match_nothing_are_named() {
    let tables = [TableId::new("s", "a"), TableId::new("s", "signals")];
    let warning = |list| {
        settings(&[("table.include.list", list), ("signal.data.collection", "s.signals")])
            .unmatched_filters(&tables)
    };
    assert_eq!(warning("S.A"), None);
    assert!(warning("a").unwrap().starts_with("No table is captured"));
    assert!(warning("s.a,s.b{1,2}").unwrap().contains("matches s.b{1,2}."));
}

#[test]
fn patterns_for_columns_and_snapshots_that_match_nothing_are_named() {
    let tables = [TableId::new("s", "a"), TableId::new("s", "ignored")];
    let warning = |key, list| {
        let settings = settings(&[(key, list), ("table.exclude.list", "s.ignored")]);
        let columns = tables.iter().map(|table| (table, vec!["id", "mail"]));
        settings.unmatched_columns(columns).unwrap().or(settings.unmatched_filters(&tables))
    };
    for (key, good, bad, expected) in [
        ("column.include.list", "s.a.*", "s.a.id,mail", "matches mail in column.include.list."),
        (
            "column.exclude.list",
            "S.A.MAIL",
            "s.ignored.mail",
            "matches s.ignored.mail in column.exclude.list.",
        ),
        ("column.mask.with.3.chars", ".*mail", "a.fax", "matches a.fax in column.mask.with.3.chars."),
        ("column.mask.hash.MD5.with.salt.pepper", ".*mail", "fax", "matches fax in column.mask.hash.*."),
        ("column.truncate.to.5.chars", ".*mail", "mail", "matches mail in column.truncate.to.5.chars."),
        ("message.key.columns", "s.a:id,mail", "s.a:id,male", "matches s.a.male in message.key.columns."),
        ("snapshot.include.collection.list", "s.a", "s.a,a", "collection.list, no captured table matches a."),
    ] {
        assert_eq!(warning(key, good), None);
        let text = warning(key, bad).unwrap();
        assert!(text.contains(expected) && !text.contains("pepper"), "{text}");
    }
}

#[test]
fn tables_that_share_a_topic_are_named() {
    let check = |pairs: &[(&str, &str)], names: [&str; 2], expected: &str| {
        let tables = names.map(|name| TableId::parse(name).unwrap());
        let warning = settings(pairs).shared_topics(&tables).unwrap_or_default();
        assert!(
            warning.contains(expected) && warning.is_empty() == expected.is_empty(),
            "{names:?}: {warning}"
        );
    };
    let unicode = [("topic.naming.strategy", "io.debezium.schema.DefaultUnicodeTopicNamingStrategy")];
    check(&[], ["s.a", "s.A"], "");
    check(&[], ["s.да", "s.не"], "s.да and s.не share the topic p.s.__.");
    check(&unicode, ["s.да", "s.не"], "");
    check(&[("table.exclude.list", "s.не")], ["s.да", "s.не"], "");
    check(&[], ["a_b.c", "a.b_c"], "Kafka allows only one");
    check(&[], ["`a.b`.c", "a.`b.c`"], "share the topic p.a.b.c.");
    check(&[("topic.prefix", &"p".repeat(245))], ["s.a1", "s.a2"], "share the topic");
    let heartbeats = [("topic.heartbeat.name", "p.s.a"), ("heartbeat.interval.ms", "1")];
    check(&heartbeats, ["s.a", "s.b"], "the heartbeats and s.a");
    check(&heartbeats[..1], ["s.a", "s.b"], "");
    check(
        &[("provide.transaction.metadata", "true"), ("topic.transaction", "s.b")],
        ["s.a", "s.b"],
        "metadata and s.b",
    );
    let subjects = [
        ("schema.name.adjustment.mode", "avro"),
        ("value.converter.value.subject.name.strategy", "x.RecordNameStrategy"),
    ];
    check(&subjects, ["s.a-b", "s.a_b"], "names of their schemas");
    check(&subjects[..1], ["s.a-b", "s.a_b"], "");
}
