//! Limits that many requests share: the memory for bodies, and the places for responses that take long.

use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::{Access, ApiError};

/// The bytes of all bodies that the process holds, as text and parsed.
const BODIES_BYTES_MAX: usize = 256 << 20;
/// So many bytes of each body are free, so that large bodies do not keep small requests out.
pub(crate) const FREE_BYTES: usize = 64 << 10;
static BODIES_BYTES: AtomicUsize = AtomicUsize::new(0);

/// One body's part of the memory for all bodies, until it is dropped.
#[derive(Default)]
pub struct BodyMemory(usize);

impl BodyMemory {
    /// Says how many bytes the body has now. Fails if all bodies together have too many.
    pub fn hold(&mut self, bytes: usize) -> Result<(), ApiError> {
        let (new, old) = (bytes.saturating_sub(FREE_BYTES), self.0);
        let changed = |all: usize| Some(all - old + new).filter(|all| new <= old || *all <= BODIES_BYTES_MAX);
        let full = |_| ApiError::new(429, "Too many large requests are running. Try again in a moment.");
        BODIES_BYTES.try_update(Ordering::Relaxed, Ordering::Relaxed, changed).map_err(full)?;
        self.0 = new;
        Ok(())
    }
}

impl Drop for BodyMemory {
    fn drop(&mut self) {
        BODIES_BYTES.fetch_sub(self.0, Ordering::Relaxed);
    }
}

/// The seats of one kind. Each seat holds a reference to it, so the references count the seats.
struct Seats<Kind>(PhantomData<fn() -> Kind>);

impl<Kind> Default for Seats<Kind> {
    fn default() -> Seats<Kind> {
        Seats(PhantomData)
    }
}

/// A place for one long response, until it is dropped.
pub struct Seat {
    _counted: [Arc<dyn Send + Sync>; 2],
}

impl Access {
    /// Takes one of the `limit` seats that this cluster has for a `Kind` of response. Where callers log in, one login
    /// gets half of them at most.
    pub fn seat<Kind: 'static>(&self, limit: usize) -> Option<Seat> {
        let (of_all, of_login) = (self.target().shared.get::<Seats<Kind>>(), self.shared::<Seats<Kind>>());
        let limit_of_login = if self.target().needs_login() { limit.div_ceil(2) } else { limit };
        // One reference is that of the owner.
        let fits =
            Arc::strong_count(&of_all) - 1 <= limit && Arc::strong_count(&of_login) - 1 <= limit_of_login;
        fits.then(|| Seat { _counted: [of_all, of_login] })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_memory_refuses_large_bodies_until_one_is_dropped() {
        let (mut large, mut other) = (BodyMemory::default(), BodyMemory::default());
        large.hold(BODIES_BYTES_MAX + FREE_BYTES).unwrap();
        other.hold(FREE_BYTES).unwrap();
        assert_eq!(other.hold(FREE_BYTES + 1).unwrap_err().code, 429);
        drop(large);
        other.hold(BODIES_BYTES_MAX).unwrap();
    }
}
