//! The state directory: locks, the JVM's files, changed definitions, and the removal of old rows.

use std::fs;
use std::sync::Arc;

use streams_state::{Error, Key, OpenStore, RecordContext, Scan, State, StateOptions, StoreKind, StoreSpec};

use crate::{TASK, open, scan, state};

fn windows(retention_ms: i64) -> StoreSpec {
    StoreSpec::new(
        "s",
        StoreKind::Window { size_ms: 1, retention_ms, keeps_duplicates: false, is_indexed_by_time: true },
    )
}

fn put(store: &OpenStore, key: Key) -> Result<(), Error> {
    store.lock().put(key, Some((b"value", 0)), &RecordContext::default(), &mut |_| {})
}

fn save_one_row(store: OpenStore, offset: Option<i64>) {
    put(&store, Key::window(b"k", 1)).unwrap();
    offset.into_iter().for_each(|offset| store.lock().advance_offset(0, offset));
    store.lock().save().unwrap();
}

#[test]
fn a_directory_has_one_user_and_keeps_its_id_and_offsets() {
    let directory = tempfile::tempdir().unwrap();
    let first = state(directory.path());
    save_one_row(open(&first, &windows(1000)), Some(7));
    assert!(matches!(State::open(directory.path(), "app", StateOptions::default()), Err(Error::Locked(_))));
    assert!(matches!(State::clean_up(directory.path(), "app"), Err(Error::Locked(_))));
    let id = first.process_id();
    drop(first);

    let second = state(directory.path());
    assert_eq!((second.process_id(), second.stored_tasks()), (id, [(TASK, 7)].into()));
    let store = open(&second, &windows(1000));
    assert!(matches!(second.remove_task(TASK), Err(Error::TaskIsOpen(_))));
    drop(store);
    second.remove_task(TASK).unwrap();
    drop(second);
    assert!(state(directory.path()).stored_tasks().is_empty());
}

#[test]
fn an_application_id_cannot_leave_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    for id in ["", "..", "a/b"] {
        assert!(matches!(State::clean_up(directory.path(), id), Err(Error::ApplicationId(_))));
    }
}

#[test]
fn the_files_of_the_jvm_are_neither_read_nor_changed() {
    let directory = tempfile::tempdir().unwrap();
    let application = directory.path().join("app");
    let files =
        [("0_0/.checkpoint", "0\n1\nlog 0 41\n"), ("0_0/rocksdb/s/CURRENT", "MANIFEST"), (".lock", "")];
    fs::create_dir_all(application.join("0_0/rocksdb/s")).unwrap();
    files.iter().for_each(|(name, text)| fs::write(application.join(name), text).unwrap());

    let state = state(directory.path());
    assert!(state.stored_tasks().is_empty());
    let store = open(&state, &windows(1000));
    assert_eq!(store.lock().next_offset(0), None);
    save_one_row(store, Some(1));
    drop(state);
    State::clean_up(directory.path(), "app").unwrap();

    assert!(crate::state(directory.path()).stored_tasks().is_empty());
    files
        .iter()
        .for_each(|(name, text)| assert_eq!(fs::read_to_string(application.join(name)).unwrap(), *text));
}

#[test]
fn a_changed_store_is_rebuilt_only_if_it_has_a_changelog() {
    let directory = tempfile::tempdir().unwrap();
    let state = state(directory.path());
    save_one_row(open(&state, &windows(1000)), Some(7));
    let store = open(&state, &windows(9_000_000));
    assert_eq!(store.lock().next_offset(0), None);
    assert!(scan(&mut store.lock(), Scan::all()).is_empty());

    save_one_row(store, None);
    let unlogged = StoreSpec { is_logged: false, ..windows(1000) };
    assert!(matches!(state.open_store(TASK, Arc::new(unlogged), "log".into()), Err(Error::Refused { .. })));
}

#[test]
fn expired_rows_leave_the_memory() {
    let directory = tempfile::tempdir().unwrap();
    let state = state(directory.path());
    for is_persistent in [false, true] {
        let store = open(&state, &StoreSpec { is_persistent, ..windows(60_000) });
        store.lock().set_active(true);
        for minute in 0..50 {
            put(&store, Key::window(b"k", minute * 60_000)).unwrap();
            store.lock().save().unwrap();
        }
        // Each row has a second one in the index. A store in memory keeps its last two segments.
        assert_eq!(state.store_sizes()[0].rows_in_memory, if is_persistent { 2 } else { 4 });
        assert_eq!(store.lock().get(Key::window(b"k", 50 * 60_000)).unwrap(), None);
        assert_eq!(state.store_sizes()[0].disk_reads, 0, "a new window is not on disk");
    }
}

#[test]
fn a_key_that_is_too_long_for_the_disk_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&state(directory.path()), &StoreSpec::new("s", StoreKind::KeyValue));
    let (longest, too_long) = (vec![1; 64_999], vec![1; 70_000]);
    put(&store, Key::plain(&longest)).unwrap();
    assert!(put(&store, Key::plain(&too_long)).unwrap_err().to_string().contains("use a shorter key"));
    store.lock().save().unwrap();
    assert_eq!(store.lock().get(Key::plain(&too_long)).unwrap(), None);
    assert_eq!(scan(&mut store.lock(), Scan::key(longest)).len(), 1);
    assert!(store.lock().next_page(&mut Scan::key(too_long)).is_err());
}

#[test]
fn an_empty_store_has_no_files_and_small_commits_end_in_table_files() {
    let (directory, spec) = (tempfile::tempdir().unwrap(), StoreSpec::new("s", StoreKind::KeyValue));
    let state = state(directory.path());
    let store = open(&state, &spec);
    store.lock().restore(0, &[], 0).unwrap();
    store.lock().save().unwrap();
    assert!(!directory.path().join("app/barnabas/stores").exists());

    let value = vec![7; 1 << 20];
    for key in 0..20 {
        store
            .lock()
            .put(Key::plain(&[key]), Some((&value, 0)), &RecordContext::default(), &mut |_| {})
            .unwrap();
        store.lock().save().unwrap();
    }
    // The memtable is flushed in the background.
    testkit::wait_until(|| state.store_sizes()[0].disk_bytes > 0);
    drop((store, state));
    assert_eq!(scan(&mut open(&crate::state(directory.path()), &spec).lock(), Scan::all()).len(), 20);
}
