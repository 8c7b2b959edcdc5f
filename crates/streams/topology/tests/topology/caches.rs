//! Caches: what they hold back, and when they let go.

use barnabas_streams_topology::{KeyValueStore, State, StateOptions};

use crate::counting;
use crate::runner::{active, add, commit, in_memory, process, shown};

fn with_cache(cache_bytes: usize) -> State {
    State::in_memory(StateOptions { cache_bytes, ..StateOptions::default() })
}

fn cached_bytes(state: &State) -> usize {
    state.store_sizes().iter().map(|size| size.cached_bytes).sum()
}

#[test]
fn a_flush_forwards_each_key_once_in_the_order_of_the_last_writes() {
    let directory = tempfile::tempdir().unwrap();
    // Without a read cache, old values come from the disk.
    let options = StateOptions { read_cache_bytes: 0, ..StateOptions::default() };
    for state in [in_memory(), State::open(directory.path(), "app", options).unwrap()] {
        let mut task = active(&counting(&KeyValueStore::persistent("counts").cached()), &state);
        add(&mut task, "in", 0, "a=x@1 b=x@2 gone=x@3 a=x@4 gone@5");
        assert_eq!(process(&mut task, 0), "");
        assert_eq!(commit(&mut task, 2).1, "b=0>1@2 a=0>2@4");
        add(&mut task, "in", 5, "a=x@6 a=x@7 b@8");
        assert_eq!(process(&mut task, 0), "");
        assert_eq!(commit(&mut task, 4).1, "a=2>4@7 b=1>0@8");
    }
}

#[test]
fn without_a_budget_each_write_is_forwarded() {
    let mut task = active(&counting(&KeyValueStore::in_memory("counts").cached()), &with_cache(0));
    add(&mut task, "in", 0, "a=x@1 a=x@2");
    assert_eq!(process(&mut task, 0), "a=0>1@1 a=1>2@2");
}

#[test]
fn all_tasks_share_one_budget() {
    let state = with_cache(2000);
    let [mut idle, mut busy] =
        ["idle", "busy"].map(|name| active(&counting(&KeyValueStore::in_memory(name).cached()), &state));
    for offset in 0..17 {
        add(&mut idle, "in", offset, &format!("{offset}=x@1"));
    }
    assert_eq!(process(&mut idle, 0), "");

    let mut forwarded = 0;
    for offset in 0..50 {
        add(&mut busy, "in", offset, &format!("{offset}=x@1"));
        forwarded += process(&mut busy, 0).matches('@').count();
        assert!(cached_bytes(&state) <= 2000);
    }
    assert!(forwarded > 0);
    assert_eq!(forwarded + commit(&mut busy, 50).1.matches('@').count(), 50);

    idle.punctuate(0).unwrap();
    assert_eq!((shown(&mut idle).matches('@').count(), cached_bytes(&state)), (17, 0));
}
