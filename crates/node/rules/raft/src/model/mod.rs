//! Model checking of `Raft`: explores every order of events in a small quorum, within bounds. Messages arrive late or
//! are lost, timeouts expire, nodes restart, records are appended, and voters change. The nodes run this crate's real
//! code, while the network, log, clock and disk are simulated. `cargo xtask sim model` explores more states than the tests
//! do.
//!
//! The checker is `stateright`, and `invariants` has the properties. The tests visit half a million states.
//! The model keeps few messages in flight, and a truncation is durable at once.

mod invariants;
mod log;
mod network;
mod node;
mod settings;
mod tests;
mod world;

use std::sync::Arc;

use bytes::Bytes;
use stateright::{Model, Property};
use types::{NodeId, Offset};

use self::network::{CLIENT, Message};
use self::node::now;
use self::settings::{Bounds, is_in, key, voter};
use self::world::World;
use crate::connections::ConnectionState;
use crate::machine::Input;
use crate::message::{AddVoterRequest, RemoveVoterRequest, Request};
use crate::role::Role;

struct Quorums {
    bounds: Bounds,
    initial: fn(&Bounds) -> World,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Deliver(Arc<Message>),
    /// The network drops a request whose sender is no longer waiting for the response.
    Lose(Arc<Message>),
    /// The node's election, fetch or check-quorum timer expires, depending on its role.
    ElapseRoleTimer(u8),
    /// The node's in-flight request to the given peer times out.
    TimeOutRequest(u8, NodeId),
    BeginEpoch(u8),
    ExpireWaitingFetches(u8),
    /// The node can no longer connect to its leader.
    LoseLeader(u8),
    Flush(u8),
    Append(u8),
    Reboot {
        node: u8,
        keeps_unflushed: bool,
    },
    Snapshot(u8),
    AddVoter {
        leader: u8,
        node: u8,
    },
    RemoveVoter {
        leader: u8,
        node: u8,
    },
}

impl Model for Quorums {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![(self.initial)(&self.bounds)]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        if world.broken != Default::default() {
            return;
        }
        for message in &world.network {
            actions.push(Action::Deliver(message.clone()));
            if message.is_stale() {
                actions.push(Action::Lose(message.clone()));
            }
        }
        for node in 0..self.bounds.nodes {
            self.actions_of(world, node, actions);
            if world.is_leader(node) {
                self.actions_of_leader(world, node, actions);
            }
        }
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut world = world.clone();
        self.act(&mut world, action).then_some(world)
    }

    fn properties(&self) -> Vec<Property<Quorums>> {
        invariants::properties()
    }

    fn within_boundary(&self, world: &World) -> bool {
        world.network.len() <= self.bounds.messages
            && world.stale_requests() <= self.bounds.stale_requests
            && world.nodes.iter().all(|node| node.raft.epoch().0 <= self.bounds.epochs)
    }
}

impl Quorums {
    fn actions_of(&self, world: &World, index: u8, actions: &mut Vec<Action>) {
        let (bounds, spent) = (&self.bounds, &world.spent);
        let node = &world.nodes[usize::from(index)];
        let may_stand = is_in(bounds.electable, index) && !world.is_observer(index);
        let elapses = match &node.raft.role {
            Role::Leader(_) => spent.resignations < bounds.resignations,
            Role::Unattached(_) | Role::Follower(_) => may_stand,
            Role::Prospective(_) | Role::Candidate(_) | Role::Resigned(_) => true,
        };
        if elapses {
            actions.push(Action::ElapseRoleTimer(index));
        }
        if let Role::Follower(role) = &node.raft.role
            && bounds.leader_losses
            && role.has_fetched
        {
            actions.push(Action::LoseLeader(index));
        }
        let is_durable = node.log.durable_end == node.log.end();
        if bounds.slow_flush && !is_durable {
            actions.push(Action::Flush(index));
        }
        if spent.crashes < bounds.crashes {
            actions.push(Action::Reboot { node: index, keeps_unflushed: false });
            if !is_durable {
                actions.push(Action::Reboot { node: index, keeps_unflushed: true });
            }
        }
        if spent.timeouts < bounds.timeouts {
            let connections = node.raft.connections.by_node.iter();
            let waiting = connections.filter(|(_, known)| matches!(known, ConnectionState::InFlight { .. }));
            actions.extend(waiting.map(|(to, _)| Action::TimeOutRequest(index, *to)));
        }
        if spent.snapshots < bounds.snapshots && node.reported_high_watermark > node.log.start {
            actions.push(Action::Snapshot(index));
        }
    }

    fn actions_of_leader(&self, world: &World, index: u8, actions: &mut Vec<Action>) {
        let (bounds, spent) = (&self.bounds, &world.spent);
        let node = &world.nodes[usize::from(index)];
        if spent.appends < bounds.appends {
            actions.push(Action::Append(index));
        }
        if world.needs_begin_epoch(index) {
            actions.push(Action::BeginEpoch(index));
        }
        if bounds.fetch_timeouts && node.has_waiting_fetches() {
            actions.push(Action::ExpireWaitingFetches(index));
        }
        if spent.voter_changes < bounds.voter_changes {
            for other in 0..bounds.nodes {
                actions.push(match node.raft.voters().contains(key(other)) {
                    true => Action::RemoveVoter { leader: index, node: other },
                    false => Action::AddVoter { leader: index, node: other },
                });
            }
        }
    }

    /// Applies `action` to `world`. Returns false if nothing changed.
    fn act(&self, world: &mut World, action: Action) -> bool {
        let bounds = &self.bounds;
        match action {
            Action::Deliver(message) => world.deliver(&message, bounds),
            Action::Lose(message) => {
                world.network.retain(|known| known.fingerprint != message.fingerprint);
            }
            Action::ElapseRoleTimer(index) => {
                let is_leader = world.is_leader(index);
                world.spent.resignations += u8::from(is_leader);
                self.tick(world, index, |node| node.elapse_role_timer());
            }
            Action::TimeOutRequest(index, to) => {
                world.spent.timeouts += 1;
                self.tick(world, index, |node| node.time_out_request(to));
            }
            Action::BeginEpoch(index) => self.tick(world, index, |node| node.begin_epoch_is_due()),
            Action::ExpireWaitingFetches(index) => {
                self.tick(world, index, |node| node.expire_waiting_fetches())
            }
            Action::LoseLeader(index) => self.lose_leader(world, index),
            Action::Flush(index) => {
                world.step(index, None, bounds, world::flush);
            }
            Action::Append(index) => {
                world.spent.appends += 1;
                let batch = Bytes::copy_from_slice(&[world.spent.appends]);
                world.step(index, None, bounds, |node, out| {
                    let epoch = node.raft.epoch();
                    node.raft.append(now(), epoch, &batch, &mut node.log, out).map(|_| ())
                });
            }
            Action::Reboot { node, keeps_unflushed } => {
                world.spent.crashes += 1;
                world.reboot(node, keeps_unflushed, bounds);
            }
            Action::Snapshot(index) => {
                world.spent.snapshots += 1;
                world.step(index, None, bounds, |node, _| {
                    let voters = node.raft.quorum.voters_at(Offset(node.reported_high_watermark - 1));
                    node.log.take_snapshot(node.reported_high_watermark, settings::voter_mask(voters));
                    Ok(())
                });
            }
            Action::AddVoter { leader, node } => {
                let endpoints = voter(node).endpoints;
                let request = AddVoterRequest { voter: key(node), endpoints, ack_when_committed: true };
                return self.change_voters(world, leader, Request::AddVoter(request));
            }
            Action::RemoveVoter { leader, node } => {
                let request = RemoveVoterRequest { voter: key(node) };
                return self.change_voters(world, leader, Request::RemoveVoter(request));
            }
        }
        true
    }

    fn tick(&self, world: &mut World, index: u8, due: impl FnOnce(&mut node::Node)) {
        world.step(index, None, &self.bounds, |node, out| {
            due(node);
            node.raft.step(now(), Input::Tick, &mut node.log, out)
        });
    }

    fn lose_leader(&self, world: &mut World, index: u8) {
        world.step(index, None, &self.bounds, |node, out| {
            let Some(leader) = node.raft.role.remote_leader() else { return Ok(()) };
            node.raft.step(now(), Input::Gone(leader), &mut node.log, out)
        });
    }

    fn change_voters(&self, world: &mut World, leader: u8, request: Request) -> bool {
        let before = world.nodes[usize::from(leader)].fingerprint;
        world.spent.voter_changes += 1;
        world.step(leader, None, &self.bounds, |node, out| {
            let input = Input::Request { token: CLIENT, listener: "C".into(), request };
            node.raft.step(now(), input, &mut node.log, out)
        });
        world.nodes[usize::from(leader)].fingerprint != before
    }
}
