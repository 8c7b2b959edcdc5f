//! The processors of a join by a foreign key. The key of a subscription in its store is
//! `length of the foreign key i32, foreign key, primary key`, so that the subscribers of a right row lie together.

use std::sync::Arc;

use bytes::Bytes;
use streams_topology::{BoxError, Change, Context, Headers, Item, KeyValueStore, Outcome, Processor, Record};

use super::messages::{Instruction, Response, Subscription};
use super::murmur3;
use crate::buffered::Codec;
use crate::graph::{Flags, Make};
use crate::join::{JoinType, Joiner};
use crate::nulls::{NO_KEY, NO_VALUE, NOT_LATEST, skip};
use crate::step::{forward, make};
use crate::table::Read;

pub(super) type Extractor<K, V, KOther> = Arc<dyn Fn(&K, &V) -> Option<KOther> + Send + Sync>;

/// What the processors of one join have in common.
#[derive(Clone)]
pub(super) struct Parts<K, V, KOther, VOther, VOut> {
    pub join_type: JoinType,
    pub extractor: Extractor<K, V, KOther>,
    pub joiner: Joiner<K, V, VOther, VOut>,
    pub read_left: Read<K, V>,
    pub read_right: Read<KOther, VOther>,
    pub subscriptions: KeyValueStore<Bytes, Subscription>,
    pub primary_keys: Codec<K>,
    pub foreign_keys: Codec<KOther>,
    pub values: Codec<V>,
}

type Method<P, K, V, KOut, VOut> = fn(&P, &mut Context<KOut, VOut>, Record<K, V>, Flags) -> Outcome;

/// A processor that runs one method of the parts.
struct Stage<P, K, V, KOut, VOut> {
    parts: P,
    init: fn(&mut P, &streams_topology::TaskContext),
    method: Method<P, K, V, KOut, VOut>,
    flags: Flags,
}

impl<P: Item, K: Item, V: Item, KOut: Item, VOut: Item> Processor<K, V, KOut, VOut>
    for Stage<P, K, V, KOut, VOut>
{
    fn init(&mut self, context: &mut Context<KOut, VOut>) -> Outcome {
        (self.init)(&mut self.parts, context);
        Ok(())
    }

    fn process(&mut self, context: &mut Context<KOut, VOut>, record: Record<K, V>) -> Outcome {
        (self.method)(&self.parts, context, record, self.flags)
    }
}

impl<K: Item, V: Item, KOther: Item, VOther: Item, VOut: Item> Parts<K, V, KOther, VOther, VOut> {
    pub fn stage<A: Item, B: Item, C: Item, D: Item>(&self, method: Method<Self, A, B, C, D>) -> Make {
        let parts = self.clone();
        let init: fn(&mut Self, &streams_topology::TaskContext) = |parts, context| {
            parts.primary_keys.init(context);
            parts.foreign_keys.init(context);
            parts.values.init(context);
        };
        make(Arc::new(move |flags| Stage { parts: parts.clone(), init, method, flags }))
    }

    fn hash(&self, value: Option<&V>, headers: &mut Headers) -> Result<Option<u128>, BoxError> {
        value.map(|value| Ok(murmur3::hash(&self.values.write(value, headers)?))).transpose()
    }

    /// The start of the keys of the subscriptions to a right row.
    fn prefix(&self, foreign_key: &KOther, headers: &mut Headers) -> Result<Vec<u8>, BoxError> {
        let mut prefix = vec![0; 4];
        self.foreign_keys.append(foreign_key, headers, &mut prefix)?;
        let length = i32::try_from(prefix.len() - 4)?;
        prefix[..4].copy_from_slice(&length.to_be_bytes());
        Ok(prefix)
    }

    /// On the left side: a changed row ends the subscription to its old foreign key, and subscribes to its new one.
    pub fn subscribe(
        &self,
        context: &mut Context<KOther, Subscription>,
        record: Record<K, Change<V>>,
        flags: Flags,
    ) -> Outcome {
        let Record { key: Some(key), value: Some(change), timestamp, mut headers } = record else {
            return skip(context, NO_KEY);
        };
        if flags.follows_versioned && !change.is_latest {
            return skip(context, NOT_LATEST);
        }
        let foreign_key = |row: &Option<V>| {
            (self.extractor)(&key, row.as_ref()?).filter(|key| !self.foreign_keys.is_null(key))
        };
        let (old, new) = (foreign_key(&change.old), foreign_key(&change.new));
        let mut bytes = |key: &Option<KOther>| {
            key.as_ref().map(|key| self.foreign_keys.write(key, &mut headers)).transpose()
        };
        let has_moved = old.is_some() && bytes(&old)? != bytes(&new)?;
        let (hash, primary_key) =
            (self.hash(change.new.as_ref(), &mut headers)?, self.primary_keys.write(&key, &mut headers)?);
        let is_inner = self.join_type == JoinType::Inner;
        if is_inner && change.new.is_some() && new.is_none() {
            context.drop_record("the row has no foreign key");
        }
        let partition = Some(context.task_id().partition);
        let mut send = |key, instruction| {
            let value = Some(Subscription { hash, instruction, primary_key: primary_key.clone(), partition });
            forward(context, Record { key, value, timestamp, headers: headers.clone() })
        };
        if is_inner && new.is_none() {
            return if has_moved { send(old, Instruction::DeleteAndAnswer) } else { Ok(()) };
        }
        if has_moved {
            send(old, Instruction::Delete)?;
        }
        match (is_inner, has_moved) {
            (true, false) => send(new, Instruction::AnswerIfFound),
            _ if change.old.is_none() && change.new.is_none() => Ok(()),
            _ => send(new, Instruction::AnswerAlways),
        }
    }

    /// On the right side: stores or deletes a subscription.
    pub fn receive(
        &self,
        context: &mut Context<KOther, Subscription>,
        mut record: Record<KOther, Subscription>,
        _: Flags,
    ) -> Outcome {
        let Some(subscription) = &record.value else { return skip(context, NO_VALUE) };
        match record.key.as_ref().filter(|key| !self.foreign_keys.is_null(key)) {
            Some(foreign_key) => {
                let mut key = self.prefix(foreign_key, &mut record.headers)?;
                key.extend_from_slice(&subscription.primary_key);
                let ends =
                    matches!(subscription.instruction, Instruction::Delete | Instruction::DeleteAndAnswer);
                let value = (!ends).then_some(subscription);
                self.subscriptions.put_logged(
                    context,
                    &key.into(),
                    value,
                    Some(record.timestamp),
                    &record.headers,
                )?;
            }
            None if subscription.instruction == Instruction::AnswerAlways => record.key = None,
            None => return skip(context, NO_KEY),
        }
        forward(context, record)
    }

    /// On the right side: answers a subscription with the current row.
    pub fn answer(
        &self,
        context: &mut Context<K, Response<VOther>>,
        record: Record<KOther, Subscription>,
        _: Flags,
    ) -> Outcome {
        let Record { key, value: Some(subscription), timestamp, headers } = record else { return Ok(()) };
        if subscription.instruction == Instruction::Delete {
            return Ok(());
        }
        let row = key.map_or(Ok(None), |key| (self.read_right)(context, &key, None))?;
        if row.is_none() && subscription.instruction == Instruction::AnswerIfFound {
            return Ok(());
        }
        let timestamp = row.as_ref().map_or(timestamp, |row| row.timestamp.max(timestamp));
        let value =
            row.filter(|_| subscription.instruction != Instruction::DeleteAndAnswer).map(|row| row.value);
        self.respond(context, &subscription, value, (timestamp, headers))
    }

    /// On the right side: sends a changed row to all its subscribers.
    pub fn notify(
        &self,
        context: &mut Context<K, Response<VOther>>,
        record: Record<KOther, Change<VOther>>,
        flags: Flags,
    ) -> Outcome {
        let Record { key: Some(key), value: Some(change), timestamp, mut headers } = record else {
            return skip(context, NO_KEY);
        };
        if flags.follows_versioned && !change.is_latest {
            return skip(context, NOT_LATEST);
        }
        for row in self.subscriptions.prefix(context, &self.prefix(&key, &mut headers)?) {
            self.respond(context, &row?.1.value, change.new.clone(), (timestamp, headers.clone()))?;
        }
        Ok(())
    }

    fn respond(
        &self,
        context: &mut Context<K, Response<VOther>>,
        to: &Subscription,
        value: Option<VOther>,
        (timestamp, headers): (i64, Headers),
    ) -> Outcome {
        let key = Some(self.primary_keys.read(&to.primary_key, &headers)?);
        forward(
            context,
            Record {
                key,
                value: Some(Response { hash: to.hash, value, partition: to.partition }),
                timestamp,
                headers,
            },
        )
    }

    /// On the left side: joins a response with its row, unless the row has changed since it subscribed.
    pub fn resolve(
        &self,
        context: &mut Context<K, VOut>,
        mut record: Record<K, Response<VOther>>,
        _: Flags,
    ) -> Outcome {
        let (Some(key), Some(response)) = (&record.key, record.value.take()) else {
            return skip(context, NO_KEY);
        };
        let row = (self.read_left)(context, key, None)?.map(|row| row.value);
        if self.hash(row.as_ref(), &mut record.headers)? != response.hash {
            return skip(context, "the row has changed since it asked for this response");
        }
        let value = (self.joiner)(context, Some(key), row.as_ref(), response.value.as_ref())?;
        forward(context, record.with_value(value))
    }
}
