//! Handles hanging transactions, which are open transactions that no coordinator will ever end. A `read_committed`
//! consumer cannot advance past the first offset of such a transaction. Logs may contain hanging transactions because
//! earlier releases accepted transactional batches without verifying them.
//!
//! Coordinators store their transactions in `__transaction_state`. If that topic does not exist, there is no
//! coordinator, so the partition leader aborts the transaction itself by writing the marker that a coordinator would
//! have written. If the topic does exist, a coordinator may still abort or even commit the transaction, so the leader
//! only logs it. See decision 0010.

use std::collections::BTreeSet;

use actor::event::Level;
use types::{LeaderEpoch, Offset, ProducerId, TopicIdPartition};

use super::Transactions;
use crate::cluster::{Cluster, InternalTopic};
use crate::partitions::{Partition, Partitions};
use crate::runtime::Turn;

/// An open transaction and the leader epoch in which it was found.
pub(crate) type OpenTransaction = (TopicIdPartition, LeaderEpoch, ProducerId, Offset);

#[derive(Default)]
pub(crate) struct HangingTransactions {
    /// The transactions that were open at the previous check for hanging transactions.
    open: BTreeSet<OpenTransaction>,
    logged: BTreeSet<OpenTransaction>,
}

impl Transactions {
    /// The number of partitions with an open transaction that was logged as hanging.
    pub fn hanging_partition_count(&self) -> usize {
        self.hanging.logged.intersection(&self.hanging.open).map(|(id, ..)| id).collect::<BTreeSet<_>>().len()
    }

    /// Handles each transaction that two checks have found open in the same leader epoch. Waiting for the second
    /// check ensures that this node has the metadata of every topic created before the transaction began, so it knows
    /// whether `__transaction_state` exists.
    /// Returns the transactions that the caller must abort, and logs the others.
    pub fn check_hanging(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
    ) -> Vec<OpenTransaction> {
        if cluster.is_stopping {
            return Vec::new();
        }
        let led = partitions.iter().filter(|partition| !partition.offline && partition.replica.is_leader());
        let now: BTreeSet<OpenTransaction> = led.flat_map(open_transactions).collect();
        let previous = std::mem::replace(&mut self.hanging.open, now);
        self.hanging.logged.retain(|transaction| previous.contains(transaction));
        let still_open: Vec<OpenTransaction> = previous.intersection(&self.hanging.open).copied().collect();
        let has_coordinators = cluster.topic_by_name(InternalTopic::TransactionState.name()).is_some();
        if !has_coordinators {
            return still_open;
        }
        for transaction in still_open {
            self.warn_of_hanging_transaction(turn, cluster, partitions, transaction);
        }
        Vec::new()
    }

    /// Warns about an open transaction whose producer has written nothing for longer than `transaction.max.timeout.ms`.
    /// Each transaction is logged only once.
    fn warn_of_hanging_transaction(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        transaction: OpenTransaction,
    ) {
        let (id, _, producer_id, first) = transaction;
        let Some(partition) = partitions.get(&id) else { return };
        let Some(entry) = partition.log.stored.producers().get(producer_id) else { return };
        let idle_ms = turn.now.wall_ms.saturating_sub(entry.last_timestamp);
        if idle_ms <= i64::from(cluster.node.settings.transaction_max_timeout_ms)
            || !self.hanging.logged.insert(transaction)
        {
            return;
        }
        let (topic, partition) = (&partition.topic, id.partition);
        let text = format!(
            "{topic}-{partition}: consumers of committed records cannot read past offset {first}, where \
             producer {producer_id} left a transaction open. If no coordinator ends it, abort it with: \
             kafka-transactions.sh --bootstrap-server HOST:PORT abort --topic {topic} --partition {partition} \
             --start-offset {first}"
        );
        turn.log(Level::Warning, text);
    }
}

fn open_transactions(partition: &Partition) -> impl Iterator<Item = OpenTransaction> {
    let (id, epoch) = (partition.id, partition.replica.leader_epoch);
    partition.log.stored.open_transactions().map(move |(producer, first)| (id, epoch, producer, first))
}
