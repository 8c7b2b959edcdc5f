//! The partitions or groups that a connector has found, and their division among its tasks.

use std::cell::{Cell, RefCell};

use connect_api::{Config, ConnectorContext, Error, Properties, Result};

pub struct Work {
    items: RefCell<Option<Vec<String>>>,
    is_divided: Cell<bool>,
    context: ConnectorContext,
}

impl Work {
    pub fn new(context: ConnectorContext) -> Work {
        Work { items: Default::default(), is_divided: Default::default(), context }
    }

    /// Asks for new task configs if the items have changed.
    pub fn update(&self, items: Vec<String>) {
        let before = self.items.replace(Some(items));
        if self.is_divided.get() && before != *self.items.borrow() {
            self.context.request_task_reconfiguration();
        }
    }

    /// The configs of the tasks, which list their items under `key`. It fails while the items are unknown, so that the
    /// tasks that are running stay.
    pub fn divide(&self, config: &Config, key: &str, tasks_max: usize) -> Result<Vec<Properties>> {
        self.is_divided.set(true);
        let unknown = || {
            Error::retriable("The clusters have not responded yet. The warnings of the connector say why.")
        };
        let items = self.items.borrow();
        let items = items.as_ref().ok_or_else(unknown)?;
        let count = tasks_max.min(items.len());
        let of_task = |index: usize| {
            let own: Vec<&str> = items.iter().skip(index).step_by(count).map(String::as_str).collect();
            let mut task = config.originals().clone();
            task.extend([(key.into(), own.join(",")), ("task.index".into(), index.to_string())]);
            task
        };
        Ok((0..count).map(of_task).collect())
    }
}
