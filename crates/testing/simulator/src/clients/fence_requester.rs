//! Sends one heartbeat that asks to be fenced, in the name of a healthy broker, in a quarter of the clusters. The
//! controller must fence that broker. For all other checks this is a fault of the broker, whose own next heartbeat ends it.

use platform::Random;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::{ErrorCode, Response};

use super::controller_link::ControllerLink;
use super::{CONTROLLERS, Program};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{Client, MachineIndex, SECOND, World, WorldEvent};

const NAME: &str = "the fence requester";
const PAUSE_US: u64 = 200_000;

#[derive(Default)]
struct FenceRequester {
    link: ControllerLink<MachineIndex>,
    /// The machine that the request in flight may fence.
    target: Option<MachineIndex>,
    is_done: bool,
}

pub fn add_client(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0xfe2c_e000_0000_0000);
    if world.model.is_cluster && random.one_in(4) {
        let wake = WorldEvent::Wake { client: world.clients.len(), token: 0 };
        world.schedule(3 * SECOND + random.below(4 * SECOND), wake);
        world.clients.push(Client {
            program: Box::<FenceRequester>::default(),
            link: None,
            random,
            token: 0,
        });
    }
}

impl FenceRequester {
    fn ask(&mut self, api: &mut ClientContext<'_>) -> Option<()> {
        let machine = api.random.below(api.model.nodes as u64) as usize;
        let (_, image) = api.model.newest_image.clone()?;
        let broker = image.cluster.broker(machine as i32 + 1)?;
        if !broker.is_active() || !api.model.fault_periods.is_healthy(machine, api.now) {
            return None;
        }
        let request = BrokerHeartbeatRequest {
            broker_id: broker.id,
            broker_epoch: broker.epoch,
            want_fence: true,
            ..Default::default()
        };
        self.link.send(api, 0, request.into(), machine);
        self.target = Some(machine);
        Some(())
    }
}

impl Program for FenceRequester {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.target.is_none() {
            if self.is_done || api.model.faults_ended {
                return;
            }
            self.ask(api);
        }
        // The request can take effect for as long as it has no answer.
        if let Some(machine) = self.target {
            api.model.fault_periods.add(machine, api.now + SECOND);
            api.model.skip_response_times_until(api.now + SECOND);
        }
        api.wake_in(PAUSE_US);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.target = None;
        let answered = self.link.on_reply(api, &reply, NAME);
        let Response::BrokerHeartbeat(response) = &reply.response else { return };
        self.is_done = response.error_code == 0;
        let Some((asked, ErrorCode::None)) = answered else { return };
        api.coverage.count("transition", "broker fenced on request");
        // A broker that has begun to shut down meanwhile stays unfenced until its partitions have other leaders.
        let (_, image) = api.model.newest_image.as_ref().expect("the request was made from an image");
        let machine = asked.subject;
        let is_active = image.cluster.broker(machine as i32 + 1).is_some_and(|broker| broker.is_active());
        // No node may have an image with that shutdown yet, if the controller was stalled.
        if !response.is_fenced && is_active && !api.model.survival.is_down(machine) {
            api.model.violation(format!("the broker of machine {machine} asks to be fenced, and is not"));
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        // A stalled controller may still read the request, so the broker counts as faulty until the stall ends.
        if let Some(machine) = self.target.take() {
            api.model.fault_periods.add_like(machine, api.model.controller);
        }
        self.link.on_closed(api);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn listener(&self) -> u16 {
        CONTROLLERS
    }

    fn name(&self) -> &'static str {
        "fence requester"
    }
}
