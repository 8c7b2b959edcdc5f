//! A copy of the last bytes of a segment, from which readers at the end of the log get small batches without a system
//! call. Only a segment with such readers has one, and it is as long as they have needed.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A reader that is further from the end gets a range of the file.
const DISTANCE_MAX: u64 = 16 << 10;

/// The memory that the tails of a shard's logs may still take.
#[derive(Clone, Debug, Default)]
pub struct TailBudget(Arc<AtomicUsize>);

impl TailBudget {
    pub fn new(bytes: usize) -> TailBudget {
        TailBudget(Arc::new(AtomicUsize::new(bytes)))
    }

    fn take(&self, bytes: usize) -> bool {
        // One shard uses a budget. It is atomic only so that the shard can move between threads.
        let Some(left) = self.0.load(Ordering::Relaxed).checked_sub(bytes) else { return false };
        self.0.store(left, Ordering::Relaxed);
        true
    }
}

#[derive(Debug, Default)]
pub(crate) struct Tail(Option<Box<Buffer>>);

#[derive(Debug)]
struct Buffer {
    bytes: VecDeque<u8>,
    /// The position of `bytes` in the file.
    start: u64,
    capacity: usize,
    budget: TailBudget,
    was_read: bool,
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.budget.0.fetch_add(self.capacity, Ordering::Relaxed);
    }
}

impl Tail {
    pub(crate) fn release(&mut self) {
        self.0 = None;
    }

    /// Returns the memory to the budget, unless a read has hit since the last call.
    pub(crate) fn release_if_idle(&mut self) {
        self.0.take_if(|buffer| !std::mem::take(&mut buffer.was_read));
    }

    /// Must be called for each write to the file.
    pub(crate) fn on_write(&mut self, position: u64, pieces: &[IoSlice<'_>]) {
        let Some(buffer) = &mut self.0 else { return };
        let size: usize = pieces.iter().map(|piece| piece.len()).sum();
        let is_adjacent = position == buffer.start + buffer.bytes.len() as u64;
        if !is_adjacent || size > buffer.capacity {
            return self.release();
        }
        let evicted = (buffer.bytes.len() + size).saturating_sub(buffer.capacity);
        buffer.bytes.drain(..evicted);
        buffer.start += evicted as u64;
        for piece in pieces {
            buffer.bytes.extend(&**piece);
        }
        debug_assert!(buffer.bytes.len() <= buffer.capacity, "a tail stays within its budget");
    }

    pub(crate) fn read(&mut self, position: u64, size: usize) -> Option<Vec<u8>> {
        let buffer = self.0.as_mut()?;
        let from = usize::try_from(position.checked_sub(buffer.start)?).ok()?;
        let to = from.checked_add(size)?;
        let (front, back) = buffer.bytes.as_slices();
        let first = front.get(from.min(front.len())..to.min(front.len()))?;
        let second = back.get(from.saturating_sub(front.len())..to.saturating_sub(front.len()))?;
        buffer.was_read = true;
        Some([first, second].concat())
    }

    pub(crate) fn content(&self) -> Option<(u64, &VecDeque<u8>)> {
        self.0.as_ref().map(|buffer| (buffer.start, &buffer.bytes))
    }

    /// Called when a read at `position` has missed, so that the next read at this distance from the `end` does not.
    pub(crate) fn grow(&mut self, position: u64, end: u64, budget: &TailBudget) {
        let distance = end.saturating_sub(position);
        if distance > DISTANCE_MAX {
            return;
        }
        let capacity = (2 * distance as usize).next_power_of_two();
        if self.0.as_ref().is_none_or(|buffer| buffer.capacity < capacity) && budget.take(capacity) {
            let bytes = VecDeque::with_capacity(capacity);
            self.0 = Some(Box::new(Buffer {
                bytes,
                start: end,
                capacity,
                budget: budget.clone(),
                was_read: true,
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    #[test]
    fn tails_have_the_bytes_of_their_files_and_keep_to_the_budget() {
        const BUDGET: usize = 3000;
        let budget = TailBudget::new(BUDGET);
        let mut random = Random::new(1);
        let mut segments: [(Vec<u8>, Tail); 4] = Default::default();
        let mut hits = 0;
        for _ in 0..20_000 {
            let (file, tail) = &mut segments[random.below(4) as usize];
            let end = file.len() as u64;
            let position = end.saturating_sub(random.below(300));
            match random.below(40) {
                0 => file.truncate(position as usize),
                1..20 => {
                    let batch = random.bytes16().repeat(1 + random.below(12) as usize);
                    tail.on_write(end, &[IoSlice::new(&batch[..7]), IoSlice::new(&batch[7..])]);
                    file.extend(batch);
                }
                _ => {
                    let size = random.below(end - position + 1) as usize;
                    let Some(bytes) = tail.read(position, size) else {
                        tail.grow(position, end, &budget);
                        continue;
                    };
                    assert_eq!(bytes, file[position as usize..][..size]);
                    hits += 1;
                }
            }
            let buffers = segments.iter().flat_map(|(_, tail)| &tail.0);
            let used: usize = buffers.map(|buffer| buffer.bytes.capacity()).sum();
            assert_eq!(used + budget.0.load(Ordering::Relaxed), BUDGET);
        }
        assert!(hits > 5000, "{hits}");
    }
}
