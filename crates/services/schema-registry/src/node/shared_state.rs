//! The state, as the reader of the topic shares it with the requests. Only the reader changes it.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use crate::state::State;

pub struct SharedState(RwLock<Arc<State>>);

impl SharedState {
    pub fn new(state: State) -> SharedState {
        SharedState(RwLock::new(Arc::new(state)))
    }

    /// For a quick request. The reader waits until the guard is dropped.
    pub fn read(&self) -> RwLockReadGuard<'_, Arc<State>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// For a slow request. The reader does not wait, but changes a copy.
    pub fn snapshot(&self) -> Arc<State> {
        Arc::clone(&self.read())
    }

    /// A copy of a large state takes long, so it is made without the lock.
    pub fn change(&self, change: impl FnOnce(&mut State)) {
        let lock = || self.0.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(state) = Arc::get_mut(&mut lock()) {
            return change(state);
        }
        let old = self.snapshot();
        let mut copy = State::clone(&old);
        change(&mut copy);
        *lock() = Arc::new(copy);
    }
}

#[cfg(test)]
mod tests {
    use schemas::Level;

    use super::*;

    #[test]
    fn look_ups_go_on_while_a_snapshot_forces_a_copy() {
        let shared = SharedState::new(State::new(Level::None));
        let snapshot = shared.snapshot();
        shared.change(|state| {
            assert!(shared.0.try_read().is_ok());
            state.default_level = Level::Full;
        });
        assert_eq!((snapshot.default_level, shared.read().default_level), (Level::None, Level::Full));
    }
}
