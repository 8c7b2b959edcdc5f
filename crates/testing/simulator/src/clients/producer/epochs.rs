//! How a simulated idempotent producer recovers after abandoning a batch: it bumps its epoch or gets a new producer id.
//! The broker must then reject batches from earlier epochs.

use protocol::ErrorCode;
use types::TopicIdPartition;

use super::Producer;
use crate::commands::ClientContext;
use crate::content;

impl Producer {
    /// Sometimes resends a batch that was abandoned in an earlier producer epoch. The node must refuse it.
    pub(super) fn maybe_send_late(&mut self, api: &mut ClientContext<'_>) {
        if self.given_up.is_empty() || !api.random.one_in(4) {
            return;
        }
        let may_arrive = |(id, number): &(TopicIdPartition, u32)| {
            let is_in_flight = self.requests.values().flatten().any(|(_, other)| other == number);
            let has_new_epoch = self.lanes.get(id).is_some_and(|lane| lane.is_known);
            has_new_epoch
                && !is_in_flight
                && api.model.is_live(id.topic_id)
                && api.model.is_led_by(id, api.machine)
        };
        if let Some(at) = self.given_up.iter().position(may_arrive) {
            let (id, number) = self.given_up.swap_remove(at);
            self.late.insert(number);
            self.send_request(api, vec![(id, number)]);
        }
    }

    /// Checks the response to a batch of an earlier producer epoch that was sent after the log had already accepted a
    /// batch of the current epoch.
    pub(super) fn check_late(
        &self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        number: u32,
        code: ErrorCode,
    ) {
        if code == ErrorCode::InvalidProducerEpoch {
            api.coverage.count("transition", "batch of an earlier producer epoch refused");
        }
        let sent = &api.model.sent[number as usize];
        let keeps_all = match api.model.is_cluster {
            true => api.model.is_lossless && self.acks == -1,
            false => api.model.power_losses == self.power_losses && !self.saw_storage_error,
        };
        let accepts = [ErrorCode::None, ErrorCode::DuplicateSequenceNumber].contains(&code);
        if accepts && keeps_all && !sent.settings.deletes_old_records && api.model.is_live(id.topic_id) {
            let text = format!("{id}: batch {number} of an earlier producer epoch is answered with {code}");
            api.model.violation(text);
        }
    }

    /// Recovers from a rejected batch, either by bumping the producer epoch as Kafka's client does, or by getting a new
    /// producer id.
    pub(super) fn continue_after_refusal(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition) {
        match api.random.one_in(2) {
            true => self.raise_epoch(api, id),
            false => self.drop_producer_id(),
        }
    }

    /// Drops the producer id, and all batches that were sent with it.
    pub(super) fn drop_producer_id(&mut self) {
        self.dropped_identity = self.identity.take().or(self.dropped_identity);
        self.lanes.clear();
        self.given_up.clear();
    }

    /// Bumps the producer epoch for one partition, as Kafka's client does after abandoning a batch. Queued batches that
    /// may already be in the log are abandoned, and the rest get the new epoch and new sequence numbers. Each of the
    /// other partitions switches to the new epoch once its queue is empty.
    pub(super) fn raise_epoch(&mut self, api: &mut ClientContext<'_>, id: TopicIdPartition) {
        let (Some((_, epoch)), Some(lane)) = (&mut self.identity, self.lanes.get_mut(&id)) else { return };
        *epoch += 1;
        api.coverage.count("transition", "producer epoch raised");
        let given_up = lane.queue.iter().filter(|queued| queued.sent > 0).map(|queued| (id, queued.number));
        self.given_up.extend(given_up);
        lane.queue.retain(|queued| queued.sent == 0);
        lane.begin_epoch(*epoch);
        for queued in &mut lane.queue {
            let sent = &mut api.model.sent[queued.number as usize];
            sent.bytes = content::renumbered(&sent.bytes, *epoch, lane.next_sequence);
            lane.next_sequence += sent.count as i32;
            (queued.in_flight, queued.retry_at) = (false, None);
        }
    }

    /// Called when the connection has closed with batches in flight. Occasionally abandons one partition's batches
    /// instead of retrying them.
    pub(super) fn maybe_give_up(&mut self, api: &mut ClientContext<'_>) {
        if !self.idempotent || !api.random.one_in(4) {
            return;
        }
        let unsure = self.lanes.iter().filter(|(_, lane)| lane.queue.iter().any(|queued| queued.sent > 0));
        let unsure: Vec<TopicIdPartition> = unsure.map(|(id, _)| *id).collect();
        if !unsure.is_empty() {
            let at = api.random.below(unsure.len() as u64) as usize;
            self.raise_epoch(api, unsure[at]);
        }
    }
}
