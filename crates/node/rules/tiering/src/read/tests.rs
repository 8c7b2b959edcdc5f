//! Reads of random segments through small caches, and of damaged objects.

use std::collections::BTreeMap;

use bytes::Bytes;
use platform::Random;
use records::{BatchBuilder, BatchOptions, Batches};
use storage::AbortedTransaction;
use testkit::fuzzing::{each_seed, mutate};
use types::{LeaderEpoch, NodeId, Offset, ProducerId, TopicIdPartition, Uuid};

use super::cache::Download;
use super::content::{Part, Shape};
use super::{Cache, Miss, Reader, TimeSearch};
use crate::layout::{Manifest, ObjectKeys};
use crate::store::{Body, StoreError, StoreRequest};
use crate::{Chain, Change, Lineage, RemoteLog, RemoteSegment, SegmentState};

const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };

/// A remote log with gaps, in which each record has its offset as its timestamp.
struct Case {
    objects: BTreeMap<String, Bytes>,
    remote: RemoteLog,
    cache: Cache,
    /// The offsets of all records.
    offsets: Vec<i64>,
    aborted: Vec<AbortedTransaction>,
    end: Offset,
    now_us: u64,
    downloaded: usize,
}

impl Case {
    fn new(random: &mut Random, capacity: u64) -> Case {
        Case::with_gaps(random, capacity, true)
    }

    fn with_gaps(random: &mut Random, capacity: u64, has_gaps: bool) -> Case {
        let mut case = Case {
            objects: BTreeMap::new(),
            remote: RemoteLog::default(),
            cache: Cache::new(capacity),
            offsets: Vec::new(),
            aborted: Vec::new(),
            end: Offset::ZERO,
            now_us: 0,
            downloaded: 0,
        };
        for _ in 0..1 + random.below(4) {
            case.add_segment(random, has_gaps);
        }
        case
    }

    fn add_segment(&mut self, random: &mut Random, has_gaps: bool) {
        let base = self.end;
        let mut log = Vec::new();
        let mut offset_index = Vec::new();
        let mut time_index = Vec::new();
        for _ in 0..1 + random.below(40) {
            let first = self.end.plus((has_gaps && random.one_in(8)).into());
            let mut batch = BatchBuilder::new(BatchOptions { base_offset: first, ..Default::default() });
            self.end = first.plus(1 + random.below(3) as i64);
            for offset in first.0..self.end.0 {
                batch.append(offset, None, Some(&vec![0; random.below(200) as usize]), &[]).unwrap();
                self.offsets.push(offset);
            }
            if !log.is_empty() && random.one_in(2) {
                let relative = ((self.end.0 - 1 - base.0) as u32).to_be_bytes();
                offset_index.extend([relative, (log.len() as u32).to_be_bytes()].concat());
                time_index.extend([&(self.end.0 - 1).to_be_bytes()[..], &relative].concat());
            }
            log.extend(batch.build_vec().unwrap());
        }
        let max_timestamp_ms = self.end.0 - 1;
        self.end = self.end.plus((has_gaps && random.one_in(4)).into());
        let segment = RemoteSegment {
            id: random.uuid(),
            start_offset: base,
            end_offset: self.end.plus(-1),
            max_timestamp_ms,
            size: log.len() as u32,
            state: SegmentState::CopyStarted,
            is_transaction_index_empty: false,
            epochs: vec![(LeaderEpoch(0), base)].into(),
            custom_metadata: None,
        };
        let aborted = AbortedTransaction {
            producer_id: ProducerId(7),
            first_offset: base,
            last_offset: segment.end_offset,
            last_stable_offset: self.end,
        };
        let indexes: [&[u8]; 5] = [&offset_index, &time_index, &[], &[], &aborted.encode()];
        let manifest = Manifest::with_checksums(segment.size, indexes);
        self.aborted.push(aborted);
        let keys = ObjectKeys::new("", "t", &PARTITION, &segment);
        self.objects.insert(keys.manifest, manifest.encode("t", &PARTITION, &segment, NodeId(1), 0).into());
        self.objects.insert(keys.indexes, indexes.concat().into());
        self.objects.insert(keys.log, log.into());
        let id = segment.id;
        self.remote.apply(Change::Add(segment));
        self.remote.apply(Change::Update { id, state: SegmentState::CopyFinished, custom_metadata: None });
    }

    /// Repeats a read, and does the downloads that it asks for.
    fn run<T>(&mut self, mut read: impl FnMut(&mut Reader) -> Result<T, Miss>) -> Result<T, Miss> {
        let epochs = [(LeaderEpoch(0), Offset::ZERO)];
        let chain = Chain::new(&self.remote, Lineage { epochs: &epochs, end_offset: self.end });
        for _ in 0..1000 {
            let result = read(&mut Reader {
                cache: &mut self.cache,
                remote: &self.remote,
                chain: &chain,
                key_prefix: "",
                topic: "t",
                partition: PARTITION,
                local_start_offset: self.end,
                now_us: self.now_us,
            });
            self.download();
            if !matches!(result, Err(Miss::Pending)) {
                return result;
            }
            self.now_us += 50_000;
            self.cache.on_tick(self.now_us);
        }
        panic!("the read makes no progress");
    }

    fn download(&mut self) {
        while let Some(StoreRequest::Get { key, range, .. }) = self.cache.start_download(1, self.now_us) {
            let object = &self.objects[&key];
            let range = range.unwrap_or(0..object.len() as u64);
            let bytes = object.get(range.start as usize..range.end as usize).map(Bytes::copy_from_slice);
            if key.ends_with(".log") {
                // Apart from the base offset of the next block.
                let extra = if range.end < object.len() as u64 { 8 } else { 0 };
                self.downloaded += bytes.as_ref().map_or(0, |bytes| bytes.len().saturating_sub(extra));
            }
            self.cache.on_downloaded(1, bytes.map(Body::checked).ok_or(StoreError::NotFound), self.now_us);
        }
        self.cache.drop_read_ahead();
    }

    /// The offsets that a consumer gets from `from` on.
    fn consume(&mut self, mut from: Offset, bytes_max: u64) -> Result<Vec<i64>, Miss> {
        let end = self.end;
        let mut offsets = Vec::new();
        while let Some(read) = self.run(|reader| reader.read(from..end, bytes_max, true))? {
            let batches: Vec<_> = Batches::new(&read.bytes).map(Result::unwrap).collect();
            assert!(batches.len() == 1 || !batches.is_empty() && read.bytes.len() as u64 <= bytes_max);
            offsets.extend(
                batches.iter().flat_map(|batch| batch.base_offset().max(from).0..batch.next_offset().0),
            );
            from = read.end_offset;
        }
        Ok(offsets)
    }
}

#[test]
fn reads_and_searches_find_every_record_with_any_cache() {
    for seed in 0..200 {
        let random = &mut Random::new(seed);
        let capacity = 1024 << random.below(8);
        let mut case = Case::new(random, capacity);
        for _ in 0..5 {
            let from = random.below(case.end.0 as u64) as i64;
            let expected: Vec<i64> = case.offsets.iter().copied().filter(|offset| *offset >= from).collect();
            let mut search = TimeSearch { timestamp: from, from: Offset::ZERO };
            let found = case.run(|reader| reader.search(&mut search, 1 << 20)).unwrap();
            assert_eq!(found.map(|found| found.offset.0), expected.first().copied(), "seed {seed}");
            assert_eq!(case.consume(Offset(from), random.below(2000)), Ok(expected), "seed {seed}");
        }
    }
}

/// KAFKA-19763: remote reads leaked memory.
#[test]
fn a_sequential_reader_downloads_each_byte_once_within_the_capacity() {
    for seed in 0..100 {
        let mut case = Case::new(&mut Random::new(seed), 16_384);
        case.consume(Offset::ZERO, 500).unwrap();
        let size: u32 = case.remote.segments().iter().map(|segment| segment.size).sum();
        assert_eq!(case.downloaded, size as usize, "seed {seed}");
        assert!(case.cache.memory_size() <= 16_384, "seed {seed}");
        case.cache.on_tick(case.now_us + 60_000_000);
        assert_eq!((case.cache.memory_size(), case.cache.next_deadline()), (0, None));
    }
}

#[test]
fn a_block_whose_reader_has_given_up_soon_makes_space_for_a_waiting_one() {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(0, None, Some(&[0; 1000]), &[]).unwrap();
    let bytes = Bytes::from(batch.build_vec().unwrap());
    let size = bytes.len() as u64;
    let mut cache = Cache::new(size * 3 / 2);
    for segment in [1, 2] {
        let download = Download {
            key: (Uuid([segment; 16]), Part::Block(0)),
            partition: PARTITION,
            object: String::new(),
            range: None,
            is_compressed: false,
            shape: Shape {
                offsets: Offset::ZERO..Offset(1),
                segment_size: size as u32,
                wanted: Some(0..size),
                crc: None,
                edges: Default::default(),
            },
        };
        cache.request(download, 0);
    }
    assert!(cache.start_download(1, 0).is_some());
    assert_eq!(cache.on_downloaded(1, Ok(bytes.into()), 0).unwrap().result, Ok(size));
    assert!(cache.start_download(2, 100_000).is_none());
    assert!(cache.start_download(2, 300_000).is_some());
}

#[test]
fn a_flipped_bit_in_the_indexes_never_gives_a_wrong_result() {
    let mut failures = 0;
    for seed in 0..300 {
        let random = &mut Random::new(seed);
        let mut case = Case::new(random, 8192);
        let (_, object) = case.objects.iter_mut().find(|(key, _)| key.ends_with(".indexes")).unwrap();
        let mut bytes = object.to_vec();
        let at = random.below(bytes.len() as u64) as usize;
        bytes[at] ^= 1 << random.below(8);
        *object = bytes.into();
        let end = case.end;
        let aborted = case.run(|reader| {
            let mut found = Vec::new();
            reader.aborted_transactions(Offset::ZERO..end, &mut found).map(|_| found)
        });
        match aborted {
            Ok(aborted) => assert_eq!(aborted, case.aborted, "seed {seed}"),
            Err(_) => failures += 1,
        }
        for offset in case.offsets.clone() {
            let mut search = TimeSearch { timestamp: offset, from: Offset::ZERO };
            let Ok(found) = case.run(|reader| reader.search(&mut search, 1 << 20)) else { break };
            assert_eq!(found.map(|found| found.offset.0), Some(offset), "seed {seed}");
        }
    }
    assert!(failures > 0);
}

#[test]
fn the_cache_follows_its_share_of_the_node() {
    let mut case = Case::new(&mut Random::new(3), 8192);
    assert!(case.objects.values().map(Bytes::len).sum::<usize>() > 10_000);
    case.cache.set_capacity(1 << 20, 0);
    let mut search = TimeSearch { timestamp: 1, from: Offset::ZERO };
    case.run(|reader| reader.search(&mut search, 1 << 20)).unwrap();
    assert!(!case.cache.is_in_use(), "a search by time needs no share");
    assert_eq!(case.consume(Offset::ZERO, 1000).as_ref(), Ok(&case.offsets));
    assert!(case.cache.is_in_use());
    assert!(case.cache.memory_size() > 0);

    case.now_us += 10_000_000;
    case.cache.on_tick(case.now_us);
    assert!(!case.cache.is_in_use());
    case.cache.set_capacity(1 << 19, case.now_us);
    assert!(case.cache.memory_size() <= 8192, "blocks without a reader get no more than the first capacity");
    case.cache.set_capacity(0, case.now_us);
    assert_eq!(case.cache.memory_size(), 0);
    assert_eq!(case.consume(Offset::ZERO, 1000).as_ref(), Ok(&case.offsets));
}

#[test]
fn a_batch_with_a_wrong_crc_is_not_served() {
    let mut case = Case::new(&mut Random::new(1), 8192);
    let (_, object) = case.objects.iter_mut().find(|(key, _)| key.ends_with(".log")).unwrap();
    let mut bytes = object.to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    *object = bytes.into();
    assert_eq!(case.consume(Offset::ZERO, 1000), Err(Miss::Failed));
}

#[test]
fn a_batch_with_a_wrong_base_offset_is_not_served_wherever_it_is() {
    for seed in 0..1000 {
        let random = &mut Random::new(seed);
        let mut case = Case::with_gaps(random, 8192, false);
        let (_, object) = case.objects.iter_mut().find(|(key, _)| key.ends_with(".log")).unwrap();
        let batches: Vec<_> = Batches::new(object).map(Result::unwrap).collect();
        let chosen = random.below(batches.len() as u64) as usize;
        let offset = batches[chosen].base_offset();
        let position: usize = batches[..chosen].iter().map(|batch| batch.size()).sum();
        let mut bytes = object.to_vec();
        bytes[position + 7] ^= 1 << random.below(5);
        *object = bytes.into();
        let from = if random.one_in(2) { offset } else { Offset::ZERO };
        assert_eq!(case.consume(from, 1000), Err(Miss::Failed), "seed {seed}");
    }
}

#[test]
fn fuzz_damaged_objects() {
    each_seed(500, |random| {
        let mut case = Case::new(random, 8192);
        let chosen = random.below(case.objects.len() as u64) as usize;
        let object = case.objects.values_mut().nth(chosen).unwrap();
        *object = mutate(object, random).into();
        let has_intact_log = !case.objects.keys().nth(chosen).unwrap().ends_with(".log");
        let from = random.below(case.end.0 as u64) as i64;
        // KAFKA-15511: a damaged index must not make a consumer skip records.
        if let Ok(offsets) = case.consume(Offset(from), 1000) {
            assert!(offsets.is_sorted_by(|one, next| one < next));
            assert!(
                !has_intact_log || offsets.iter().eq(case.offsets.iter().filter(|offset| **offset >= from))
            );
        }
        let mut search = TimeSearch { timestamp: random.below(case.end.0 as u64) as i64, from: Offset::ZERO };
        if let Ok(Some(found)) = case.run(|reader| reader.search(&mut search, 1 << 20)) {
            assert!(found.timestamp >= search.timestamp);
        }
    });
}
