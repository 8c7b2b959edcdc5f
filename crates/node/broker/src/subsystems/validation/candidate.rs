//! A batch for a topic that validates schemas, and what is known about its ids.

use std::collections::BTreeSet;

use actor::message::ProduceItem;
use actor::schemas::{Field, SchemaAnswer, SchemaQuestion};
use metadata::configs::SubjectStrategy;
use protocol::ErrorCode;
use records::{Batch, Refusal, Rules};
use storage::{AppendError, Checked, ProducerRefusal};

use super::cache::Cache;
use super::ids::Reader;
use crate::partitions::{AppendRefused, Partition};
use crate::runtime::Turn;

/// How long a batch may wait for the registry.
const WAIT_MS: i64 = 5000;
/// The limit for the decompressed records of a batch, unless `max.message.bytes` is larger.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// Why a batch is not appended.
pub(super) enum Objection {
    Invalid(AppendRefused),
    /// The batch cannot be validated now, for this reason. The producer should send it again.
    Undecided(String),
}

/// The topic's configs at the arrival of a batch decide about it.
pub(super) struct Candidate {
    pub item: ProduceItem,
    /// The questions whose answers are missing.
    pub open: BTreeSet<SchemaQuestion>,
    pub objection: Option<Objection>,
    pub deadline_us: u64,
    fields: &'static [Field],
    bytes_max: usize,
    /// The number of the first question that was asked after the batch had arrived. The producer may have registered
    /// its schema after an earlier question, so only a confirmation counts from those.
    first_question: u64,
}

impl Candidate {
    pub fn new(
        turn: &mut Turn,
        item: ProduceItem,
        api_version: i16,
        partition: &Partition,
        cache: &mut Cache,
    ) -> Candidate {
        let config = &partition.config;
        let batch_bytes_max = usize::try_from(config.max_message_bytes).unwrap_or(0);
        let records = item.records.clone();
        let mut candidate = Candidate {
            item,
            open: BTreeSet::new(),
            objection: None,
            deadline_us: turn.after_ms(WAIT_MS),
            fields: match (config.key_schema, config.value_schema) {
                (Some(_), Some(_)) => &[Field::Key, Field::Value],
                (Some(_), None) => &[Field::Key],
                (None, Some(_)) => &[Field::Value],
                (None, None) => &[],
            },
            bytes_max: batch_bytes_max.max(DECOMPRESSED_BYTES_MAX),
            first_question: cache.asked,
        };
        if !config.validates_schemas() {
            return candidate;
        }
        let batch = intact_batch(&records, batch_bytes_max, partition, api_version);
        match batch.and_then(|batch| candidate.reader(batch).ids()) {
            Ok(ids) => {
                let questions = ids.into_iter().map(|(field, id)| {
                    let strategy = if field == Field::Key { config.key_schema } else { config.value_schema };
                    let strategy = strategy.unwrap_or(SubjectStrategy::Topic);
                    SchemaQuestion { id, field, strategy, topic: partition.topic.clone() }
                });
                candidate.open = questions.filter(|question| !cache.confirms(turn, question)).collect();
            }
            Err(refusal) => candidate.objection = Some(Objection::Invalid(refusal)),
        }
        candidate
    }

    fn reader<'a>(&self, batch: Batch<'a>) -> Reader<'a> {
        Reader { batch, fields: self.fields, bytes_max: self.bytes_max }
    }

    pub fn batch(&self) -> Option<Batch<'_>> {
        Batch::first(&self.item.records).ok().flatten()
    }

    /// Whether the log has this batch already. Its producer must learn that, even if the schema is deleted by now.
    pub fn is_duplicate(&self, partition: &Partition) -> bool {
        self.batch().filter(|batch| batch.has_producer_id()).is_some_and(|batch| {
            let checked =
                partition.log.stored.producers().check(&batch.header(), partition.log.log_end_offset());
            matches!(checked, Ok(Checked::Duplicate(_)) | Err(ProducerRefusal::DuplicateSequence { .. }))
        })
    }

    /// Whether the log has the producer's batch before this one.
    pub fn continues_log(&self, partition: &Partition) -> bool {
        self.batch().is_some_and(|batch| {
            partition.log.stored.producers().get(batch.producer_id()).is_some_and(|known| {
                let next = known.last_sequence().wrapping_add(1) & i32::MAX;
                (known.epoch, next) == (batch.producer_epoch(), batch.base_sequence())
            })
        })
    }

    /// Takes the answer to the question with this number.
    pub fn on_answer(&mut self, question: &SchemaQuestion, number: u64, answer: &SchemaAnswer) {
        match answer {
            SchemaAnswer::Registered => drop(self.open.remove(question)),
            _ if number < self.first_question || !self.open.contains(question) => {}
            SchemaAnswer::Refused(reason) => self.object(Objection::Invalid(self.refusal(question, reason))),
            SchemaAnswer::Unavailable(reason) => self.object(Objection::Undecided(reason.clone())),
        }
    }

    pub fn object(&mut self, objection: Objection) {
        self.open.clear();
        self.objection.get_or_insert(objection);
    }

    /// Names the records that have the refused id.
    fn refusal(&self, question: &SchemaQuestion, reason: &str) -> AppendRefused {
        let objection = |field, id| ((field, id) == (question.field, question.id)).then(|| reason.to_owned());
        let refusal = self.batch().and_then(|batch| self.reader(batch).check(objection).err());
        refusal.unwrap_or_else(|| ErrorCode::InvalidRecord.into())
    }
}

/// Returns the batch, or the error that the log would give for a batch that is damaged or too large.
fn intact_batch<'a>(
    records: &'a [u8],
    batch_bytes_max: usize,
    partition: &Partition,
    api_version: i16,
) -> Result<Batch<'a>, AppendRefused> {
    let batch = Batch::first(records).ok().flatten();
    batch.filter(|batch| batch.size() <= batch_bytes_max && batch.verify_crc().is_ok()).ok_or_else(|| {
        let rules = Rules { api_version, batch_bytes_max, ..Rules::default() };
        let refusal = records::validate(records, &rules).err().unwrap_or(Refusal::NoBatch);
        partition.log.refused(&AppendError::Refused(refusal), api_version)
    })
}
