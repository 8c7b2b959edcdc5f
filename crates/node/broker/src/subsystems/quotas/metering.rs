//! Charges requests to their connection's quotas. A client that exceeds a quota is muted: the server reads no further
//! requests from the connection until the throttle time has passed. Responses are never delayed; they tell the client
//! how long it will be muted (KIP-219).

use std::sync::Arc;

use actor::call::{Call, encode};
use actor::connection::ClientConnection;
use actor::event::{ConnectionId, Effect};
use protocol::{Chunk, Response};
use quota::{Kind, Limit, Table};

use super::Quotas;
use crate::cluster::Cluster;
use crate::runtime::Turn;

/// One percent of a second, which is the unit of `Kind::Request`.
const PERCENT_NS: f64 = 1e7;

/// The quotas of one connection.
#[derive(Default)]
pub(crate) struct Meter {
    principal: Arc<str>,
    client_id: Option<Arc<str>>,
    /// The limit of each `Kind`.
    limits: [Option<Arc<Limit>>; Kind::ALL.len()],
    /// True if the most recently started request is exempt from quotas.
    is_exempt: bool,
    /// True if that request comes from a service of a node, to which default quotas do not apply.
    is_of_service: bool,
    muted_until_us: u64,
    /// How long the connection has been muted since the list of clients last asked.
    throttled_us: u64,
}

impl Meter {
    /// Applies changed quotas. A change ends the mute, so that the operator can correct a quota that was too low.
    pub fn reconfigure(&mut self, turn: &mut Turn, connection: ConnectionId, table: Table<'_>) {
        let old_limits = std::mem::take(&mut self.limits);
        self.look_up(table);
        if self.limits != old_limits && self.muted_until_us > turn.now.monotonic_us {
            self.muted_until_us = turn.now.monotonic_us;
            turn.effects.push(Effect::Mute { connection, until_monotonic_us: self.muted_until_us });
        }
    }

    fn look_up(&mut self, table: Table<'_>) {
        self.limits =
            Kind::ALL.map(|kind| table.limit(kind, &self.principal, self.client_id.as_deref()).map(Arc::new));
    }
}

impl Quotas {
    /// Charges the size of a Fetch response to the fetch quota. Also fills in the throttle time, for responses of any
    /// API.
    #[cold]
    pub fn meter_response(&mut self, turn: &mut Turn, call: &Call, response: &mut Response) {
        if matches!(response, Response::Fetch(_) | Response::ShareFetch(_)) && self.has_fetch_quota(call) {
            // Encode the response to measure its size. This copies no records, because they are file slices.
            let bytes: u64 = encode(call, response).iter().flatten().map(Chunk::size).sum();
            self.charge(turn, call, Kind::Fetch, bytes as f64);
        }
        if let Some(throttle_ms) = response.throttle_time_ms_mut() {
            // The controller may already have set a throttle time for `controller_mutation_rate`. Mute the connection
            // for at least that long.
            *throttle_ms = self.extend_mute(turn, call, *throttle_ms);
        }
    }

    /// Looks up the connection's quotas if the connection is new or its principal or client id has changed. Returns the
    /// size of the request.
    pub fn update_meter(
        &mut self,
        cluster: &Cluster,
        call: &Call,
        connection: &mut ClientConnection,
    ) -> usize {
        let meter = self.meters.entry(call.connection).or_default();
        if meter.principal != connection.principal || meter.client_id != connection.client_id {
            (meter.principal, meter.client_id) = (connection.principal.clone(), connection.client_id.clone());
            meter.look_up(Table(&cluster.image.client_quotas));
        }
        if meter.limits.iter().all(Option::is_none) {
            self.meters.remove(&call.connection);
            connection.may_have_quota = false;
        }
        connection.request_bytes
    }

    /// The bytes that the consumer's quota allows in one window, and whether the consumer is far over its quota.
    pub fn fetch_allowance(&mut self, turn: &Turn, cluster: &Cluster, call: &Call) -> Option<(i32, bool)> {
        let limit = self.limit(call, Kind::Fetch)?;
        let windows = cluster.node.settings.quota_windows;
        let debt_seconds = self.accounts.ledger.bucket(turn.now.monotonic_us, &limit).debt_seconds();
        Some(((limit.rate * windows.window_seconds()) as i32, debt_seconds > windows.total_seconds()))
    }

    #[inline]
    pub fn has_fetch_quota(&self, call: &Call) -> bool {
        !self.meters.is_empty() && self.limit(call, Kind::Fetch).is_some()
    }

    pub fn limit(&self, call: &Call, kind: Kind) -> Option<Arc<Limit>> {
        let meter = self.meters.get(&call.connection).filter(|meter| !meter.is_exempt)?;
        meter.limits[kind as usize].clone().filter(|limit| !(meter.is_of_service && limit.is_default))
    }

    pub fn charge(&mut self, turn: &mut Turn, call: &Call, kind: Kind, amount: f64) {
        if let Some(limit) = self.limit(call, kind) {
            let throttle_ms = self.accounts.charge(turn, &limit, amount);
            self.extend_mute(turn, call, throttle_ms);
        }
    }

    /// Mutes the connection for `throttle_ms`, unless it is already muted for longer. Returns how many more
    /// milliseconds it stays muted.
    pub fn extend_mute(&mut self, turn: &mut Turn, call: &Call, throttle_ms: i32) -> i32 {
        let Some(meter) = self.meters.get_mut(&call.connection) else { return throttle_ms };
        let until_monotonic_us = turn.after_ms(throttle_ms.into());
        if throttle_ms > 0 && until_monotonic_us > meter.muted_until_us {
            meter.throttled_us += until_monotonic_us - meter.muted_until_us.max(turn.now.monotonic_us);
            meter.muted_until_us = until_monotonic_us;
            turn.effects.push(Effect::Mute { connection: call.connection, until_monotonic_us });
        }
        i32::try_from(meter.muted_until_us.saturating_sub(turn.now.monotonic_us) / 1000).unwrap_or(i32::MAX)
    }

    /// Charges CPU time to a request quota. Returns the throttle time in milliseconds.
    pub fn charge_time(&mut self, turn: &mut Turn, payer: &Limit, used_ns: u64) -> i32 {
        self.accounts.charge(turn, payer, used_ns as f64 / PERCENT_NS)
    }

    pub fn take_throttled_ms(&mut self, connection: ConnectionId) -> u64 {
        self.meters
            .get_mut(&connection)
            .map_or(0, |meter| std::mem::take(&mut meter.throttled_us).div_ceil(1000))
    }

    pub fn is_metered(&self, call: &Call) -> bool {
        self.meters.contains_key(&call.connection)
    }

    pub fn client_id(&self, call: &Call) -> Option<&str> {
        self.meters.get(&call.connection)?.client_id.as_deref()
    }

    pub fn set_exempt(&mut self, call: &Call, is_exempt: bool, is_of_service: bool) {
        if let Some(meter) = self.meters.get_mut(&call.connection) {
            meter.is_exempt = is_exempt;
            meter.is_of_service = is_of_service;
        }
    }
}
