//! Runs the fetches that wait, and responds to those that are complete.

use protocol::Response;

use crate::handlers::{Broker, fetch};
use crate::partitions::Slot;
use crate::runtime::{Answer, Permissions, Turn};
use crate::subsystems::fetch::{Completed, Fetches, Reader};

impl Broker {
    pub(crate) fn fetch_reader(&mut self) -> (&mut Fetches, Reader<'_>) {
        let Broker { fetches, cluster, partitions, logs, remote, replication, requests, .. } = self;
        let permissions = Permissions { cluster, connections: &requests.connections };
        (fetches, Reader { logs: logs.open_logs(cluster, partitions), remote, replication, permissions })
    }

    /// Calls one of the `poll_` methods of `Fetches` until it completes no more fetches.
    pub(crate) fn run_fetches(
        &mut self,
        turn: &mut Turn,
        poll: impl Fn(&mut Fetches, &mut Turn, &mut Reader) -> Option<Completed>,
    ) {
        loop {
            let (fetches, mut reader) = self.fetch_reader();
            let completed @ Some(_) = poll(fetches, turn, &mut reader) else { return };
            self.deliver_fetch(turn, completed);
        }
    }

    pub(crate) fn deliver_fetch(&mut self, turn: &mut Turn, completed: Option<Completed>) {
        let (call, answer) = match completed {
            None => return,
            Some(Completed::Fetch(id, wait)) => (wait.call, fetch::respond(self, turn, Some(id), wait)),
            Some(Completed::Replica(call, response)) => (call, Response::Fetch(response).into()),
        };
        self.answer(turn, call, answer);
    }

    /// Wakes the fetches and share groups that are waiting on a partition.
    pub(crate) fn wake_watchers(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at(slot) else { return };
        self.shares.on_partition_changed(&partition.id);
        self.fetches.on_partition_changed(turn, self.cluster.shard, &mut self.partitions, slot);
    }

    pub(crate) fn authorize_waiting_fetches(&mut self, turn: &mut Turn) {
        for id in self.fetches.on_acls_changed() {
            let (fetches, reader) = self.fetch_reader();
            let completed = fetches.authorize_again(&reader, id);
            self.deliver_fetch(turn, completed);
        }
        let (fetches, reader) = self.fetch_reader();
        for call in fetches.take_refused_replica_fetches(&reader.permissions) {
            self.answer(turn, call, Answer::Close);
        }
    }
}
