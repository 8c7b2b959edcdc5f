//! Reads one partition of a store in this instance.

use std::ops::Bound;

use streams_state::{Key, Role, Scan, SharedStore, Store, StoreKind};

use super::QueryError;
use super::page::{Blob, Keys, Page, Read, Row};
use super::served::Served;
use crate::TaskId;
use crate::instance::Shared;

/// The store must be active. With `allows_stale` it may also be a copy that has once reached the end of its changelog.
pub fn read(shared: &Shared, served: &Served, read: &Read, partition: i32) -> Result<Page, QueryError> {
    let (task, store) = find(shared, served, partition)?;
    // The store is found first: if the task has been opened again since then, the read finds the old store closed.
    let may_be_stale = read.allows_stale && served.has_changelog && shared.has_caught_up(task);
    let mut page = Page::default();
    let check = |store: &Store, page: &mut Page| match store.role() {
        Role::Active => Ok(()),
        Role::Standby if may_be_stale => {
            page.is_stale = true;
            Ok(())
        }
        _ => Err(QueryError::Unavailable("it is a standby there, or is being restored".to_owned())),
    };
    if let (Keys::One(key, _), StoreKind::KeyValue | StoreKind::Versioned { .. }) = (&read.keys, served.kind)
    {
        let mut store = store.lock();
        check(&store, &mut page)?;
        let key = Key::plain(&key.0);
        page.rows.extend(store.get(key)?.map(|found| row(served.kind, key, &found)));
        return Ok(page);
    }
    let mut scan = scan(read, served.kind);
    loop {
        // The task can go on between two portions, and can also change its role.
        let found = {
            let mut store = store.lock();
            check(&store, &mut page)?;
            store.next_page(&mut scan)?
        };
        found.iter().for_each(|found| page.push(row(served.kind, found.key(), &found.row), read.limit));
        if found.is_empty() || page.is_truncated {
            return Ok(page);
        }
    }
}

fn find(shared: &Shared, served: &Served, partition: i32) -> Result<(TaskId, SharedStore), QueryError> {
    let unavailable = |reason: &str| QueryError::Unavailable(reason.to_owned());
    let state = shared.state().map_err(|_| unavailable("the instance has stopped"))?;
    if served.is_global && !shared.has_global_stores_ready() {
        return Err(unavailable("the instance is still filling its global stores"));
    }
    let mut stores = state.stores(&served.name).into_iter();
    let found = stores.find(|(task, _)| task.is_global() || task.partition == partition);
    found.ok_or_else(|| unavailable("the instance does not have it now"))
}

fn scan(read: &Read, kind: StoreKind) -> Scan {
    let bytes = |bound: &Bound<Blob>| bound.clone().map(|key| key.0);
    let scan = match &read.keys {
        Keys::One(key, _) => Scan::key(key.0.clone()),
        Keys::Between(from, to) => Scan::keys(bytes(from), bytes(to)),
    };
    let (first, last) = read.times;
    match kind {
        StoreKind::Window { .. } => scan.times(first..=last),
        StoreKind::Session { .. } => scan.times(first..=i64::MAX).starting_until(last),
        _ => scan,
    }
}

fn row(kind: StoreKind, key: Key, found: &streams_state::Row) -> Row {
    let (start, end) = key.times(kind);
    let (key, value) = (Blob(key.bytes().to_vec()), Blob(found.value().to_vec()));
    Row { key, start, end, value, timestamp: found.timestamp() }
}
