//! Reads the remote records of one partition through the cache: batches, aborted transactions, records by timestamp,
//! and the state from which a new replica continues.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use records::Batches;
use storage::{AbortedTransaction, TieredStart, TimestampAndOffset, first_record_since};
use types::{Offset, TopicIdPartition};

use super::Miss;
use super::block::Selection;
use super::cache::{Cache, Download};
use super::content::{Content, Part, Shape};
use super::indexes::BlockTable;
use crate::chain::{Chain, Link};
use crate::layout::{IndexKind, Manifest, ObjectKeys};
use crate::remote_log::RemoteLog;
use crate::segment::RemoteSegment;

/// How many blocks are downloaded ahead of a sequential reader.
const BLOCKS_AHEAD: u64 = 8;
/// How many manifests are downloaded ahead of a search for abort markers.
const ABORTS_AHEAD: usize = 8;

pub struct Reader<'a> {
    pub cache: &'a mut Cache,
    pub remote: &'a RemoteLog,
    pub chain: &'a Chain,
    pub key_prefix: &'a str,
    pub topic: &'a str,
    pub partition: TopicIdPartition,
    /// Nothing at or above this offset is read from the object store.
    pub local_start_offset: Offset,
    pub now_us: u64,
}

/// Whole batches.
#[derive(Clone, Debug)]
pub struct RemoteRead {
    pub bytes: Bytes,
    /// The offset after the last batch.
    pub end_offset: Offset,
    pub has_transactions: bool,
}

/// A search for the first record with at least a timestamp. It keeps its progress from one download to the next.
#[derive(Clone, Copy, Debug)]
pub struct TimeSearch {
    pub timestamp: i64,
    /// The records below this offset are older, or deleted.
    pub from: Offset,
}

/// The place of a read in a segment.
struct Place {
    link: Link,
    block: usize,
}

impl<'a> Reader<'a> {
    /// Reads batches from `offsets.start` on that end within `offsets`, as `storage::Log::read` does. Returns `None` if
    /// only a gap is left before the local records.
    pub fn read(
        &mut self,
        offsets: Range<Offset>,
        bytes_max: u64,
        at_least_one: bool,
    ) -> Result<Option<RemoteRead>, Miss> {
        self.cache.note_reader(self.now_us);
        let Some((place, selection)) = self.select(offsets, bytes_max, at_least_one)? else {
            return Ok(None);
        };
        let id = self.segment(place.link).id;
        self.cache.note_read((id, Part::Block(place.block)), selection.progress >= 1.0, self.now_us);
        // A reader that only looks at a few records does not get this far.
        if selection.progress >= 0.5 {
            self.read_ahead(place);
        }
        let Selection { bytes, end_offset, has_transactions, .. } = selection;
        Ok(Some(RemoteRead { bytes, end_offset, has_transactions }))
    }

    fn select(
        &mut self,
        offsets: Range<Offset>,
        bytes_max: u64,
        at_least_one: bool,
    ) -> Result<Option<(Place, Selection)>, Miss> {
        let mut offset = offsets.start;
        while offset < self.local_start_offset {
            let link = self.chain.links_from(offset).next().ok_or(Miss::NoSegment(offset))?;
            let segment = self.segment(link);
            let block = self.table(segment)?.block_of(offset);
            if self.table(segment)?.range(block).is_none() {
                offset = link.to;
                continue;
            }
            let Content::Block(content) = self.content(segment, Part::Block(block))? else { unreachable!() };
            let found = content.offsets.clone();
            let selection = content.select(offset..offsets.end.min(link.to), bytes_max, at_least_one);
            let table = self.table(segment)?;
            table.set_offsets(block, found);
            if table.block_of(offset) == block {
                if selection.is_corrupt {
                    self.cache.discard((segment.id, Part::Block(block)), self.now_us);
                    return Err(Miss::Failed);
                }
                return Ok(Some((Place { link, block }, selection)));
            }
            self.cache.note_read((segment.id, Part::Block(block)), true, self.now_us);
        }
        Ok(None)
    }

    fn read_ahead(&mut self, place: Place) {
        let block_bytes = u64::from(self.cache.block_bytes());
        let mut blocks_left = BLOCKS_AHEAD;
        let mut block = place.block + 1;
        for link in self.chain.links_from(place.link.from) {
            if blocks_left == 0 || link.from >= self.local_start_offset {
                return;
            }
            let segment = self.segment(link);
            // A failure is left for the read that needs the segment to report.
            let has_failed =
                [Part::Manifest, Part::Blocks].iter().any(|part| self.cache.has_failed((segment.id, *part)));
            if has_failed {
                return;
            }
            let Ok(table) = self.table(segment) else {
                blocks_left =
                    blocks_left.saturating_sub(u64::from(segment.size).div_ceil(block_bytes).max(1));
                block = 0;
                continue;
            };
            block = block.max(table.block_of(link.from));
            while blocks_left > 0 && self.table(segment).is_ok_and(|table| table.range(block).is_some()) {
                if !self.cache.contains((segment.id, Part::Block(block)))
                    && let Ok(download) = self.download(segment, Part::Block(block))
                {
                    self.cache.read_ahead(download);
                }
                block += 1;
                blocks_left -= 1;
            }
            block = 0;
        }
    }

    /// Adds the aborted transactions that overlap `offsets` and whose markers are remote. Returns the offset from which
    /// the local log can have further ones.
    pub fn aborted_transactions(
        &mut self,
        offsets: Range<Offset>,
        found: &mut Vec<AbortedTransaction>,
    ) -> Result<Option<Offset>, Miss> {
        let mut searched_to = offsets.start;
        for link in self.chain.links_from(offsets.start) {
            if link.from >= self.local_start_offset {
                break;
            }
            searched_to = link.to.min(self.local_start_offset);
            let segment = self.segment(link);
            if segment.is_transaction_index_empty {
                continue;
            }
            if !self.cache.contains((segment.id, Part::Aborts)) {
                self.request_later_aborts(link.to);
            }
            let Content::Aborts(entries) = self.content(segment, Part::Aborts)? else { unreachable!() };
            let first = entries.partition_point(|entry| entry.last_offset < link.from);
            for entry in entries[first..].iter().take_while(|entry| entry.last_offset < searched_to) {
                if entry.first_offset < offsets.end {
                    found.push(*entry);
                }
                // All transactions with a later marker began at or after the last stable offset.
                if entry.last_stable_offset >= offsets.end {
                    return Ok(None);
                }
            }
        }
        // A missing segment may have had the marker that aborts these records.
        if searched_to < self.local_start_offset {
            return Err(Miss::NoSegment(searched_to));
        }
        Ok(Some(searched_to))
    }

    /// Kafka before 4.0 does not record which segments have no aborts, so many may have to be asked.
    fn request_later_aborts(&mut self, from: Offset) {
        for link in self.chain.links_from(from).take(ABORTS_AHEAD) {
            let segment = self.segment(link);
            if link.from >= self.local_start_offset || segment.is_transaction_index_empty {
                return;
            }
            // The read that reaches the segment handles the result.
            if !self.cache.contains((segment.id, Part::Manifest)) {
                let _ = self.manifest(segment);
            }
        }
    }

    /// Continues a search. `None` means that no remote record matches.
    pub fn search(
        &mut self,
        search: &mut TimeSearch,
        decompressed_bytes_max: usize,
    ) -> Result<Option<TimestampAndOffset>, Miss> {
        while search.from < self.local_start_offset {
            let link = self.chain.links_from(search.from).next().ok_or(Miss::NoSegment(search.from))?;
            let segment = self.segment(link);
            if segment.max_timestamp_ms < search.timestamp {
                search.from = link.to;
                continue;
            }
            let Content::Times(times) = self.content(segment, Part::Times)? else { unreachable!() };
            let indexed = times.search_from(search.timestamp).unwrap_or(search.from);
            search.from = indexed.clamp(search.from, link.to);
            let Some((place, selection)) = self.select(search.from..Offset(i64::MAX), u64::MAX, true)? else {
                break;
            };
            self.cache.note_read((self.segment(place.link).id, Part::Block(place.block)), true, self.now_us);
            for batch in Batches::new(&selection.bytes).flatten() {
                if batch.max_timestamp() >= search.timestamp {
                    let found = first_record_since(
                        batch.bytes(),
                        search.from,
                        search.timestamp,
                        decompressed_bytes_max,
                    );
                    if let Some(found) = found.map_err(|_| Miss::Damaged(batch.base_offset()))? {
                        return Ok(Some(found));
                    }
                }
            }
            search.from = if selection.bytes.is_empty() { place.link.to } else { selection.end_offset };
        }
        Ok(None)
    }

    /// The largest timestamp of the remote segments that have offsets from `start` on.
    pub fn max_timestamp(&self, start: Offset) -> Option<i64> {
        let links = self.chain.links_from(start).take_while(|link| link.from < self.local_start_offset);
        links.map(|link| self.segment(link).max_timestamp_ms).max()
    }

    /// The leader epochs and the producers at the end of a segment.
    pub fn state_after(
        &mut self,
        segment: &RemoteSegment,
        log_start_offset: Offset,
    ) -> Result<TieredStart, Miss> {
        let Content::Epochs(epochs) = self.content(segment, Part::Epochs)? else { unreachable!() };
        let epochs = epochs.clone();
        let Content::Producers(producers) = self.content(segment, Part::Producers)? else { unreachable!() };
        let local_start_offset = segment.end_offset.plus(1);
        Ok(TieredStart { log_start_offset, local_start_offset, epochs, producers: producers.clone() })
    }

    fn segment(&self, link: Link) -> &'a RemoteSegment {
        &self.remote.segments()[link.index]
    }

    fn manifest(&mut self, segment: &RemoteSegment) -> Result<Arc<Manifest>, Miss> {
        let Content::Manifest(manifest) = self.content(segment, Part::Manifest)? else { unreachable!() };
        Ok(Arc::clone(manifest))
    }

    fn table(&mut self, segment: &RemoteSegment) -> Result<&mut BlockTable, Miss> {
        let Content::Blocks(table) = self.content(segment, Part::Blocks)? else { unreachable!() };
        Ok(table)
    }

    /// Returns the variant of `Content` that has the part's name.
    fn content(&mut self, segment: &RemoteSegment, part: Part) -> Result<&mut Content, Miss> {
        let key = (segment.id, part);
        if !self.cache.contains(key) {
            let download = self.download(segment, part)?;
            match &download.range {
                Some(range) if range.is_empty() => {
                    self.cache
                        .insert_empty(&download, self.now_us)
                        .map_err(|_| Miss::Damaged(segment.start_offset))?;
                }
                _ => self.cache.request(download, self.now_us),
            }
        }
        self.cache.get(key, self.now_us)?.ok_or(Miss::Pending)
    }

    fn download(&mut self, segment: &RemoteSegment, part: Part) -> Result<Download, Miss> {
        let keys = ObjectKeys::new(self.key_prefix, self.topic, &self.partition, segment);
        let offsets = segment.start_offset..segment.end_offset.plus(1);
        let mut download = Download {
            key: (segment.id, part),
            partition: self.partition,
            object: keys.manifest,
            range: None,
            is_compressed: false,
            shape: Shape {
                offsets,
                segment_size: segment.size,
                wanted: None,
                crc: None,
                edges: Default::default(),
            },
        };
        let kind = match part {
            Part::Manifest => return Ok(download),
            Part::Blocks => IndexKind::Offset,
            Part::Times => IndexKind::Time,
            Part::Aborts => IndexKind::Transaction,
            Part::Producers => IndexKind::ProducerSnapshot,
            Part::Epochs => IndexKind::LeaderEpoch,
            Part::Block(block) => {
                let manifest = self.manifest(segment)?;
                let table = self.table(segment)?;
                download.shape.edges = table.edges(block);
                let mut wanted = table.range(block).unwrap_or(0..0);
                wanted.end += download.shape.edges.extra_bytes();
                let range = manifest.stored_range(wanted.clone());
                let skipped = wanted.start.saturating_sub(range.plain.start);
                download.shape.wanted = Some(skipped..skipped + (wanted.end - wanted.start));
                download.object = keys.log;
                download.range = Some(range.stored);
                download.is_compressed = manifest.is_compressed();
                return Ok(download);
            }
        };
        let manifest = self.manifest(segment)?;
        let range = manifest.index_range(kind).unwrap_or(0..0);
        // The blocks themselves confirm the offset index, so records stay readable if it is damaged.
        if kind != IndexKind::Offset {
            download.shape.crc = manifest.index_crc(kind);
        }
        download.shape.wanted = Some(0..range.end - range.start);
        download.object = keys.indexes;
        download.range = Some(range);
        Ok(download)
    }
}
