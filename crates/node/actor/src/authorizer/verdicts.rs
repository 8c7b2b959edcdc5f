//! The decisions that a connection needs again and again: what it may do on its topics, and that it may write with its
//! transactional id. They hold until the ACLs or the connection's principal change. The shard calls `forget` for the
//! first case, and this module notices the second itself. A topic keeps its name, so its id can be the key.

use std::cell::RefCell;
use std::sync::Arc;

use protocol::Str;
use types::Uuid;

use super::{Operation, Operations};

/// The most topics for one connection. Further topics are looked up in the ACLs every time.
const TOPICS_MAX: usize = 1024;

#[derive(Debug)]
struct Remembered {
    /// Compared by address. This reference keeps another principal from getting the same address.
    principal: Arc<str>,
    /// Sorted by topic id.
    topics: Vec<(u128, Operations)>,
    transactional_id: Option<Str>,
}

/// What one connection is known to be allowed. Handlers only read the connection, so this is a cell.
#[derive(Debug, Default)]
pub struct Verdicts(RefCell<Option<Box<Remembered>>>);

impl Verdicts {
    #[inline]
    pub fn allow_topic(&self, principal: &Arc<str>, topic: Uuid, operation: Operation) -> bool {
        self.read(principal, |known| {
            let found = known.topics.binary_search_by_key(&key(topic), |(id, _)| *id);
            found.is_ok_and(|index| known.topics[index].1.contains(operation))
        })
    }

    #[inline]
    pub fn allow_transactional_id(&self, principal: &Arc<str>, id: &Str) -> bool {
        self.read(principal, |known| known.transactional_id.as_ref() == Some(id))
    }

    pub fn remember_topic(&self, principal: &Arc<str>, topic: Uuid, permitted: Operations) {
        self.change(principal, |known| {
            if let Err(index) = known.topics.binary_search_by_key(&key(topic), |(id, _)| *id)
                && known.topics.len() < TOPICS_MAX
            {
                known.topics.insert(index, (key(topic), permitted));
            }
        });
    }

    pub fn remember_transactional_id(&self, principal: &Arc<str>, id: &Str) {
        self.change(principal, |known| known.transactional_id = Some(id.detached()));
    }

    pub fn forget(&mut self) {
        *self.0.get_mut() = None;
    }

    #[inline]
    fn read(&self, principal: &Arc<str>, is_allowed: impl FnOnce(&Remembered) -> bool) -> bool {
        self.0
            .borrow()
            .as_ref()
            .is_some_and(|known| Arc::ptr_eq(&known.principal, principal) && is_allowed(known))
    }

    fn change(&self, principal: &Arc<str>, change: impl FnOnce(&mut Remembered)) {
        let mut known = self.0.borrow_mut();
        known.take_if(|known| !Arc::ptr_eq(&known.principal, principal));
        let principal = Arc::clone(principal);
        change(known.get_or_insert_with(|| {
            Box::new(Remembered { principal, topics: Vec::new(), transactional_id: None })
        }));
    }
}

#[inline]
fn key(topic: Uuid) -> u128 {
    u128::from_ne_bytes(topic.0)
}
