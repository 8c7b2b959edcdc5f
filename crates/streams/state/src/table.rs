//! An ordered map of bytes, under every kind of store.
//!
//! A table in memory has all its rows in a hash map. A table on disk has there the writes since the last `save`, and
//! copies of rows that were used lately. The first scan builds an index of the keys' order, so a store that only gets
//! and puts never pays for one.

use std::collections::BTreeSet;
use std::ops::Bound;

use foldhash::HashMap;

use crate::budget::{Budgets, Share};
use crate::disk::{Disk, Span};
use crate::{Blob, Result};

/// What a row costs in memory beside its bytes.
const ENTRY_BYTES: usize = 96;

#[derive(Default)]
pub(crate) struct Table {
    entries: HashMap<Blob, Entry>,
    /// The keys of the entries that are not copies.
    order: Option<BTreeSet<Blob>>,
    backing: Option<Backing>,
    pub uses: Uses,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Uses {
    pub reads: u64,
    pub disk_reads: u64,
    pub writes: u64,
}

struct Entry {
    /// None says that the row does not exist, whatever the disk has.
    value: Option<Blob>,
    /// Whether the disk has the same.
    is_copy: bool,
}

struct Backing {
    disk: Box<dyn Disk>,
    unsaved: Share,
    copies: Share,
    /// The reads from disk that found no capacity for a copy.
    misses: usize,
    /// Whether rows have left the memory since `take_has_forgotten`.
    has_forgotten: bool,
}

/// The value that a write replaced.
pub(crate) enum Previous {
    Known(Option<Blob>),
    OnDisk,
}

pub(crate) fn row_bytes(key: &[u8], value: Option<&Blob>) -> usize {
    ENTRY_BYTES + key.len() + value.map_or(0, |value| value.len())
}

impl Table {
    pub fn on_disk(disk: Box<dyn Disk>, budgets: &Budgets) -> Table {
        let backing = Backing {
            disk,
            unsaved: Share::new(&budgets.unsaved),
            copies: Share::new(&budgets.copies),
            misses: 0,
            has_forgotten: false,
        };
        Table { backing: Some(backing), ..Table::default() }
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Option<Blob>> {
        self.uses.reads += 1;
        if let Some(entry) = self.entries.get(key) {
            return Ok(entry.value.clone());
        }
        let Some(backing) = &mut self.backing else { return Ok(None) };
        self.uses.disk_reads += 1;
        let value = backing.disk.get(key)?;
        let bytes = row_bytes(key, value.as_ref());
        if backing.copies.has_capacity_for(bytes) {
            backing.copies.exchange(0, bytes);
            // The value is copied, because the engine's would keep its whole block in memory.
            self.entries.insert(key.into(), Entry { value: value.as_deref().map(Blob::new), is_copy: true });
        } else {
            // The copies may be of rows that are no longer used. Dropping all now and then costs less than ranking them.
            backing.misses += 1;
            if backing.misses > 8 * self.entries.capacity() {
                self.entries.retain(|_, entry| !entry.is_copy);
                backing.copies.clear();
                (backing.misses, backing.has_forgotten) = (0, true);
            }
        }
        Ok(value)
    }

    /// For a row that is in memory if it exists.
    pub fn get_from_memory(&mut self, key: &[u8]) -> Option<Blob> {
        self.uses.reads += 1;
        self.entries.get(key)?.value.clone()
    }

    /// Whether copies were dropped since the last call, so that only the disk has their rows.
    pub fn take_has_forgotten(&mut self) -> bool {
        self.backing.as_mut().is_some_and(|backing| std::mem::take(&mut backing.has_forgotten))
    }

    /// Drops rows that no read can reach any more from the memory of a table on disk, also those that are not saved.
    pub fn forget(&mut self, is_expired: impl Fn(&[u8]) -> bool) {
        let Some(backing) = &mut self.backing else { return };
        for (key, entry) in self.entries.extract_if(|key, _| is_expired(key)) {
            let share = if entry.is_copy { &mut backing.copies } else { &mut backing.unsaved };
            share.exchange(row_bytes(&key, entry.value.as_ref()), 0);
        }
        self.order = None;
    }

    /// The value at the last `save`.
    pub fn saved(&self, key: &[u8]) -> Result<Option<Blob>> {
        self.backing.as_ref().map_or(Ok(None), |backing| backing.disk.get(key))
    }

    pub fn set(&mut self, key: &[u8], value: Option<Blob>) -> Previous {
        self.uses.writes += 1;
        if value.is_none() && self.backing.is_none() {
            self.order.as_mut().map(|order| order.remove(key));
            return Previous::Known(self.entries.remove(key).and_then(|entry| entry.value));
        }
        let bytes = row_bytes(key, value.as_ref());
        let entry = Entry { value, is_copy: false };
        let old = match self.entries.get_mut(key) {
            Some(old) => Some(std::mem::replace(old, entry)),
            None => self.entries.insert(key.into(), entry),
        };
        if let Some(order) = &mut self.order
            && old.as_ref().is_none_or(|old| old.is_copy)
        {
            order.insert(key.into());
        }
        let Some(backing) = &mut self.backing else { return Previous::Known(old.and_then(|old| old.value)) };
        let Some(old) = old else {
            backing.unsaved.exchange(0, bytes);
            return Previous::OnDisk;
        };
        let old_bytes = row_bytes(key, old.value.as_ref());
        if old.is_copy {
            backing.copies.exchange(old_bytes, 0);
        }
        backing.unsaved.exchange(if old.is_copy { 0 } else { old_bytes }, bytes);
        Previous::Known(old.value)
    }

    /// The next rows of the span, which then holds the rest. The result may be empty although a rest remains.
    pub fn page(&mut self, span: &mut Span, rows_max: usize) -> Result<Vec<(Blob, Blob)>> {
        if span.is_empty() {
            return Ok(Vec::new());
        }
        let entries = &self.entries;
        let order = self.order.get_or_insert_with(|| {
            entries.iter().filter(|(_, entry)| !entry.is_copy).map(|(key, _)| key.clone()).collect()
        });
        let mut keys =
            order.range::<[u8], _>((Bound::Included(&span.start[..]), Bound::Excluded(&span.end[..])));
        let is_backward = span.is_backward;
        let mut rows: Vec<_> =
            std::iter::from_fn(|| if is_backward { keys.next_back() } else { keys.next() })
                .take(rows_max)
                .map(|key| (key.clone(), entries[key].value.clone()))
                .collect();
        if let Some(backing) = &self.backing {
            rows.extend(
                backing.disk.scan(span, rows_max)?.into_iter().map(|(key, value)| (key, Some(value))),
            );
            // The sort is stable, so an unsaved row comes before the disk's row of the same key, and stays.
            rows.sort_by(|left, right| if is_backward { right.0.cmp(&left.0) } else { left.0.cmp(&right.0) });
            rows.dedup_by(|later, earlier| later.0 == earlier.0);
            rows.truncate(rows_max);
        }
        match rows.last() {
            Some((key, _)) if rows.len() == rows_max => span.advance_past(key),
            _ => span.finish(),
        }
        Ok(rows.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
    }

    /// Puts the unsaved rows and the checkpoint on disk in one write. Returns the number of rows.
    pub fn save(&mut self, checkpoint: (Blob, Blob), keeps_copies: bool) -> Result<usize> {
        let Some(backing) = &mut self.backing else { return Ok(0) };
        let unsaved = self.entries.iter().filter(|(_, entry)| !entry.is_copy);
        let mut rows: Vec<_> = unsaved.map(|(key, entry)| (key, entry.value.as_ref())).collect();
        let count = rows.len();
        rows.push((&checkpoint.0, Some(&checkpoint.1)));
        backing.disk.write(&rows)?;

        if keeps_copies && backing.copies.has_capacity_for(backing.unsaved.bytes() + ENTRY_BYTES * 16) {
            backing.copies.exchange(0, backing.unsaved.bytes());
            self.entries.values_mut().for_each(|entry| entry.is_copy = true);
        } else {
            backing.copies.clear();
            (self.entries, backing.has_forgotten) = (HashMap::default(), true);
        }
        backing.unsaved.clear();
        self.order = None;
        Ok(count)
    }

    /// Removes rows that no read can reach any more: at most `rows_max` from disk. The span then holds the rest.
    /// The table must have no unsaved rows.
    pub fn purge(&mut self, span: &mut Span, rows_max: usize) -> Result<()> {
        let Some(backing) = &mut self.backing else {
            self.entries.retain(|key, _| !span.contains(key));
            self.order.iter_mut().for_each(|order| order.retain(|key| !span.contains(key)));
            span.finish();
            return Ok(());
        };
        let rows = backing.disk.scan(span, rows_max)?;
        match rows.last() {
            Some((key, _)) if rows.len() == rows_max => span.advance_past(key),
            _ => span.finish(),
        }
        if rows.is_empty() {
            return Ok(());
        }
        for (key, _) in &rows {
            if let Some(copy) = self.entries.remove(key) {
                backing.copies.exchange(row_bytes(key, copy.value.as_ref()), 0);
            }
        }
        backing.disk.write(&Vec::from_iter(rows.iter().map(|(key, _)| (key, None))))
    }

    pub fn is_on_disk(&self) -> bool {
        self.backing.is_some()
    }

    pub fn unsaved_bytes(&self) -> usize {
        self.backing.as_ref().map_or(0, |backing| backing.unsaved.bytes())
    }

    /// Whether the unsaved rows of all tables exceed their budget.
    pub fn is_over_budget(&self) -> bool {
        self.backing.as_ref().is_some_and(|backing| !backing.unsaved.has_capacity_for(0))
    }

    pub fn disk_bytes(&self) -> u64 {
        self.backing.as_ref().map_or(0, |backing| backing.disk.bytes())
    }

    pub fn rows_in_memory(&self) -> usize {
        self.entries.len()
    }
}
