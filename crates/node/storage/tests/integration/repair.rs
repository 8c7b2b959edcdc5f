//! Damaged segments: what readers get, what a survey finds, and what a repair makes of the copies of other replicas.

use std::path::{Path, PathBuf};

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem, Random};
use records::{BatchBuilder, BatchOptions, Batches};
use storage::{Log, LogConfig, Patch, PatchProgress, ReadError, RepairScope, RepairStep, Verify};
use testkit::fuzzing::each_seed;
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use crate::support::{
    EPOCH, append_records, batch, clean, cleaning_options, config, create, options, read_all,
    remove_manifest, survey, system,
};

pub struct Replica {
    pub system: MemoryFileSystem,
    pub config: LogConfig,
    pub log: Log,
}

impl Replica {
    pub fn new(config: LogConfig, fill: impl Fn(&mut Log)) -> Replica {
        let system = system();
        let mut log = create(&system, &config);
        log.begin_epoch(EPOCH);
        fill(&mut log);
        let mut replica = Replica { system, config, log };
        replica.flush();
        replica.restart();
        replica
    }

    fn plain() -> Replica {
        Replica::new(config(), |log| append_batches(log, 60, 2))
    }

    pub fn flush(&mut self) {
        self.log.flush(0).unwrap();
    }

    pub fn restart(&mut self) {
        let recovery_point = Some(self.log.recovery_point());
        self.log = Log::open(storage::LogOptions { recovery_point, ..options(&self.system, &self.config) })
            .unwrap()
            .0;
    }

    pub fn segments(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let names = self.system.read_directory(self.log.directory()).unwrap().into_iter();
        let paths = names.filter(|it| it.name.ends_with(".log")).map(|it| self.log.directory().join(it.name));
        paths.map(|path| (path.clone(), self.system.read(&path).unwrap())).collect()
    }

    pub fn flip(&self, path: &Path, position: usize, bit: u64) {
        let byte = self.system.read(path).unwrap()[position] ^ 1 << bit;
        self.system.rot(path, position as u64, &[byte]).unwrap();
    }

    pub fn fetch(&mut self, offset: Offset, verify: Verify) -> Result<Vec<u8>, ReadError> {
        let read = self.log.read_verified(offset, 300, self.log.end_offset(), true, verify)?;
        Ok(read.slice.map_or(Vec::new(), |slice| slice.read().unwrap()))
    }

    pub fn survey(&mut self) {
        survey(&mut self.log);
    }

    fn begin(&mut self, scope: RepairScope) -> Patch {
        while !self.log.prepare_repair(scope, 0).unwrap() {
            self.flush();
        }
        self.log.begin_repair(scope).unwrap().unwrap()
    }

    fn finish(&mut self, patch: &Patch) -> storage::Result<()> {
        let mut done = None;
        while let RepairStep::Rewrite(mut rewrite) = self.log.continue_repair(patch, done, 0)? {
            while !rewrite.is_done() {
                rewrite.run(200);
            }
            done = Some(rewrite);
        }
        Ok(())
    }

    pub fn repair_from(&mut self, source: &mut Replica) {
        while let Some(base) = self.log.next_damaged_segment(Offset::ZERO) {
            let mut patch = self.begin(RepairScope::Damaged(base));
            assert_eq!(fill(&mut patch, source), PatchProgress::Filled);
            self.finish(&patch).unwrap();
        }
    }
}

fn append_batches(log: &mut Log, batches: usize, records: usize) {
    for _ in 0..batches {
        append_records(log, records, 5);
    }
}

fn fill(patch: &mut Patch, source: &mut Replica) -> PatchProgress {
    let mut progress = PatchProgress::Filled;
    while let (Some(wanted), PatchProgress::Filled | PatchProgress::More) = (patch.wanted(), progress) {
        progress = patch.add(&source.fetch(wanted.start, Verify::Now).unwrap_or_default()).unwrap();
    }
    progress
}

/// Damages a closed segment, but not the leader epoch of its last batch, which nothing confirms.
fn damage(replica: &Replica, random: &mut Random) {
    let segments = replica.segments();
    let (path, content) = &segments[random.below(segments.len() as u64 - 2) as usize];
    let size = Batches::new(content).next().unwrap().map_or(0, |batch| batch.size());
    let position = random.below(content.len() as u64) as usize;
    match random.below(3) {
        0 => replica.flip(path, position / size * size + random.below(12) as usize, random.below(8)),
        1 if position + size < content.len() => {
            replica.flip(path, position / size * size + 12 + random.below(4) as usize, random.below(8))
        }
        _ => replica
            .system
            .rot(path, position as u64, &vec![0; (content.len() - position).min(size * 2)])
            .unwrap(),
    }
}

#[test]
fn damage_is_never_served_and_a_repair_restores_every_byte() {
    let intact = &mut Replica::plain();
    let expected = intact.segments();
    each_seed(400, |random| {
        let (mut replica, mut source) = (Replica::plain(), Replica::plain());
        damage(&replica, random);
        let is_damaged = replica.segments() != expected;
        let is_surveyed = random.one_in(2);
        if is_surveyed {
            replica.survey();
        }
        let mut refused = 0;
        for _ in 0..120 {
            let offset = Offset(random.below(120) as i64);
            match replica.fetch(offset, Verify::Now) {
                Ok(bytes) => {
                    let right = source.fetch(offset, Verify::Now).unwrap();
                    assert!(!bytes.is_empty() && right.starts_with(&bytes), "{offset}");
                }
                Err(error) => {
                    assert!(matches!(error, ReadError::Damaged { .. }) && is_damaged, "{error}");
                    assert!(
                        !is_surveyed || replica.log.damage().iter().any(|it| it.offsets.contains(&offset))
                    );
                    refused += 1;
                }
            }
        }
        replica.survey();
        assert_eq!(replica.log.has_damage(), is_damaged, "{refused}");
        assert!(replica.log.damage().iter().all(|it| it.offsets.end.0 - it.offsets.start.0 <= 12));
        replica.repair_from(&mut source);
        assert!(replica.segments() == expected && !replica.log.has_damage());
    });
}

#[test]
fn a_segment_that_is_cut_off_or_deleted_is_no_gap() {
    let expected = Replica::plain().segments();
    let (path, content) = &expected[1];
    let batch = Batches::new(content).next().unwrap().unwrap();
    for size in [Some(0), Some(batch.size()), Some(batch.size() + 9), None] {
        let mut replica = Replica::plain();
        match size {
            Some(size) => replica.system.write_atomically(path, &content[..size]).unwrap(),
            None => replica.system.remove_file(path).unwrap(),
        }
        replica.restart();
        let read = replica.fetch(batch.base_offset().plus(6), Verify::Now);
        assert!(matches!(read, Err(ReadError::Damaged { .. })), "{size:?}: {read:?}");
        assert!(replica.log.truncate_to(batch.base_offset().plus(6), 0).is_err(), "{size:?}");
        replica.survey();
        replica.repair_from(&mut Replica::plain());
        assert!(replica.segments() == expected, "{size:?}");
    }
}

/// Batches 0 to 19 have epoch 0, 20 to 29 epoch 1, and 30 and 31 epoch 4.
fn with_epochs() -> Replica {
    Replica::new(LogConfig { segment_bytes: 1 << 20, ..config() }, |log| {
        for epoch in [&[0; 20][..], &[1; 10], &[4; 2]].concat() {
            log.append_trusted(&batch(&["value"], 5), LeaderEpoch(epoch), 0).unwrap();
        }
        log.roll(0).unwrap();
    })
}

#[test]
fn two_batches_or_another_replica_outvote_the_checkpoint_of_the_leader_epochs() {
    let mut intact = with_epochs();
    for (entries, is_one_batch) in [("1 10\n4 30", false), ("3 20\n4 30", false), ("1 20\n4 29", true)] {
        let mut replica = with_epochs();
        let text = format!("0\n3\n0 0\n{entries}\n");
        replica
            .system
            .write_atomically(Path::new("/data/t-0/leader-epoch-checkpoint"), text.as_bytes())
            .unwrap();
        remove_manifest(&replica.system);
        replica.restart();
        replica.survey();
        assert_eq!(
            [replica.log.has_damage(), replica.log.take_restored_files().pop().is_none()],
            [is_one_batch; 2]
        );
        replica.repair_from(&mut intact);
        assert_eq!(replica.log.epochs().entries(), intact.log.epochs().entries());
    }
}

#[test]
fn one_damaged_batch_does_not_outvote_the_checkpoint() {
    let mut intact = with_epochs();
    let mut replica = with_epochs();
    let (path, content) = replica.segments().remove(0);
    replica.flip(&path, content.len() / 32 * 20 + 15, 0);
    replica.survey();
    replica.repair_from(&mut intact);
    assert!(replica.segments() == intact.segments());
    assert_eq!(replica.log.epochs().entries(), intact.log.epochs().entries());
}

#[test]
fn a_batch_that_claims_the_last_offset_is_no_end() {
    let mut replica = Replica::new(config(), |log| append_batches(log, 4, 1));
    let (path, content) = replica.segments().remove(0);
    replica.flip(&path, content.len() / 4 + 7, 1);
    assert!(matches!(replica.fetch(Offset(1), Verify::Now), Err(ReadError::Damaged { .. })));
}

#[test]
fn a_truncation_keeps_the_records_after_a_damaged_header() {
    let config = LogConfig { index_interval_bytes: 4096, ..config() };
    let mut replica = Replica::new(config, |log| append_batches(log, 6, 1));
    let (path, content) = replica.segments().remove(0);
    replica.flip(&path, content.len() / 6 + 16, 5);
    append_batches(&mut replica.log, 2, 1);
    replica.log.truncate_to(Offset(7), 0).unwrap();
    append_batches(&mut replica.log, 1, 1);
    assert!(replica.log.is_suspect() && replica.segments()[0].1.len() == content.len() / 6 * 8);
}

#[test]
fn a_worker_verifies_ahead_of_a_reader_and_trust_ends() {
    let config = LogConfig { segment_bytes: 1 << 20, ..config() };
    let mut replica = Replica::new(config, |log| append_batches(log, 200, 1));
    let end = replica.log.end_offset();
    let read = |log: &mut Log, offset| log.read_verified(offset, 2000, end, true, Verify::Ahead).unwrap();
    let first = read(&mut replica.log, Offset::ZERO);
    assert!(first.is_shortened && replica.log.take_needs_attention());
    let next = Batches::new(&first.slice.unwrap().read().unwrap()).last().unwrap().unwrap().next_offset();
    assert_eq!(read(&mut replica.log, next).size(), 0, "the reader waits for the worker");
    let mut job = replica.log.next_verification().unwrap();
    job.run(0);
    replica.log.end_verification(job);
    assert_eq!(read(&mut replica.log, next).size(), 2000);

    append_records(&mut replica.log, 1, 5);
    let (path, content) = replica.segments().remove(0);
    replica.flip(&path, content.len() - 1, 0);
    replica.flip(&path, 30, 0);
    for is_trusted in [true, true, false] {
        assert_eq!([end, Offset::ZERO].map(|at| replica.fetch(at, Verify::Now).is_ok()), [is_trusted; 2]);
        replica.log.age_trust();
    }
}

#[test]
fn a_copy_must_be_intact_and_of_the_same_history() {
    let mut replica = Replica::plain();
    replica.flip(&replica.segments()[0].0, 30, 0);
    replica.survey();
    let mut patch = replica.begin(RepairScope::Damaged(Offset::ZERO));
    let good = Replica::plain().fetch(Offset::ZERO, Verify::Now).unwrap();
    for (position, progress) in
        [(7, PatchProgress::Nothing), (15, PatchProgress::Nothing), (30, PatchProgress::Nothing)]
    {
        let mut copy = good.clone();
        copy[position] ^= 1;
        assert_eq!(patch.add(&copy).unwrap(), progress, "{position}");
    }
    let size = Batches::new(&good).next().unwrap().unwrap().size();
    assert_eq!(patch.add(&good[size..]).unwrap(), PatchProgress::Differs, "a gap is no copy");
    assert_eq!(patch.add(&good).unwrap(), PatchProgress::Filled);
}

#[test]
fn damage_without_a_copy_stays_until_it_is_given_up() {
    let (mut replica, mut source) = (Replica::plain(), Replica::plain());
    let (path, content) = replica.segments().remove(0);
    for position in [30, content.len() - 1] {
        replica.flip(&path, position, 0);
    }
    replica.survey();
    let mut patch = replica.begin(RepairScope::Damaged(Offset::ZERO));
    patch.leave_gap();
    fill(&mut patch, &mut source);
    replica.finish(&patch).unwrap();
    replica.survey();
    assert_eq!(Vec::from_iter(replica.log.damage().into_iter().map(|it| it.offsets)), [Offset(0)..Offset(2)]);

    let mut patch = replica.begin(RepairScope::Damaged(Offset::ZERO));
    patch.skip_to(Offset(2)).unwrap();
    replica.finish(&patch).unwrap();
    assert_eq!(read_all(&mut replica.log, Offset::ZERO), read_all(&mut source.log, Offset(2)));
    let kept = replica.system.read(Path::new("/data/t-0/truncated-1/00000000000000000000.log")).unwrap();
    assert_eq!(kept[30], content[30] ^ 1);
}

/// Key `a` is deleted, `b` is overwritten, and an aborted transaction writes `c`.
fn compacted(passes: i64) -> Replica {
    let config = LogConfig { compact: true, delete: false, segment_bytes: 200, ..config() };
    let mut replica = Replica::new(config, |log| {
        let records = [
            ("a", Some("1")),
            ("c", Some("x")),
            ("b", Some("1")),
            ("a", None),
            ("b", Some("2")),
            ("d", Some("1")),
            ("e", Some("1")),
        ];
        for (key, value) in records {
            let transaction = BatchOptions {
                producer_id: ProducerId(7),
                producer_epoch: ProducerEpoch(0),
                base_sequence: 0,
                transactional: true,
                ..Default::default()
            };
            let mut batch = BatchBuilder::new(if key == "c" { transaction } else { Default::default() });
            batch.append(5, Some(key.as_bytes()), value.map(str::as_bytes), &[]).unwrap();
            log.append_trusted(&batch.build().unwrap(), LeaderEpoch(0), 0).unwrap();
            if key == "d" {
                let marker = storage::Marker {
                    producer_id: ProducerId(7),
                    producer_epoch: ProducerEpoch(0),
                    coordinator_epoch: 0,
                    commit: false,
                    raises_epoch: false,
                };
                log.append_marker(&marker, EPOCH, 5).unwrap();
            }
        }
        log.roll(0).unwrap();
    });
    for pass in 0..passes {
        replica.log.on_high_watermark(replica.log.end_offset());
        replica.log.set_first_dirty_offset(Offset::ZERO);
        clean(&mut replica.log, &cleaning_options(pass << 40)).unwrap().unwrap();
    }
    replica.flush();
    replica
}

#[test]
fn an_abort_marker_that_is_given_up_is_recreated() {
    let mut replica = compacted(0);
    let is_marker = |batch: &records::Batch<'_>| batch.is_control();
    let marker = |replica: &mut Replica| {
        let bytes = replica.fetch(Offset(6), Verify::Now).unwrap();
        let batch = Batches::new(&bytes).flatten().find(is_marker).unwrap();
        (batch.base_offset(), batch.producer_id(), batch.payload().to_vec())
    };
    let expected = marker(&mut replica);
    for (path, content) in replica.segments() {
        let before = Batches::new(&content).flatten().take_while(|batch| !is_marker(batch));
        let position: usize = before.map(|batch| batch.size()).sum();
        if position < content.len() {
            replica.flip(&path, position + 30, 0);
        }
    }
    replica.survey();
    let mut patch =
        replica.begin(RepairScope::Damaged(replica.log.next_damaged_segment(Offset::ZERO).unwrap()));
    patch.skip_to(Offset(7)).unwrap();
    replica.finish(&patch).unwrap();
    assert_eq!(marker(&mut replica), expected);
}

fn state(log: &mut Log) -> impl PartialEq + std::fmt::Debug + use<> {
    (read_all(log, Offset::ZERO), log.aborted_transactions(Offset::ZERO, log.end_offset()).unwrap())
}

#[test]
fn compacted_logs_are_replaced_whole_also_across_a_crash() {
    for (own_passes, other_passes) in [(0, 3), (3, 0), (1, 3)] {
        let expected = state(&mut compacted(other_passes).log);
        for calls in 0.. {
            let mut replica = compacted(own_passes);
            let before = state(&mut replica.log);
            let mut patch = replica.begin(RepairScope::ClosedSegments);
            assert_eq!(fill(&mut patch, &mut compacted(other_passes)), PatchProgress::Filled);
            replica.system.plan_fault(calls, Fault::Halt);
            let finished = replica.finish(&patch);
            let has_crashed = replica.system.is_halted();
            if calls % 2 == 0 {
                replica.system.kill()
            } else {
                replica.system.crash()
            }
            replica.restart();
            let found = state(&mut replica.log);
            assert!(found == expected || found == before, "{calls}: {found:?}");
            replica.log.set_first_dirty_offset(replica.log.active_segment_base());
            assert!(found == before || replica.log.first_dirty_offset() == Offset::ZERO);
            if !has_crashed {
                assert!(finished.is_ok() && calls > 10);
                break;
            }
        }
    }
}
