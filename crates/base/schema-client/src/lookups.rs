//! The schemas for one reader of many records. Any bytes can look like a schema id, and the registry can be down, so
//! failures are remembered for a while: the reader does not wait for the registry at each record.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::{Error, Registry, SchemaId, Stored, lock};

/// How long failures are remembered.
const MEMORY_TIME: Duration = Duration::from_secs(15);
/// After this many failures, or after failures that have taken this long, only the cache is asked.
const FAILURES_MAX: usize = 100;
const WASTED_TIME_MAX: Duration = Duration::from_secs(2);

/// Looks up schemas by id, and remembers the failures.
pub struct Lookups {
    registry: Registry,
    failures: Mutex<Failures>,
}

#[derive(Default)]
struct Failures {
    by_id: HashMap<SchemaId, Error>,
    /// The answer for all ids that the cache does not have.
    of_all: Option<Error>,
    wasted: Duration,
    first: Option<Instant>,
}

impl Lookups {
    /// Starts without failures.
    pub fn new(registry: Registry) -> Lookups {
        Lookups { registry, failures: Mutex::default() }
    }

    /// The registry that is asked.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Like [`Registry::schema`]. It blocks.
    pub fn schema(&self, id: SchemaId) -> Result<Arc<Stored>, Error> {
        if let Some(stored) = self.registry.cached_schema(id, "") {
            return Ok(stored);
        }
        let mut failures = lock(&self.failures);
        if failures.first.is_some_and(|first| first.elapsed() > MEMORY_TIME) {
            *failures = Failures::default();
        }
        if let Some(error) = failures.by_id.get(&id).or(failures.of_all.as_ref()) {
            return Err(error.clone());
        }
        let start = Instant::now();
        self.registry.schema(id, "").inspect_err(|error| {
            failures.first.get_or_insert_with(Instant::now);
            failures.wasted += start.elapsed();
            failures.by_id.insert(id, error.clone());
            if error.is_retriable() {
                failures.of_all = Some(error.clone());
            } else if failures.by_id.len() >= FAILURES_MAX || failures.wasted >= WASTED_TIME_MAX {
                let text = "the schema was not looked up, because too many other ids have failed just before";
                failures.of_all = Some(Error::Schema(text.to_owned()));
            }
        })
    }
}
