//! One topic partition in a task: which records are new, which files they go to, and which offset Kafka may commit.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use connect_api::{Error, ErrorKind, Names, Result, SinkContext, SinkRecord, TopicPartition, refusal};

use crate::batch::{Batch, Entry};
use crate::evolution::Evolution;
use crate::format::RealTypes;
use crate::ledger::{Ledger, Target};
use crate::losses;
use crate::marker::Progress;
use crate::plan::{Nulls, Plan};
use crate::view::View;

/// A replay that takes longer to reach the marker gets a warning.
const SKIPPING_MS_MAX: i64 = 60_000;

/// What all partitions of a task have in common.
pub struct Shared {
    pub plan: Plan,
    pub target: Target,
    pub context: SinkContext,
    /// `errors.tolerance=all`
    pub skips_bad_records: bool,
    pub file_owners: RefCell<Names>,
}

pub struct Partition {
    ledger: Arc<Mutex<Ledger>>,
    /// Whether the ledger has work to do. The partition takes no records from a new `put` until it is done.
    pub needs_commit: bool,
    progress: Progress,
    /// Refused offsets from the marker. They are reported again if they come again.
    to_report: BTreeSet<i64>,
    batch: Option<Batch>,
    /// The first offset in the ledger's queue.
    queued_from: Option<i64>,
    /// The offset of a record that must come again. The rest of the current `put` is left out.
    awaited: Option<i64>,
    is_halted: bool,
    /// The first offset and the time of a replay that has not reached the marker. Only its end shows whether the records
    /// are those in the store.
    skipping: Option<(i64, i64)>,
    evolution: Evolution,
    place: String,
}

fn lock(ledger: &Mutex<Ledger>) -> MutexGuard<'_, Ledger> {
    ledger.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Partition {
    pub fn new(target: &Target, id: &TopicPartition) -> Partition {
        Partition {
            ledger: Arc::new(Mutex::new(Ledger::new(target.clone(), id))),
            needs_commit: true,
            progress: Progress::default(),
            to_report: BTreeSet::new(),
            batch: None,
            queued_from: None,
            awaited: None,
            is_halted: false,
            skipping: None,
            evolution: Evolution::default(),
            place: String::new(),
        }
    }

    /// The first offset that has come and is not in the store.
    pub fn unstored(&self) -> Option<i64> {
        let open = self.batch.as_ref().map(|batch| batch.first_offset);
        let skipped = self.skipping.map(|(offset, _)| offset);
        [self.queued_from, open, self.awaited, skipped].into_iter().flatten().min()
    }

    pub fn check_skipping(&self, shared: &Shared, id: &TopicPartition, now_ms: i64) {
        let key = format!("skipping {id}");
        match self.skipping {
            Some((offset, since_ms)) if now_ms - since_ms > SKIPPING_MS_MAX => {
                let text = format_args!(
                    "The sink skips {id} from offset {offset} on, because its marker is at {}. If the topic was created \
                     again, move the old files away and delete the connector's offsets.",
                    self.progress.next_offset
                );
                shared.context.health().warn(&key, text);
            }
            _ => shared.context.health().clear_warning(&key),
        }
    }

    /// The blocking work of a commit. Its result goes to `on_commit`.
    pub fn commit_job(&self) -> impl FnOnce() -> Result<Option<Progress>> + Send + use<> {
        let ledger = Arc::clone(&self.ledger);
        move || lock(&ledger).commit()
    }

    pub fn on_commit(&mut self, shared: &Shared, id: &TopicPartition, loaded: Option<Progress>) {
        if let Some(progress) = loaded {
            if let Some(offset) = self.unstored() {
                tracing::info!("The marker of {id} has changed. The sink reads again from offset {offset}.");
                shared.context.seek(id.clone(), offset);
                (self.batch, self.awaited, self.is_halted) = (None, Some(offset), true);
                self.skipping = None;
            }
            if progress.next_offset > 0 {
                tracing::info!(
                    "The store has {id} before offset {}, so the sink skips those records.",
                    progress.next_offset
                );
            }
            self.to_report = progress.refused.iter().copied().collect();
            self.progress = progress;
        } else if !shared.plan.rotation.on_offset_commit {
            shared.context.request_commit();
        }
        (self.needs_commit, self.queued_from) = (false, None);
    }

    pub fn begin_put(&mut self) {
        self.is_halted = false;
    }

    pub fn put(&mut self, shared: &Shared, record: &SinkRecord, now_ms: i64) -> Result<()> {
        if self.is_halted {
            return Ok(());
        }
        let offset = record.origin.offset;
        self.awaited = None;
        if self.progress.is_of_new_topic(record) {
            self.begin_new_topic(shared, record)?;
            if self.is_halted {
                return Ok(());
            }
        } else if offset < self.progress.next_offset {
            self.skip(shared, record, now_ms);
            return Ok(());
        }
        self.skipping = None;
        match self.write(shared, record, now_ms) {
            Ok(()) => self.progress.pass(record, now_ms),
            Err(error) => self.refuse(shared, record, error, now_ms)?,
        }
        match &self.batch {
            Some(batch) if batch.is_full(&shared.plan) => self.close_files(),
            _ => Ok(()),
        }
    }

    fn skip(&mut self, shared: &Shared, record: &SinkRecord, now_ms: i64) {
        let offset = record.origin.offset;
        if self.to_report.remove(&offset) && shared.skips_bad_records {
            let error = Error::data("The sink has refused this record before a restart.");
            drop(shared.context.report(record, error));
        }
        let (first, since_ms) = self.skipping.unwrap_or((offset, now_ms));
        self.skipping = (offset + 1 < self.progress.next_offset).then_some((first.min(offset), since_ms));
    }

    /// Goes back to the records that were taken for those of the old topic.
    fn begin_new_topic(&mut self, shared: &Shared, record: &SinkRecord) -> Result<()> {
        let id = &record.origin.partition;
        let text = format_args!(
            "{id} has new records at offsets that the sink has written, so the topic was created again. The sink writes \
             them beside the old files."
        );
        shared.context.health().report_gap(&format!("new topic {}", id.topic), text);
        self.close_files()?;
        self.progress.begin_new_topic();
        self.to_report.clear();
        if let Some((first, _)) = self.skipping.take().filter(|(first, _)| *first < record.origin.offset) {
            shared.context.seek(id.clone(), first);
            self.awaited = Some(first);
            self.is_halted = true;
        }
        Ok(())
    }

    fn refuse(&mut self, shared: &Shared, record: &SinkRecord, error: Error, now_ms: i64) -> Result<()> {
        self.batch.take_if(|batch| batch.is_empty());
        if error.kind() != ErrorKind::Data {
            return Err(error);
        }
        if shared.skips_bad_records {
            if let Err(error) = shared.context.report(record, error)
                && !record.record.value.value.is_null()
            {
                tracing::warn!(
                    "The sink skips offset {} of {}: {error}",
                    record.origin.offset,
                    record.origin.partition
                );
            }
            self.progress.pass(record, now_ms);
            self.progress.refuse_last();
            return Ok(());
        }
        // The worker fails the task after this `put`. The marker must not pass the record until then.
        (self.awaited, self.is_halted) = (Some(record.origin.offset), true);
        let origin = &record.origin;
        shared.context.report(record, error).map_err(|error| {
            error.context(format_args!("The record at offset {} of {}", origin.offset, origin.partition))
        })
    }

    fn write(&mut self, shared: &Shared, record: &SinkRecord, now_ms: i64) -> Result<()> {
        let plan = &shared.plan;
        let is_null = record.record.value.value.is_null();
        let health = shared.context.health();
        let (names, outputs) = match &plan.nulls {
            Nulls::Fail if is_null => {
                return Err(refusal(
                    "The record is a tombstone, and the files would not show what it deletes",
                    "set behavior.on.null.values=write and store.kafka.keys=true",
                    "behavior.on.null.values=ignore",
                ));
            }
            Nulls::Report if is_null && shared.skips_bad_records => {
                return Err(Error::data("Skipping null value record."));
            }
            Nulls::Ignore | Nulls::Report if is_null => return Ok(()),
            Nulls::Apart(names) if is_null => (names, &plan.outputs[1..]),
            _ => (&plan.names, &plan.outputs[..]),
        };
        // A truncate event has no key, nor has a row of a table without one.
        let outputs = match outputs {
            [others @ .., last] if matches!(last.view, View::Key) && record.record.key.value.is_null() => {
                others
            }
            all => all,
        };
        if outputs.is_empty() {
            return Ok(());
        }
        let needs_time = names.has_time() || plan.rotation.span_ms.is_some();
        let time_ms = match &self.batch {
            _ if !needs_time => now_ms,
            batch if is_null && plan.clock.reads_value() => batch.as_ref().map_or(now_ms, Batch::first_ms),
            _ => plan.clock.time_of(&record.record, now_ms, health)?,
        };
        let mut place = std::mem::take(&mut self.place);
        names.place(record, time_ms, &mut place)?;
        let value = self.evolution.fit(plan.compatibility, &record.record.value)?;
        let rows = outputs
            .iter()
            .map(|output| output.view.of(record, &value, health))
            .collect::<Result<Vec<_>>>()?;
        let entry =
            Entry { place: &place, names, outputs, rows: &rows, offset: record.origin.offset, time_ms };
        losses::check_separators(&entry, health)?;
        let real_types = (plan.real_types == Some(true)).then(|| RealTypes::new(health.accepted_losses()));
        match (self.add(shared, &entry, record, real_types, now_ms), real_types) {
            (Err(error), Some(types))
                if error.kind() == ErrorKind::Data && rows.iter().any(|row| types.needs_text(&row.value)) =>
            {
                self.batch.take_if(|batch| batch.is_empty());
                self.close_files()?;
                self.add(shared, &entry, record, Some(types.with_text_decimals()), now_ms)?;
                health.note(format_args!(
                    "A number in {} does not fit DECIMAL(38,20), so its files have their numbers without a scale as text.",
                    record.origin.partition.topic
                ));
            }
            (outcome, _) => outcome?,
        }
        self.place = place;
        Ok(())
    }

    /// `real_types` applies if the record starts a batch.
    fn add(
        &mut self,
        shared: &Shared,
        entry: &Entry,
        record: &SinkRecord,
        real_types: Option<RealTypes>,
        now_ms: i64,
    ) -> Result<()> {
        if self.batch.as_ref().is_some_and(|batch| batch.ends_before(&shared.plan, entry)) {
            self.close_files()?;
        }
        let batch = match &mut self.batch {
            Some(batch) => batch,
            none => none.insert(Batch::new(&shared.plan, entry, real_types, now_ms)?),
        };
        if batch.starts_file(entry) {
            losses::check_new_file(
                entry,
                record,
                &mut shared.file_owners.borrow_mut(),
                shared.context.health(),
            )?;
        }
        batch.add(entry, &shared.target)
    }

    pub fn close_files_if_due(&mut self, now_ms: i64) -> Result<()> {
        let is_due = self.batch.as_ref().is_some_and(|batch| batch.closes_at_ms <= now_ms);
        if is_due { self.close_files() } else { Ok(()) }
    }

    /// After an error the task must stop: the files are gone, and `queued_from` holds the offset back.
    pub fn close_files(&mut self) -> Result<()> {
        let Some(batch) = self.batch.take() else { return Ok(()) };
        self.queued_from = self.queued_from.into_iter().chain([batch.first_offset]).min();
        let files = batch.finish().map_err(Error::failed)?;
        lock(&self.ledger).enqueue(files, self.progress.clone());
        self.needs_commit = true;
        Ok(())
    }

    pub fn batch(&mut self) -> Option<&mut Batch> {
        self.batch.as_mut()
    }
}
