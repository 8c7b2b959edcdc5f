//! The object store of a test cluster.

use std::collections::BTreeMap;

use actor::event::Event;
use bytes::Bytes;
use platform::Time;
use protocol::RecordsPart;
use tiering::store::{StoreCall, StoreError, StoreReply, StoreRequest};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    #[default]
    Up,
    Refusing,
    /// Calls get no response before their deadline.
    Hanging,
    /// Writes take effect, but their responses are lost.
    LosingResponses,
}

#[derive(Default)]
pub struct Bucket {
    pub objects: BTreeMap<String, Bytes>,
    pub health: Health,
    /// The keys of all reads.
    pub reads: Vec<String>,
    /// Calls without a response: the deadline in monotonic microseconds, node, shard and id.
    hanging: Vec<(u64, i32, usize, u64)>,
}

impl Bucket {
    pub fn call(&mut self, now: Time, node: i32, shard: usize, call: StoreCall) -> Option<StoreReply> {
        let result = match self.health {
            Health::Up => self.carry_out(call.request),
            Health::Refusing => Err(StoreError::Failed("503 Slow Down".into())),
            Health::LosingResponses => self.carry_out(call.request).and(Err(StoreError::Timeout)),
            Health::Hanging => {
                self.hanging.push((now.monotonic_us + call.timeout_ms as u64 * 1000, node, shard, call.id));
                return None;
            }
        };
        Some(StoreReply { id: call.id, result: result.map(Into::into) })
    }

    pub fn take_timeouts(&mut self, now: Time) -> Vec<(i32, usize, Event)> {
        let due = self.hanging.extract_if(.., |call| call.0 <= now.monotonic_us);
        let timeout = |id| Event::Stored(Box::new(StoreReply { id, result: Err(StoreError::Timeout) }));
        due.map(|(_, node, shard, id)| (node, shard, timeout(id))).collect()
    }

    pub fn hanging_calls(&self) -> usize {
        self.hanging.len()
    }

    /// The number of uploaded segments.
    pub fn segment_count(&self) -> usize {
        self.objects.keys().filter(|key| key.ends_with(".log")).count()
    }

    fn carry_out(&mut self, request: StoreRequest) -> Result<Bytes, StoreError> {
        match request {
            StoreRequest::Put { key, parts, .. } => {
                let bytes = parts.into_iter().flat_map(|part| match part {
                    RecordsPart::Bytes(bytes) => bytes.to_vec(),
                    RecordsPart::File(slice) => slice.read().unwrap(),
                });
                self.objects.insert(key, bytes.collect());
            }
            StoreRequest::Get { key, range, .. } => {
                self.reads.push(key.clone());
                let object = self.objects.get(&key).ok_or(StoreError::NotFound)?;
                let range = range.unwrap_or(0..u64::MAX);
                let clamp = |position: u64| position.min(object.len() as u64) as usize;
                return Ok(object.slice(clamp(range.start)..clamp(range.end)));
            }
            StoreRequest::Delete { keys } => self.objects.retain(|key, _| !keys.contains(key)),
        }
        Ok(Bytes::new())
    }
}
