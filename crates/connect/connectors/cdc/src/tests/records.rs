//! The records of changes, and their offsets.

use super::*;

fn row(id: i32, text: &str) -> Row {
    vec![id.into(), text.into()]
}

fn update(before: Row, after: Row) -> Change {
    Change::Update { before: Some(before), after }
}

/// `OP KEY @OFFSET` for each record.
fn summary(records: &[SourceRecord]) -> String {
    let line = |item: &SourceRecord| {
        let at = offset(item).get_i64("at").unwrap();
        let Some(record) = &item.record else { return format!("@{at}") };
        record.value.value.as_struct().inspect(|value| value.validate().unwrap());
        let kind = ["op", "status"].iter().find_map(|name| field(&record.value.value, name).as_str());
        format!("{} {} @{at}", kind.unwrap_or("tombstone"), field(&record.key.value, "id"))
    };
    records.iter().map(line).collect::<Vec<_>>().join(", ")
}

#[track_caller]
fn check(pairs: &[(&str, &str)], change: Change, expected: &str) {
    let settings = settings(pairs);
    let table = Table::new(&settings, definition("t", Type::Int32, &["a"])).unwrap();
    let mut emitter = emitter(&settings, Some(&place(0).offset));
    emitter.change(&table, change, place(1)).unwrap();
    assert_eq!(summary(&emitter.take()), expected);
}

#[test]
fn only_the_last_record_of_a_change_moves_the_offset() {
    check(&[], Change::Create(row(1, "a")), "c 1 @1");
    check(&[], update(row(1, "a"), row(1, "b")), "u 1 @1");
    check(&[], Change::Delete(row(1, "a")), "d 1 @0, tombstone 1 @1");
    check(&[], update(row(1, "a"), row(2, "a")), "d 1 @0, tombstone 1 @0, c 2 @1");
    check(&[("tombstones.on.delete", "false")], Change::Delete(row(1, "a")), "d 1 @1");
}

#[test]
fn a_skipped_change_still_moves_the_offset() {
    check(&[("skipped.operations", "t")], Change::Truncate, "@1");
    check(&[("transforms.o.type", "io.debezium.transforms.outbox.EventRouter")], Change::Truncate, "@1");
    check(&[("skipped.operations", "none")], Change::Truncate, "t null @1");
    check(&[("skipped.operations", "d")], update(row(1, "a"), row(2, "a")), "c 2 @1");
    let unchanged = [("skip.messages.without.change", "true"), ("column.exclude.list", "s.t.a")];
    check(&unchanged, update(row(1, "a"), row(1, "b")), "@1");
    check(&unchanged[..1], update(row(1, "a"), row(1, "b")), "u 1 @1");
}

#[test]
fn a_transaction_is_counted_across_a_restart() {
    let settings = settings(&[("provide.transaction.metadata", "true")]);
    let table = Table::new(&settings, definition("t", Type::Int32, &["a"])).unwrap();
    let mut first = emitter(&settings, None);
    first.begin("empty", 0);
    first.commit("empty", 0, place(1).offset);
    first.begin("x", 0);
    first.change(&table, Change::Create(row(1, "a")), place(2)).unwrap();
    let records = first.take();
    assert_eq!(summary(&records), "@1, BEGIN x @1, c 1 @2");

    let mut second = emitter(&settings, records.last().map(offset));
    second.begin("x", 0);
    second.change(&table, Change::Create(row(2, "a")), place(3)).unwrap();
    second.commit("x", 0, place(4).offset);
    let records = second.take();
    assert_eq!(summary(&records), "c 2 @3, END x @4");
    let number =
        |index: usize, path| field(&records[index].record.as_ref().unwrap().value.value, path).as_i64();
    assert_eq!((number(0, "transaction.total_order"), number(1, "event_count")), (Some(2), Some(2)));
    assert_eq!(without_tables(offset(&records[1])), place(4).offset);
}

#[test]
fn columns_are_edited_as_debezium_edits_them() {
    let edited = |key: &str, text: &str| {
        let settings = settings(&[(key, r"s\.T\..*"), ("column.propagate.source.type", ".*")]);
        let table = Table::new(&settings, definition("t", Type::Int32, &["a"])).unwrap();
        field(&table.value(row(1, text), &settings.modes), "a").to_string()
    };
    assert_eq!(edited("column.mask.with.3.chars", "Ada"), "***");
    assert_eq!(edited("column.truncate.to.4.chars", "a long note"), "a lo");
    assert_eq!(edited("column.truncate.to.2.chars", "é😀"), "é");
    assert_eq!(
        edited("column.truncate.to.2.chars", "__debezium_unavailable_value"),
        "__debezium_unavailable_value"
    );
    assert_eq!(
        edited("column.mask.hash.v2.MD5.with.salt.pepper", "ada@example.com"),
        "8b33de83b4480ca4c85dab4e54a63eb2"
    );
    assert_eq!(
        edited("column.mask.hash.SHA-256.with.salt.pepper", "555 é😀"),
        "10b54ba9109b2b85374dff01dce049c13f8b80d23bc4f777536674a4bb2abb3c"
    );
}

#[test]
fn a_required_column_without_a_value_gets_a_valid_one() {
    let settings = settings(&[]);
    let decimals = [None, Some(2)].map(|scale| settings.modes.decimal_schema(None, scale));
    let others = [logical::point(), logical::zoned_timestamp(), connect_api::SchemaBuilder::date()];
    let mut definition = definition("t", Type::Int32, &[]);
    let schemas = decimals.into_iter().chain(others).enumerate();
    definition.columns.extend(schemas.map(|(index, schema)| Column::new(format!("c{index}"), schema)));
    definition.columns.push(Column {
        type_name: "numeric".into(),
        scale: Some(2),
        ..Column::new("digits", Type::String)
    });
    let table = Table::new(&settings, definition).unwrap();
    let value = table.value(vec![1.into()], &settings.modes);
    table.value_schema().validate(&value).unwrap();
    assert_eq!(field(&value, "digits").as_str(), Some("0.00"));
}

#[test]
fn the_first_snapshot_is_announced_once() {
    let settings =
        settings(&[("notification.enabled.channels", "sink"), ("notification.sink.topic.name", "news")]);
    let mut emitter = emitter(&settings, None);
    [false, true, true, false, false]
        .into_iter()
        .for_each(|is_running| emitter.set_snapshot_running(is_running));
    let kind = |item: SourceRecord| field(&item.record.unwrap().value.value, "type").to_string();
    assert_eq!(emitter.take().into_iter().map(kind).collect::<Vec<_>>(), ["STARTED", "COMPLETED"]);
}
