//! Answers GetTelemetrySubscriptions and PushTelemetry, and keeps the state of each client instance.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use platform::Random;
use protocol::ErrorCode;
use protocol::messages::{GetTelemetrySubscriptionsResponse, PushTelemetryRequest, PushTelemetryResponse};
use records::Codec;
use records::compression::{CompressionError, decompress};
use types::Uuid;

use crate::otlp;
use crate::series::{Builder, Pushed};
use crate::subscription::{Client, Subscription, Terms};

/// The maximum number of client instances that are tracked, as in Kafka.
const INSTANCES_MAX: usize = 16_384;
/// The memory limit for the metric values of all clients together.
const BYTES_MAX: usize = 64 << 20;
/// The minimum time for which a silent client instance is kept. It is kept for three push intervals if that is longer.
const KEPT_US: u64 = 60_000_000;
/// The accepted compression codecs. A client uses the first one that it supports.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

/// Counters since the receiver was created.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub pushes: u64,
    pub malformed_pushes: u64,
    pub early_requests: u64,
    pub unknown_subscriptions: u64,
    pub dropped_points: u64,
}

/// The state of the receiver at one time, for `/metrics`.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    pub counts: Counts,
    pub bytes: usize,
    /// The last push of each instance.
    pub instances: Vec<Arc<Pushed>>,
}

/// One producer, consumer or admin client.
#[derive(Default)]
struct Instance {
    subscription_id: i32,
    /// The earliest time at which the client may send its next GetTelemetrySubscriptions.
    next_get_us: u64,
    /// The earliest time at which the client may send its next PushTelemetry.
    next_push_us: u64,
    has_terminated: bool,
    expires_us: u64,
    pushed: Arc<Pushed>,
}

#[derive(Default)]
pub struct Receiver {
    pub subscriptions: Vec<Subscription>,
    push_bytes_max: i32,
    instances: BTreeMap<Uuid, Instance>,
    by_expiry: BTreeSet<(u64, Uuid)>,
    /// The memory used by the metric values in `instances`.
    bytes: usize,
    counts: Counts,
}

impl Receiver {
    /// `push_bytes_max` is the value of `telemetry.max.bytes`.
    pub fn new(push_bytes_max: i32) -> Receiver {
        Receiver { push_bytes_max, ..Receiver::default() }
    }

    /// Answers GetTelemetrySubscriptions. A client that sends the id zero gets a new instance id.
    pub fn subscribe(
        &mut self,
        now_us: u64,
        client: &Client,
        id: Uuid,
        random: &mut Random,
    ) -> GetTelemetrySubscriptionsResponse {
        let id = if id.is_zero() { random.uuid() } else { id };
        let terms = Terms::of(&self.subscriptions, id, client);
        let mut instance = self.take(now_us, id, &terms);
        let is_early = now_us < instance.next_get_us;
        if !is_early {
            // Accept the first push at any time, because clients send it after a random delay.
            (instance.next_get_us, instance.next_push_us) = (now_us + terms.interval_us(), 0);
        }
        self.keep(now_us, id, &terms, instance);
        if is_early {
            self.counts.early_requests += 1;
            let error_code = ErrorCode::ThrottlingQuotaExceeded.code();
            return GetTelemetrySubscriptionsResponse { error_code, ..Default::default() };
        }
        GetTelemetrySubscriptionsResponse {
            client_instance_id: id,
            subscription_id: terms.id,
            accepted_compression_types: CODECS.map(|codec| codec.id().cast_signed()).to_vec(),
            push_interval_ms: terms.interval_ms,
            telemetry_max_bytes: self.push_bytes_max,
            delta_temporality: true,
            requested_metrics: terms.prefixes.into_iter().collect(),
            ..Default::default()
        }
    }

    /// Answers PushTelemetry. The client may have got its instance id from another broker.
    pub fn push(
        &mut self,
        now_us: u64,
        client: &Client,
        request: &PushTelemetryRequest,
    ) -> PushTelemetryResponse {
        let answer =
            |error: ErrorCode| PushTelemetryResponse { throttle_time_ms: 0, error_code: error.code() };
        let id = request.client_instance_id;
        if [Uuid::ZERO, Uuid::METADATA_TOPIC].contains(&id) {
            return answer(ErrorCode::InvalidRequest);
        }
        let terms = Terms::of(&self.subscriptions, id, client);
        let mut instance = self.take(now_us, id, &terms);
        let outcome = instance.admit_push(now_us, &terms, request).and_then(|codec| {
            let data = self.unpack(codec, &request.metrics)?;
            let mut builder = Builder::new(id, client, &terms, &instance.pushed, BYTES_MAX - self.bytes);
            otlp::decode(&data, &mut builder).map_err(|_| ErrorCode::InvalidRecord)?;
            self.counts.dropped_points += builder.dropped;
            // A push without metrics leaves the last values in place.
            if !data.is_empty() {
                instance.pushed = Arc::new(builder.finish());
            }
            Ok(())
        });
        self.keep(now_us, id, &terms, instance);
        match outcome {
            Ok(()) => self.counts.pushes += 1,
            Err(ErrorCode::InvalidRecord) => self.counts.malformed_pushes += 1,
            Err(ErrorCode::ThrottlingQuotaExceeded) => self.counts.early_requests += 1,
            Err(ErrorCode::UnknownSubscriptionId) => self.counts.unknown_subscriptions += 1,
            Err(_) => {}
        }
        answer(outcome.err().unwrap_or_default())
    }

    pub fn snapshot(&mut self, now_us: u64) -> Snapshot {
        self.expire(now_us);
        let instances = self.instances.values().map(|instance| Arc::clone(&instance.pushed)).collect();
        Snapshot { counts: self.counts, bytes: self.bytes, instances }
    }

    /// Decompresses a push. `telemetry.max.bytes` limits both its compressed and its decompressed size.
    fn unpack(&self, codec: Codec, bytes: &[u8]) -> Result<Vec<u8>, ErrorCode> {
        let bytes_max = usize::try_from(self.push_bytes_max).unwrap_or(0);
        if bytes.len() > bytes_max {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        if codec == Codec::None || bytes.is_empty() {
            return Ok(bytes.to_vec());
        }
        decompress(codec, bytes, bytes_max).map_err(|error| match error {
            CompressionError::TooLarge(_) => ErrorCode::TelemetryTooLarge,
            _ => ErrorCode::InvalidRecord,
        })
    }

    /// Removes a client instance from the table while its request is handled, and returns it. Its state is reset if its
    /// subscriptions have changed.
    fn take(&mut self, now_us: u64, id: Uuid, terms: &Terms) -> Instance {
        self.expire(now_us);
        let known = self.remove(id).filter(|instance| instance.subscription_id == terms.id);
        known.unwrap_or_else(|| Instance { subscription_id: terms.id, ..Instance::default() })
    }

    fn keep(&mut self, now_us: u64, id: Uuid, terms: &Terms, mut instance: Instance) {
        if let Some(&(_, first)) = self.by_expiry.first().filter(|_| self.instances.len() >= INSTANCES_MAX) {
            self.remove(first);
        }
        let silence_us = if instance.has_terminated { 0 } else { 3 * terms.interval_us() };
        instance.expires_us = now_us + silence_us.max(KEPT_US);
        self.bytes += instance.pushed.bytes;
        self.by_expiry.insert((instance.expires_us, id));
        self.instances.insert(id, instance);
    }

    fn remove(&mut self, id: Uuid) -> Option<Instance> {
        let instance = self.instances.remove(&id)?;
        self.by_expiry.remove(&(instance.expires_us, id));
        self.bytes -= instance.pushed.bytes;
        Some(instance)
    }

    fn expire(&mut self, now_us: u64) {
        while let Some(&(_, id)) = self.by_expiry.first().filter(|(expires_us, _)| *expires_us <= now_us) {
            self.remove(id);
        }
    }
}

impl Instance {
    /// Validates a push, making the checks in the same order as Kafka, and returns its codec.
    fn admit_push(
        &mut self,
        now_us: u64,
        terms: &Terms,
        request: &PushTelemetryRequest,
    ) -> Result<Codec, ErrorCode> {
        if self.has_terminated {
            return Err(ErrorCode::InvalidRequest);
        }
        self.has_terminated = request.terminating;
        if now_us < self.next_push_us && !request.terminating {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        self.next_push_us = now_us + terms.interval_us();
        let codec = match Codec::from_id(request.compression_type.cast_unsigned()) {
            _ if request.subscription_id != terms.id => Err(ErrorCode::UnknownSubscriptionId),
            codec => codec.ok_or(ErrorCode::UnsupportedCompressionType),
        };
        // After either of the two errors above, the client immediately sends GetTelemetrySubscriptions, so do not
        // throttle that request.
        self.next_get_us = if codec.is_ok() { self.next_push_us } else { 0 };
        codec
    }
}
