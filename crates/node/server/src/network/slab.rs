//! A collection with ids that are never reused. The low bits of an id are the index of the value, so a lookup needs
//! no search.

/// How many low bits of an id hold the slot index. This allows up to 2^24 values at a time.
const INDEX_BITS: u32 = 24;

#[derive(Debug)]
pub struct Slab<T> {
    slots: Vec<Option<(u64, T)>>,
    free: Vec<usize>,
    sequence: u64,
    len: usize,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Slab { slots: Vec::new(), free: Vec::new(), sequence: 0, len: 0 }
    }
}

impl<T> Slab<T> {
    /// The id for the next `insert`.
    pub fn next_id(&mut self) -> u64 {
        let index = self.free.last().copied().unwrap_or(self.slots.len());
        self.sequence = self.sequence.wrapping_add(1);
        self.sequence << INDEX_BITS | index as u64
    }

    pub fn insert(&mut self, id: u64, value: T) {
        let index = index(id);
        if index == self.slots.len() {
            self.slots.push(Some((id, value)));
        } else {
            self.free.pop();
            self.slots[index] = Some((id, value));
        }
        self.len += 1;
    }

    pub fn get_mut(&mut self, id: u64) -> Option<&mut T> {
        match self.slots.get_mut(index(id)) {
            Some(Some((held, value))) if *held == id => Some(value),
            _ => None,
        }
    }

    pub fn remove(&mut self, id: u64) -> Option<T> {
        self.get_mut(id)?;
        let (_, value) = self.slots.get_mut(index(id))?.take()?;
        self.free.push(index(id));
        self.len -= 1;
        Some(value)
    }

    pub fn ids(&self, wanted: impl Fn(&T) -> bool) -> Vec<u64> {
        self.slots.iter().flatten().filter(|(_, value)| wanted(value)).map(|(id, _)| *id).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

fn index(id: u64) -> usize {
    (id & ((1 << INDEX_BITS) - 1)) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_id_finds_nothing() {
        let mut slab = Slab::default();
        let a = slab.next_id();
        slab.insert(a, "a");
        let b = slab.next_id();
        slab.insert(b, "b");
        assert_eq!(slab.remove(a), Some("a"));
        assert_eq!(slab.remove(a), None);
        let c = slab.next_id();
        slab.insert(c, "c");
        assert_eq!(index(a), index(c), "the index is reused");
        assert_eq!(slab.get_mut(a), None);
        assert_eq!(slab.get_mut(c), Some(&mut "c"));
        assert_eq!(slab.ids(|v| *v == "b"), [b]);
    }
}
