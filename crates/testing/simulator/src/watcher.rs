//! Stands in for the server's watcher thread: it tells the quorum of stalled shards, and closes the clients' connections
//! when the quorum says so. It runs only while a shard is stalled, and is frozen together with the quorum.

use actor::event::{Event, ShardId, Watch};

use crate::clients::CLIENTS;
use crate::world::{MachineIndex, NodeEvent, World};

#[derive(Default)]
pub struct Watcher {
    watch: Watch,
    is_running: bool,
    /// By shard.
    blocked_ms: Vec<i64>,
}

impl World {
    pub fn set_watch(&mut self, machine: MachineIndex, watch: Watch) {
        if let Some(node) = &mut self.machines[machine].node {
            node.watcher.watch = watch;
        }
        self.start_watcher(machine);
    }

    pub fn start_watcher(&mut self, machine: MachineIndex) {
        let interval_us = self.model.sick_nodes.timeout_us / 5;
        let Some(node) = &mut self.machines[machine].node else { return };
        if node.watcher.watch != Watch::Off && !std::mem::replace(&mut node.watcher.is_running, true) {
            self.schedule_in_node(interval_us, machine, 0, NodeEvent::Watch);
        }
    }

    pub fn run_watcher(&mut self, machine: MachineIndex) {
        let interval_ms = (self.model.sick_nodes.timeout_us / 5000) as i64;
        let Some(node) = &mut self.machines[machine].node else { return };
        node.watcher.is_running = false;
        if node.stalled_until[0].is_some() {
            return self.start_watcher(machine);
        }
        node.watcher.blocked_ms.resize(node.shards.len(), 0);
        let mut events = Vec::new();
        for (shard, blocked_ms) in node.watcher.blocked_ms.iter_mut().enumerate() {
            let now_ms = if node.stalled_until[shard + 1].is_some() { *blocked_ms + interval_ms } else { 0 };
            if std::mem::replace(blocked_ms, now_ms) != now_ms {
                let shard = ShardId(shard as u16);
                events.push(Event::ShardDelay { shard, waited_ms: now_ms, blocked_ms: now_ms });
            }
        }
        let releases = node.watcher.watch == Watch::ReleaseClients;
        if releases || !events.is_empty() {
            self.start_watcher(machine);
        }
        if releases {
            self.coverage.count("transition", "stalled node closes its client connections");
            for connection in self.network.of(machine) {
                if self
                    .network
                    .get(connection)
                    .is_some_and(|link| link.listener == CLIENTS && link.is_open_at_client)
                {
                    self.cut(connection);
                }
            }
        }
        for event in events {
            self.step(machine, 0, event);
        }
    }
}
