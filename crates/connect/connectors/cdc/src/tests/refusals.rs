//! What stops a source before a wrong record, and what must not.

use connect_api::ACCEPT_LOSSES;

use super::*;

fn refusal<T>(result: Result<T>) -> String {
    let Err(error) = result else { return String::new() };
    assert!(is_refusal(&error), "{error}");
    error.to_string()
}

#[test]
fn a_truncate_needs_a_choice_that_no_failure_mode_replaces() {
    let settings = settings(&[("event.processing.failure.handling.mode", "skip")]);
    let table = Table::new(&settings, definition("t", Type::Int32, &[])).unwrap();
    let mut emitter = emitter(&settings, None);
    let error = emitter.change(&table, Change::Truncate, place(1)).unwrap_err();
    let text = refusal(settings.on_bad_event(error));
    assert!(text.contains("skipped.operations=none") && text.contains("skipped.operations=t"), "{text}");
    assert!(emitter.is_empty());
}

#[test]
fn only_an_entry_that_nearly_matches_a_visible_column_is_a_leak() {
    let table = TableId::new("s", "users");
    for (entry, leaks) in [
        ("users.email", true),
        ("EMAIL", true),
        (r"db\.s\.users\.email", true),
        ("s.user.email", true),
        ("s.users.emial", true),
        (r".*\.emails", true),
        ("s.users.email,users.email", false),
        ("s.staff.email", false),
        ("s.users.line2", false),
        ("s.users.ip", false),
        (".*password", false),
    ] {
        for key in ["column.exclude.list", "column.mask.hash.MD5.with.salt.pepper"] {
            let check = |accepted| {
                let settings = settings(&[(key, entry), (ACCEPT_LOSSES, accepted)]);
                settings.unmatched_columns([(&table, vec!["id", "email", "line1"])])
            };
            let text = refusal(check(""));
            assert_eq!(text.contains("s.users.email would reach"), leaks, "{entry}: {text}");
            assert!(!text.contains("pepper"));
            assert_eq!(check("unmatched-mask"), Ok(None));
        }
    }
}

#[test]
fn a_mask_must_hide_its_column_in_the_whole_record() {
    let mut definition = definition("t", Type::String, &["mail"]);
    definition.columns.push(Column::new("phone", Type::Int64));
    let mask = "column.mask.with.3.chars";
    let exclude = "column.exclude.list";
    for (pairs, expected) in [
        (&[(mask, r".*\.phone")][..], "is not text"),
        (&[(mask, "s.t.id")], "key would show"),
        (&[(exclude, "s.t.id")], "key would show"),
        (&[(exclude, "s.t.id"), ("message.key.columns", "s.t:id")], ""),
        (&[(mask, "s.t.phone"), (exclude, ".*phone")], ""),
        (&[(mask, "s.t.phone"), (ACCEPT_LOSSES, "unmatched-mask")], ""),
        (&[(mask, "s.t.*")], ""),
        (&[("column.include.list", "s.t.mail")], ""),
    ] {
        let text = refusal(Table::new(&settings(pairs), definition.clone()));
        assert!(text.contains(expected) && text.is_empty() == expected.is_empty(), "{pairs:?}: {text}");
    }
    let partition = TableId::new("s", "t_1");
    let check =
        |list| refusal(settings(&[(exclude, list)]).check_partition(&definition.id, &partition, "mail"));
    assert!(check("s.t.mail").contains("partition s.t_1") && check("s.t.*mail").is_empty());
}

#[test]
fn the_second_table_of_a_topic_is_refused_also_after_a_restart() {
    let write = |pairs: &[(&str, &str)], name, stored: Option<&SourceOffset>| {
        let settings = settings(pairs);
        let table = Table::new(&settings, definition(name, Type::Int32, &[])).unwrap();
        let mut emitter = emitter(&settings, stored);
        emitter.change(&table, Change::Create(vec![1.into()]), place(1))?;
        Ok(offset(emitter.take().last().unwrap()).clone())
    };
    let stored = write(&[], "да", None).unwrap();
    assert!(write(&[], "да", Some(&stored)).is_ok());
    assert!(refusal(write(&[], "не", Some(&stored))).contains("s.да and s.не share the topic p.s.__"));
    assert!(write(&[(ACCEPT_LOSSES, "name-collision")], "не", Some(&stored)).is_ok());
    assert!(write(&[("table.exclude.list", "s.да")], "не", Some(&stored)).is_ok());
}

#[test]
fn only_the_second_row_with_the_same_null_key_is_refused() {
    let settings = settings(&[]);
    let unique = TableDefinition { primary_key: vec!["a".into()], ..definition("t", Type::Int32, &["a"]) };
    let table = Table::new(&settings, unique).unwrap();
    let mut emitter = emitter(&settings, None);
    let row = |id: i32| vec![id.into(), Value::Null];
    let mut write = |change| refusal(emitter.change(&table, change, place(1)));
    assert_eq!(write(Change::Create(row(1))), "");
    assert_eq!(write(Change::Update { before: Some(row(1)), after: row(2) }), "");
    assert_eq!(write(Change::Delete(row(2))), "");
    assert_eq!(write(Change::Create(row(3))), "");
    assert!(write(Change::Create(row(4))).contains("merged-keys"));
}

#[test]
fn a_hidden_column_may_be_dropped_but_not_renamed() {
    let table = TableId::new("s", "users");
    let check = |entries, steps: &[&[&str]]| {
        let settings = settings(&[("column.exclude.list", entries)]);
        steps.iter().try_for_each(|names| settings.unmatched_columns([(&table, names.to_vec())]).map(drop))
    };
    let renamed: &[&[&str]] = &[&["id", "email", "age"], &["id", "contact", "age"]];
    assert!(check("s.users.email", renamed).unwrap_err().message().contains("new name contact"));
    assert_eq!(check("s.users.email,s.users.contact", renamed), Ok(()));
    assert_eq!(check("s.users.email", &[&["id", "email", "age"], &["id", "age", "city"]]), Ok(()));
    assert_eq!(check("s.users.email", &[&["id", "email"], &["id"], &["id", "city"]]), Ok(()));
}

/// One task, which inserts a row into each table. Returns its last offset.
fn run(
    pairs: &[(&str, &str)],
    stored: Option<&SourceOffset>,
    tables: &[TableDefinition],
) -> Result<SourceOffset> {
    let settings = settings(pairs);
    let mut emitter = emitter(&settings, stored);
    emitter.advance(place(0).offset);
    for definition in tables {
        let row = vec!["1".into(); definition.columns.len()];
        emitter.change(&Table::new(&settings, definition.clone())?, Change::Create(row), place(1))?;
    }
    Ok(offset(emitter.take().last().unwrap()).clone())
}

#[test]
fn a_table_with_records_keeps_its_origin_and_its_key_across_restarts() {
    let table = TableDefinition { origin: 7, ..definition("t", Type::String, &["a"]) };
    let replaced = TableDefinition { origin: 8, ..table.clone() };
    let rekeyed = TableDefinition { primary_key: vec!["a".into()], ..table.clone() };
    let stored = run(&[], None, std::slice::from_ref(&table)).unwrap();
    let without_records = run(&[], None, &[]).unwrap();
    for (next, pairs, expected) in [
        (&table, &[][..], ""),
        (&replaced, &[], "was replaced"),
        (&replaced, &[(ACCEPT_LOSSES, "skipped-changes")], ""),
        (&replaced, &[("skipped.operations", "d")], ""),
        (&rekeyed, &[], "another key"),
        (&rekeyed, &[("message.key.columns", "s.t:id")], ""),
    ] {
        let next = std::slice::from_ref(next);
        let outcome = run(pairs, Some(&stored), next);
        if let Ok(later) = &outcome {
            assert!(run(&[], Some(later), next).is_ok(), "{pairs:?}");
        }
        let text = refusal(outcome);
        assert!(text.contains(expected) && text.is_empty() == expected.is_empty(), "{pairs:?}: {text}");
        assert!(run(pairs, Some(&without_records), next).is_ok());
    }
}

#[test]
fn an_older_offset_may_stand_for_records_of_any_table() {
    let id = TableId::new("s", "t");
    for (stored, has_records) in [(None, false), (Some(place(1).offset), true)] {
        let mut emitter = emitter(&settings(&[]), stored.as_ref());
        emitter.coverage().assume_written(&id, 7, &[]);
        assert_eq!(emitter.coverage().check_origin(&id, 8).is_err(), has_records);
        assert_eq!(emitter.coverage().is_empty(&id), !has_records);
    }
}

#[test]
fn a_rename_between_two_tasks_reveals_no_hidden_column() {
    let hidden = [("column.exclude.list", "s.t.email")];
    let table = |name, columns| TableDefinition { origin: 7, ..definition(name, Type::String, columns) };
    let stored = run(&hidden, None, &[table("t", &["age", "email", "city"])]).unwrap();
    let next = |definition| refusal(run(&hidden, Some(&stored), &[definition]));
    assert!(next(table("t", &["contact", "city"])).contains("new name contact"));
    assert!(next(table("u", &["age", "email", "city"])).contains("new name s.u.email"));
    assert_eq!(next(table("t", &["age", "city", "zip"])), "");
}

#[test]
fn a_key_keeps_its_bytes_when_its_column_is_widened() {
    let settings = settings(&[]);
    let mut stored = None;
    let mut key = |kind, id: Value| {
        let mut emitter = emitter(&settings, stored.as_ref());
        let table = Table::new(&settings, definition("t", kind, &[])).unwrap();
        emitter.change(&table, Change::Create(vec![id]), place(1)).unwrap();
        let records = emitter.take();
        stored = Some(offset(records.last().unwrap()).clone());
        records[0].record.as_ref().unwrap().key.clone()
    };
    let narrow = key(Type::Int32, Value::Int32(7));
    assert_eq!(field(&key(Type::Int64, Value::Int64(1 << 40)).value, "id"), &Value::Int64(1 << 40));
    assert_eq!(key(Type::Int64, Value::Int64(7)), narrow);
}
