//! Writes the records of a `put` in bulk requests, one at a time. A `put` returns only when the server has answered for
//! each record, so every offset behind it is safe to commit.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{
    Config, Error, ErrorKind, Gauge, Names, Result, SinkContext, SinkOffsets, SinkRecord, TopicPartition,
    Type,
};
use serde_json::Value as Json;

use super::action::{Action, Operation};
use super::answer::{Outcome, blames_an_action, outcomes};
use super::document::Style;
use super::mapping::mapping;
use super::replays::Replays;
use super::server::Server;
use super::settings::{Id, Settings};
use crate::delivery::{Behavior, Delivery, place_of};
use crate::tombstones;
use crate::transport::{Backoff, Retry};

/// A router by date makes new indices for ever.
const PREPARED_MAX: usize = 1000;
/// A longer time between two ticks means that the task was paused or has waited for the server.
const TICK_GAP_MAX: Duration = Duration::from_secs(6);

pub struct Writer {
    settings: Settings,
    server: Server,
    delivery: Delivery,
    /// The mappings of the indices that exist, by the topic and by whether its records' schema is a struct.
    prepared: BTreeMap<(Arc<str>, Option<bool>), Rc<Json>>,
    indices: Names,
    /// The `Retry-After` of the last answer.
    retry_after: Option<Duration>,
    replays: Replays,
    conflicts: Gauge,
    /// The worker reads no records until it has repeated the last `put`.
    is_retrying: bool,
    checked_at: Instant,
}

impl Writer {
    pub fn new(config: &Config, context: SinkContext, settings: Settings, server: Server) -> Writer {
        let conflicts = context.metrics.gauge("search_version_conflicts", &[]);
        let delivery = Delivery::new(config, context, Retry::new(config, Backoff::Doubling));
        let mut indices = Names::default();
        settings.claim_listed(config, &mut indices);
        Writer {
            settings,
            server,
            delivery,
            prepared: BTreeMap::new(),
            indices,
            retry_after: None,
            replays: Replays::default(),
            conflicts,
            is_retrying: false,
            checked_at: Instant::now(),
        }
    }

    pub async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        let outcome = self.write(records).await;
        self.replays.note_records(records, Instant::now());
        self.is_retrying = outcome.is_err();
        match outcome {
            Err(error) if error.is_retriable() => {
                let again = self.delivery.again(&error, self.retry_after.take());
                Err(again.unwrap_or_else(|| Error::failed(format_args!("max.retries is used up. {error}"))))
            }
            outcome => {
                self.delivery.end_put();
                outcome
            }
        }
    }

    async fn write(&mut self, records: &[SinkRecord]) -> Result<()> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for record in records {
            let Some(action) = self.action(record).await? else { continue };
            bytes += action.lines.len();
            if batch.len() >= self.settings.actions_max || bytes > self.settings.bytes_max {
                self.send(&std::mem::take(&mut batch)).await?;
                bytes = action.lines.len();
            }
            batch.push(action);
        }
        self.send(&batch).await
    }

    /// `None` if the record needs no request.
    async fn action<'a>(&mut self, record: &'a SinkRecord) -> Result<Option<Action<'a>>> {
        if self.delivery.is_done(record) {
            return Ok(None);
        }
        let (behavior, error) = match Action::new(&self.settings, record) {
            _ if self.skips_delete(record) => {
                (Behavior::Fail, tombstones::unset_refusal("set behavior.on.null.values=delete"))
            }
            Ok(Some(mut action)) => {
                let mapping = self.prepare(&action).await?;
                match action.write_lines(&self.settings, &mapping) {
                    Ok(()) => return Ok(Some(action)),
                    Err(error) => (self.settings.on_malformed, error),
                }
            }
            Err(error) if error.kind() == ErrorKind::Data => (self.settings.on_invalid, error),
            other => return other,
        };
        self.delivery.give_up(record, behavior, &error).map(|()| None)
    }

    /// Whether the record would delete a document if `behavior.on.null.values` were not unset.
    fn skips_delete(&self, record: &SinkRecord) -> bool {
        let settings = &self.settings;
        let can_delete = settings.stream.is_none() && settings.id_of(&record.record.topic) == Id::Key;
        settings.on_null.is_none() && can_delete && tombstones::is_delete(&record.record)
    }

    /// Returns the index's mapping, or null for a record without a schema, which has no dates.
    async fn prepare(&mut self, action: &Action<'_>) -> Result<Rc<Json>> {
        let record = &action.record.record;
        let schema = record.value.schema.as_ref();
        let entry = (record.topic.clone(), schema.map(|schema| schema.kind() == Type::Struct));
        if let Some(known) = self.prepared.get(&entry) {
            return Ok(Rc::clone(known));
        }
        if let Some(error) = self.settings.collision(&mut self.indices, &record.topic, &action.index) {
            // A restart may forget the other topic.
            return Err(Error::failed(error).permanent());
        }
        let style = self.settings.style_of(&record.topic);
        let mapped = schema.filter(|schema| schema.kind() == Type::Struct && style != Style::Converter);
        self.server
            .prepare(&self.settings, &action.index, mapped.map(|schema| mapping(schema, style)))
            .await?;
        let found =
            Rc::new(if schema.is_some() { self.server.mapping(&action.index).await? } else { Json::Null });
        if self.prepared.len() >= PREPARED_MAX {
            self.prepared.clear();
        }
        self.prepared.insert(entry, Rc::clone(&found));
        Ok(found)
    }

    /// A request that is refused as a whole is sent in halves, until the action to blame is alone.
    async fn send(&mut self, batch: &[Action<'_>]) -> Result<()> {
        let mut parts = vec![batch];
        while let Some(part) = parts.pop() {
            if part.is_empty() {
                continue;
            }
            let lines: Vec<&[u8]> = part.iter().map(|action| &action.lines[..]).collect();
            let response = self.server.bulk(lines.concat()).await?;
            self.retry_after = response.retry_after;
            let is_refused =
                response.status == 413 || (response.status == 400 && blames_an_action(&response.body));
            let error = || self.server.error("write the documents", &response);
            match part {
                _ if response.is_success() => {
                    let unusable = || {
                        Error::failed(format_args!(
                            "{}. That is not a bulk response. Check connection.url.",
                            error()
                        ))
                    };
                    let outcomes = outcomes(&response.body, part.len()).ok_or_else(unusable)?;
                    self.settle(part, outcomes)?;
                }
                _ if !is_refused => return Err(error()),
                [action] => self.delivery.give_up(action.record, self.settings.on_malformed, &error())?,
                _ => {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                }
            }
        }
        Ok(())
    }

    /// Returns a retriable error if some actions must be sent again.
    fn settle(&mut self, actions: &[Action<'_>], outcomes: Vec<Outcome>) -> Result<()> {
        let (mut waiting, mut busy) = (BTreeSet::new(), None);
        for (action, outcome) in actions.iter().zip(outcomes) {
            let document = action.id.as_ref().map(|id| (&action.index, id));
            let outcome = match (outcome, action.operation) {
                // An earlier change of this document is sent again, so this one must follow it again.
                _ if document.is_some_and(|document| waiting.contains(&document)) => continue,
                (Outcome::NoIndex(_), Operation::Delete) => Outcome::Done,
                (Outcome::Conflict(_), Operation::Update) => {
                    Outcome::Busy("others change the document".to_owned())
                }
                (outcome, _) => outcome,
            };
            match outcome {
                Outcome::Done => self.delivery.finish(action.record),
                Outcome::Conflict(version) => self.on_conflict(action, version)?,
                Outcome::Malformed(reason) => {
                    let error =
                        Error::data(format_args!("'{}' refuses the document: {reason}", action.index));
                    self.delivery.give_up(action.record, self.settings.on_malformed, &error)?;
                }
                Outcome::Busy(reason) => {
                    waiting.extend(document);
                    busy = Some(Error::retriable(format_args!(
                        "'{}' takes no documents now: {reason}",
                        action.index
                    )));
                    continue;
                }
                Outcome::NoIndex(reason) | Outcome::Failed(reason) => {
                    let record = place_of(action.record);
                    return Err(Error::failed(format_args!(
                        "{record} cannot be written to '{}': {reason}",
                        action.index
                    )));
                }
            }
            self.delivery.note_success();
        }
        busy.map_or(Ok(()), Err)
    }

    fn on_conflict(&mut self, action: &Action<'_>, version: Option<i64>) -> Result<()> {
        self.conflicts.add(1.0);
        let (record, settings) = (action.record, &self.settings);
        let is_same_record = match action.version {
            Some(_) => version == action.version,
            None => settings.id_of(&record.record.topic) == Id::Coordinates,
        };
        let offset = version.filter(|_| action.version.is_some() && settings.version_header.is_none());
        if let (Some(offset), false) = (offset, is_same_record || settings.accepts_conflicts) {
            self.replays.note_conflict(record, &action.index, offset, Instant::now());
        }
        let behavior = match &*settings.on_conflict {
            _ if is_same_record => None,
            "fail" if offset.is_some() => None,
            "ignore" if action.version.is_some() => None,
            // A data stream keeps the first document of an id. It cannot tell a replay from a later record of the key.
            "ignore" if !settings.accepts_conflicts => {
                let text = "A data stream has kept the first of several records with one key. Unless they were replayed, set \
                            key.ignore=true to keep all. Otherwise set behavior.on.version.conflict=ignore.";
                self.delivery.context.health().count_loss("skipped", 1, text);
                Some(Behavior::Warn)
            }
            "ignore" | "warn" => Some(Behavior::Warn),
            _ => Some(Behavior::Fail),
        };
        let Some(behavior) = behavior else {
            self.delivery.finish(record);
            return Ok(());
        };
        let text = "keeps the document that it has with this id. See behavior.on.version.conflict.";
        self.delivery.give_up(record, behavior, &Error::data(format_args!("'{}' {text}", action.index)))
    }

    pub fn check_conflicts(&mut self) -> Result<()> {
        let now = Instant::now();
        if self.is_retrying || now - self.checked_at > TICK_GAP_MAX {
            self.replays.postpone(now);
        }
        self.checked_at = now;
        // When the topic has grown, a restart would take this conflict and all later ones for a replay.
        self.replays.unexplained(now).map_or(Ok(()), |error| Err(Error::failed(error).permanent()))
    }

    pub fn safe_offsets(&self, mut current: SinkOffsets) -> SinkOffsets {
        self.replays.hold(&mut current);
        current
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.delivery.forget(partitions);
        self.replays.forget(partitions);
        self.is_retrying = false;
    }
}
