//! An operator who starts and cancels the balancer's jobs during the faults, and crashes the controller when a move has
//! just ended. It also removes the added broker, which `broker_operator` then stops. After the faults it undoes the
//! drains of the first brokers, and cancels only the jobs that cannot end. `invariants/balancing` checks the rest.

use balancer::Reason;
use balancer::state::{Change, Intent, Key, Trigger, alter_request};
use metadata::image::{ConfigResource, MetadataImage};
use platform::Random;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::{ApiKey, ErrorCode, Response};

use super::Program;
use super::cluster_drills::requests::set_config;
use super::exchange::Exchange;
use crate::balancing::Setup;
use crate::commands::{ClientContext, Reply};
use crate::invariants::added_broker::Stage;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "the balancer's operator";
/// Shorter than the time between the end of a move and the round that deletes its mark.
const WATCH_US: u64 = 40_000;
const CRASHES_MAX: u32 = 2;
const RATE: &str = "barnabas.balancer.bytes.per.second";
const MODE: &str = "barnabas.balancer.mode";

struct BalancerOperator {
    setup: Setup,
    /// The pending request has a job's change, or else a setting.
    exchange: Exchange<Option<Change>>,
    next_request_at: u64,
    crashes: u32,
}

pub fn add_client(world: &mut World, seed: u64, setup: Option<Setup>) {
    let Some(setup) = setup else { return };
    world.model.balancing.is_used = true;
    world.schedule(SECOND, WorldEvent::RestartUnregisteredBrokers);
    world.schedule(2 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
    let program =
        Box::new(BalancerOperator { setup, exchange: Exchange::default(), next_request_at: 0, crashes: 0 });
    let random = Random::new(seed ^ 0xba1a_09e2_0000_0000);
    world.clients.push(Client { program, link: None, random, token: 0 });
}

/// Makes the added broker's intent follow its stage.
fn follow_added_broker(model: &mut Model, image: &MetadataImage) -> Option<Change> {
    let added = model.added_broker.as_mut()?;
    let id = added.machine as i32 + 1;
    image.cluster.broker(id)?;
    let is_leaving = image.balancer_state().intent(id).is_some_and(Intent::is_leaving);
    match added.stage {
        Stage::Running if is_leaving => Some(Change::delete(Key::Broker(id))),
        Stage::Draining | Stage::Stopping | Stage::Stopped if !is_leaving => {
            added.unregister_requested = true;
            Some(Change::intent(id, Intent::Draining))
        }
        _ => None,
    }
}

/// Lowers the replication factor of a topic that has a replica on every broker, because that prevents a drain.
fn allow_drain(model: &Model, image: &MetadataImage) -> Option<Change> {
    model.added_broker.as_ref().filter(|added| added.stage == Stage::Draining)?;
    // The controller refuses the factor while one of the first brokers drains, and asking again would starve its cancellation.
    if image.balancer_state().intents().any(|(id, intent)| id <= model.nodes as i32 && intent.is_leaving()) {
        return None;
    }
    let mut partitions = image.topics.partitions();
    let (topic, ..) = partitions.find(|(topic, _, partition)| {
        partition.target_replicas().len() > model.nodes
            && !image.balancer_state().has(Key::ReplicationFactor(topic.id))
    })?;
    Some(Change::replication_factor(topic.id, 3))
}

fn draw_job(api: &mut ClientContext<'_>, image: &MetadataImage) -> Option<Change> {
    let state = image.balancer_state();
    let broker = 1 + api.random.below(api.model.nodes as u64) as i32;
    let mut intents = state.intents().filter(|(id, _)| *id <= api.model.nodes as i32);
    let undo = intents.next().map(|(id, _)| Change::delete(Key::Broker(id)));
    let intend = |intent: Intent| Some(Change::intent(broker, intent));
    match api.random.below(16) {
        0..3 => Some(Change::balance(Trigger::Requested)),
        3 => Some(Change::delete(Key::Balance)),
        4..7 => {
            let (_, id) = api.choose_partition()?;
            Some(Change::replication_factor(id.topic_id, 1 + api.random.below(3) as usize))
        }
        7..9 => {
            state.replication_factors().next().map(|(topic, _)| Change::delete(Key::ReplicationFactor(topic)))
        }
        9..15 if undo.is_some() => undo,
        9 | 10 => intend(Intent::Draining),
        11 => intend(Intent::Maintenance),
        12 => intend(Intent::Restart(None)),
        _ => None,
    }
}

/// Whether the broker leads only partitions that no other replica can lead.
fn has_handed_over(image: &MetadataImage, broker: i32) -> bool {
    image.topics.partitions().all(|(.., one)| one.leader != broker || one.in_sync_replicas == [broker])
}

/// After the faults: the next job to cancel.
fn job_to_cancel(model: &Model, image: &MetadataImage, now: u64) -> Option<Key> {
    let state = image.balancer_state();
    for (id, intent) in state.intents().filter(|(id, _)| *id <= model.nodes as i32) {
        if intent.is_leaving() || has_handed_over(image, id) {
            return Some(Key::Broker(id));
        }
    }
    // A broker that was sick is on probation for longer than a run should take.
    let is_on_probation = state.waiting().is_some_and(|reason| reason.ends_with("only just recovered"));
    let has_damaged_topic = image.topics.iter().any(|topic| model.is_damaged(topic.id));
    if state.has(Key::Balance) && now > model.settled_at && (is_on_probation || has_damaged_topic) {
        return Some(Key::Balance);
    }
    let mut factors = state.replication_factors().map(|(topic, _)| topic);
    factors.find(|topic| model.is_damaged(*topic) || has_stuck_move(model, image)).map(Key::ReplicationFactor)
}

/// No new plan is made while the move of a damaged log runs.
pub fn has_stuck_move(model: &Model, image: &MetadataImage) -> bool {
    image.balancer_state().moves().any(|(id, _)| model.is_damaged(id.topic_id))
}

impl BalancerOperator {
    /// After the faults, lifts the lowest rate and ends continuous balancing, so that the run can end.
    fn change_settings(&self, image: &MetadataImage) -> Option<IncrementalAlterConfigsRequest> {
        let settings = image.properties(&ConfigResource::cluster());
        if self.setup.is_continuous() && !settings.contains_key(MODE) {
            return Some(set_config(ConfigResource::BROKER, "", MODE, "scaling"));
        }
        let is_slow = image.balancer_state().rate().is_some_and(|rate| rate < 100_000);
        (is_slow && !settings.contains_key(RATE))
            .then(|| set_config(ConfigResource::BROKER, "", RATE, "2000000"))
    }

    fn next_request(
        &self,
        api: &mut ClientContext<'_>,
        image: &MetadataImage,
    ) -> Option<(IncrementalAlterConfigsRequest, Option<Change>)> {
        let mut write = follow_added_broker(api.model, image).or_else(|| allow_drain(api.model, image));
        if write.is_none() && api.model.faults_ended {
            write = job_to_cancel(api.model, image, api.now).map(Change::delete);
            if write.is_none() {
                return Some((self.change_settings(image)?, None));
            }
        }
        let change = write.or_else(|| draw_job(api, image))?;
        api.log_line(|| format!("sets the balancer's {change}"));
        // A job that replaces another may end within the same step of the controller.
        if let Key::ReplicationFactor(topic) = change.key()
            && (change.is_deletion() || image.balancer_state().has(change.key()))
        {
            api.model.balancing.cancelled_factors.insert(topic);
        }
        Some((alter_request(std::slice::from_ref(&change)), Some(change)))
    }

    fn crash_controller_after_move(&mut self, api: &mut ClientContext<'_>, image: &MetadataImage) {
        let has_ended = image.balancer_state().moves().any(|(id, own)| {
            let partition = image.topics.partition(id.topic_id, id.partition);
            own.reason != Reason::EvenLeaders
                && partition.is_some_and(|partition| !partition.is_reassigning())
        });
        if has_ended && !api.model.faults_ended && self.crashes < CRASHES_MAX && api.random.one_in(6) {
            self.crashes += 1;
            api.crash_soon(Some(api.model.controller));
        }
    }
}

impl Program for BalancerOperator {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        api.wake_in_about(if api.model.faults_ended { SECOND / 5 } else { WATCH_US });
        let Some((_, image)) = api.model.newest_image.clone() else { return };
        self.crash_controller_after_move(api, &image);
        if self.exchange.is_waiting() || api.now < self.next_request_at {
            return;
        }
        self.next_request_at = api.now + SECOND / 5 + api.random.below(SECOND / 2);
        let Some((request, change)) = self.next_request(api, &image) else { return };
        if self.exchange.begin_connection() {
            api.connect();
        }
        self.exchange.send(api, 1, request, change);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let mut change = self.exchange.answered(api, &reply, NAME).flatten();
        if let Response::IncrementalAlterConfigs(response) = &reply.response {
            for one in &response.responses {
                api.count_error(ApiKey::IncrementalAlterConfigs, one.error_code);
                if one.error_code == ErrorCode::RequestTimedOut.code() {
                    api.model.balancing.delayed_changes.extend(change.take());
                }
            }
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        api.model.balancing.delayed_changes.extend(self.exchange.on_closed().flatten());
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "balancer's operator"
    }
}
