//! Interactive queries: reads of this instance's stores from any thread.

use std::borrow::Cow;

use streams_state::Role;

use super::{Attached, Parts, Stores};
use crate::{Error, Result, State, TaskId};

/// Starts interactive queries.
#[doc(hidden)]
pub trait Queries {
    /// A query over the active tasks of this instance.
    fn query(&self) -> Query;
}

impl Queries for State {
    fn query(&self) -> Query {
        Query { state: self.clone(), partition: None, reads_standbys: false }
    }
}

/// Selects the tasks of this instance whose stores are read: `counts.get(&query, &key)`.
///
/// Each read looks for the tasks again, so a query stays valid over rebalances. It sees writes that are not committed yet.
/// A key whose partition is on another instance is not found; name the partition to get an error instead.
#[derive(Clone)]
pub struct Query {
    state: State,
    partition: Option<i32>,
    reads_standbys: bool,
}

impl Query {
    /// Reads only this partition. A global store has all partitions.
    pub fn partition(self, partition: i32) -> Query {
        Query { partition: Some(partition), ..self }
    }

    /// Also reads standby tasks and tasks that are being restored. Their rows may be old.
    pub fn with_standbys(self) -> Query {
        Query { reads_standbys: true, ..self }
    }

    /// The tasks in which this query would read the store now.
    pub fn tasks(&self, store: &str) -> Vec<TaskId> {
        self.select(store).into_iter().map(|(task, _)| task).collect()
    }

    fn select(&self, name: &str) -> Vec<(TaskId, streams_state::SharedStore)> {
        let mut stores = self.state.stores(name);
        stores.retain(|(task, store)| {
            let role = store.lock().role();
            (task.is_global() || self.partition.is_none_or(|partition| partition == task.partition))
                && (role == Role::Active || role == Role::Standby && self.reads_standbys)
        });
        stores
    }
}

impl Stores for Query {
    fn find(&self, name: &str) -> Result<Parts<'_>> {
        let parts: Vec<_> = self.select(name).into_iter().map(|(_, store)| Attached::new(store)).collect();
        if parts.is_empty() {
            let partition =
                self.partition.map_or(String::new(), |partition| format!("partition {partition} of "));
            let task = if self.reads_standbys { "task" } else { "running task" };
            return Err(Error::NotAvailable(format!(
                "no {task} of this instance has {partition}a store named {name}: \
                 check the name, ask another instance, or try again after the rebalance"
            )));
        }
        Ok(Parts(Cow::Owned(parts)))
    }
}
