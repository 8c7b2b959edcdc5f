//! Enforces the `controller_mutation_rate` quota (KIP-599). Its token buckets live on the active controller, so the
//! limit is cluster-wide.

use actor::event::Effect;
use actor::turn::Turn;
use metadata::controller::{Context, Controller, Outcome};
use protocol::{ApiKey, Response};
use quota::{Kind, Limit, Table};

use crate::node::Quorum;
use crate::rpc::caller::Caller;

impl Quorum {
    /// Like `decide`, but charges the partitions that the request creates or deletes to the client's quota, and sets
    /// the throttle time in the response.
    pub(crate) fn decide_within_quota<R: Into<Response>>(
        &mut self,
        caller: &Caller,
        api_key: ApiKey,
        turn: &mut Turn<'_>,
        decide: impl FnOnce(&mut Controller, &mut Context<'_>) -> Outcome<R>,
    ) -> Option<Outcome<Response>> {
        let now_us = turn.now.monotonic_us;
        let limit = self.mutation_limit(caller);
        let may_refuse = knows_refusal(api_key, caller.version());
        let ledger = &mut self.active.as_mut()?.mutations;
        let allowed = limit.as_ref().filter(|_| may_refuse).map(|limit| ledger.bucket(now_us, limit).balance);
        let (Outcome { records, atomic, reply }, mutations) = self.decide(turn, |controller, context| {
            context.mutations.allowed = allowed;
            (decide(controller, context), context.mutations)
        })?;
        let mut reply: Response = reply.into();
        let ledger = &mut self.active.as_mut()?.mutations;
        let throttle_ms = limit.map_or(0, |limit| ledger.charge(now_us, &limit, mutations.used as f64));
        // A client that understands THROTTLING_QUOTA_EXCEEDED is throttled only if it is getting that error. An older
        // client is throttled as soon as it exceeds its quota.
        if throttle_ms > 0 && (mutations.has_refused || !may_refuse) {
            *reply.throttle_time_ms_mut()? = throttle_ms;
            // Mute only direct connections. For a forwarded request, the forwarding broker mutes the client.
            if let Caller::Connection(call, _) = caller {
                let until_monotonic_us = turn.after_ms(throttle_ms.into());
                turn.effects.push(Effect::Mute { connection: call.connection, until_monotonic_us });
            }
        }
        Some(Outcome { records, atomic, reply })
    }

    fn mutation_limit(&self, caller: &Caller) -> Option<Limit> {
        let principal = match caller {
            Caller::Shard { context, .. } if context.acts_as_node => return None,
            Caller::Shard { context, .. } => &context.principal,
            Caller::Enveloped(_, _, inner) => &inner.principal,
            Caller::Connection(call, _) => &self.listener.connection(call.connection)?.principal,
            Caller::ProducerIds(_) => return None,
        };
        let client_id = self.listener.client_id(caller).map(|id| &**id);
        Table(&self.images.head().client_quotas).limit(Kind::Mutation, principal, client_id)
    }

    /// Updates the `controller_mutation_rate` token buckets after client quotas have changed.
    pub(crate) fn reconfigure_mutation_quotas(&mut self, turn: &Turn<'_>) {
        if let Some(active) = &mut self.active {
            active
                .mutations
                .reconfigure(turn.now.monotonic_us, Table(&active.controller.image().client_quotas));
        }
    }
}

/// Whether this version of the request can be answered with THROTTLING_QUOTA_EXCEEDED.
fn knows_refusal(api_key: ApiKey, version: i16) -> bool {
    matches!(
        (api_key, version),
        (ApiKey::CreateTopics, 6..) | (ApiKey::DeleteTopics, 5..) | (ApiKey::CreatePartitions, 3..)
    )
}
