//! The scripts of the probe: which requests a round sends, and which of them must be refused with which error.
//!
//! No script commits records, so the reader of copies reports every record of the probe that it gets.

use platform::Random;
use protocol::ErrorCode;

use crate::invariants::exactly_once::PARTITIONS;

/// The offset of every commit that is refused or aborted. No OffsetFetch may return it.
pub const FORBIDDEN_OFFSET: i64 = 666;
const COMMITTED_OFFSET: i64 = 1;
const NO_OFFSET: i64 = -1;

/// Whose producer id and epoch a request has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    Current,
    /// Those from before the last InitProducerId or EndTxn.
    Previous,
    /// A producer id that the transactional id has never had.
    Stranger,
}

/// The group member that a TxnOffsetCommit names (KIP-447).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Committer {
    NoMember,
    Member,
    /// The member, with the generation or member epoch from before it got its partitions.
    OldGeneration,
    FutureGeneration,
    UnknownMember,
    /// The static member whose instance id a new member has taken over.
    ReplacedMember,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    ProducerId,
    OngoingAndPattern,
    OtherState,
    LongDuration,
    /// A pattern that matches only the beginning of the id.
    Prefix,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// InitProducerId of a new producer.
    Init,
    InitWithLongTimeout,
    /// InitProducerId with the sender's producer id and epoch (KIP-360).
    Recover,
    AddPartition,
    AddOffsets,
    Produce {
        sequence: i32,
    },
    /// Writes to a partition that the transaction does not have.
    ProduceElsewhere,
    /// Writes a batch that is not transactional.
    ProducePlain {
        sequence: i32,
    },
    CommitOffset(Committer, i64),
    /// Commits an offset of a partition that the topic does not have.
    CommitUnknownPartition,
    End {
        commits: bool,
    },
    /// With the offset that the group must have.
    FetchOffset(i64),
    /// DescribeTransactions, while a transaction with the round's partition is open.
    Describe,
    /// ListTransactions. A `Describe` follows, which shows that the node was still the coordinator.
    List(Filter),
    DescribeProducers {
        is_open: bool,
    },
    /// The marker of `kafka-transactions.sh abort`.
    OperatorMarker,
    /// A marker of a coordinator that has been replaced.
    OldCoordinatorMarker,
    /// Joins a classic group as a new static member.
    Join,
    Sync,
    /// Joins a consumer group as a new static member.
    JoinByHeartbeat,
    /// A static member of a consumer group leaves, and lets its successor have its partitions.
    LeaveForRestart,
}

#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub sender: Sender,
    pub action: Action,
    /// The error of an undisturbed round. If it is an error, the request must not succeed in any round. It is
    /// the error of the coordinator, which some APIs and versions report under an older name.
    pub expected: ErrorCode,
}

pub struct Script {
    pub steps: Vec<Step>,
    /// The partition of the copiers' topic to which the round writes.
    pub partition: i64,
    /// Whether the producer follows the rules of `transaction.version` 2.
    pub raises_epochs: bool,
}

impl Script {
    pub fn draw(random: &mut Random) -> Script {
        let partition = random.below(PARTITIONS as u64) as i64;
        let mut script = Script { steps: Vec::new(), partition, raises_epochs: random.one_in(2) };
        match random.below(6) {
            0 | 1 => script.fenced_producer(random),
            2 => script.ended_transaction(random.one_in(2)),
            3 => script.foreign_markers(),
            4 => script.stale_members(&[Action::Join, Action::Sync], &[], ErrorCode::FencedInstanceId),
            _ => script.stale_members(
                &[Action::JoinByHeartbeat],
                &[Action::LeaveForRestart],
                ErrorCode::UnknownMemberId,
            ),
        }
        script
    }

    fn accepted(&mut self, actions: &[Action]) {
        for action in actions {
            self.expect(Sender::Current, *action, ErrorCode::None);
        }
    }

    fn expect(&mut self, sender: Sender, action: Action, expected: ErrorCode) {
        self.steps.push(Step { sender, action, expected });
    }

    fn produce(&mut self, sequence: i32) {
        if !self.raises_epochs {
            self.accepted(&[Action::AddPartition]);
        }
        self.accepted(&[Action::Produce { sequence }]);
    }

    fn commit_offset(&mut self, committer: Committer, offset: i64) {
        if !self.raises_epochs {
            self.accepted(&[Action::AddOffsets]);
        }
        self.accepted(&[Action::CommitOffset(committer, offset)]);
    }

    /// A new producer takes the id in the middle of a transaction. Every kind of request of the old one is refused.
    fn fenced_producer(&mut self, random: &mut Random) {
        use Filter::{LongDuration, OngoingAndPattern, OtherState, Prefix, ProducerId};
        let filters = [ProducerId, OngoingAndPattern, OtherState, LongDuration, Prefix];
        let filter = filters[random.below(filters.len() as u64) as usize];
        self.accepted(&[Action::Init]);
        self.produce(0);
        self.expect(Sender::Current, Action::ProducePlain { sequence: 1 }, ErrorCode::InvalidTxnState);
        if !self.raises_epochs {
            // The transaction does not have the group's partition yet.
            let early = Action::CommitOffset(Committer::NoMember, FORBIDDEN_OFFSET);
            self.expect(Sender::Current, early, ErrorCode::TransactionAbortable);
        }
        self.commit_offset(Committer::NoMember, FORBIDDEN_OFFSET);
        self.accepted(&[Action::Describe, Action::List(filter), Action::Describe, Action::Init]);
        let successor_writes = random.one_in(2);
        if successor_writes {
            self.produce(0);
        }
        let late = [
            Action::Produce { sequence: 1 },
            Action::ProduceElsewhere,
            Action::CommitOffset(Committer::NoMember, FORBIDDEN_OFFSET),
            Action::AddPartition,
            Action::AddOffsets,
            Action::End { commits: true },
            Action::End { commits: false },
        ];
        for action in late {
            self.expect(Sender::Previous, action, ErrorCode::ProducerFenced);
        }
        if successor_writes {
            self.accepted(&[Action::Describe]);
        }
        // This comes last because, as in Kafka, it aborts the successor's transaction before it is refused.
        self.expect(Sender::Previous, Action::Recover, ErrorCode::ProducerFenced);
        self.accepted(&[Action::FetchOffset(NO_OFFSET)]);
    }

    /// Only the producer ends its transaction. It may repeat the result, but not change it.
    fn ended_transaction(&mut self, commits: bool) {
        self.expect(Sender::Current, Action::InitWithLongTimeout, ErrorCode::InvalidTransactionTimeout);
        self.accepted(&[Action::Init]);
        self.expect(Sender::Current, Action::End { commits: true }, ErrorCode::InvalidTxnState);
        self.commit_offset(Committer::NoMember, if commits { COMMITTED_OFFSET } else { FORBIDDEN_OFFSET });
        self.expect(Sender::Current, Action::CommitUnknownPartition, ErrorCode::UnknownTopicOrPartition);
        self.expect(Sender::Stranger, Action::AddOffsets, ErrorCode::InvalidProducerIdMapping);
        self.expect(Sender::Stranger, Action::End { commits }, ErrorCode::InvalidProducerIdMapping);
        self.accepted(&[Action::End { commits }]);
        self.expect(Sender::Previous, Action::End { commits }, ErrorCode::None);
        self.expect(Sender::Previous, Action::End { commits: !commits }, ErrorCode::InvalidTxnState);
        self.accepted(&[Action::FetchOffset(if commits { COMMITTED_OFFSET } else { NO_OFFSET })]);
    }

    /// A replaced coordinator cannot end a transaction in a partition, but an operator can. The first transaction only
    /// tells the partition the coordinator's epoch.
    fn foreign_markers(&mut self) {
        let open = Action::DescribeProducers { is_open: true };
        self.accepted(&[Action::Init]);
        self.produce(0);
        self.accepted(&[Action::End { commits: false }]);
        self.produce(if self.raises_epochs { 0 } else { 1 });
        self.accepted(&[open]);
        self.expect(Sender::Current, Action::OldCoordinatorMarker, ErrorCode::TransactionCoordinatorFenced);
        self.accepted(&[open, Action::OperatorMarker, Action::DescribeProducers { is_open: false }]);
        self.accepted(&[Action::End { commits: false }]);
    }

    /// A transaction has one valid commit of a member, and then those of stale members. It commits only the first.
    fn stale_members(&mut self, join: &[Action], leave: &[Action], error_of_replaced: ErrorCode) {
        let stale = |committer| Action::CommitOffset(committer, FORBIDDEN_OFFSET);
        self.accepted(join);
        self.accepted(&[Action::Init]);
        self.commit_offset(Committer::Member, COMMITTED_OFFSET);
        self.expect(Sender::Current, stale(Committer::OldGeneration), ErrorCode::IllegalGeneration);
        self.expect(Sender::Current, stale(Committer::FutureGeneration), ErrorCode::IllegalGeneration);
        self.expect(Sender::Current, stale(Committer::UnknownMember), ErrorCode::UnknownMemberId);
        self.accepted(leave);
        self.accepted(join);
        self.expect(Sender::Current, stale(Committer::ReplacedMember), error_of_replaced);
        self.accepted(&[Action::End { commits: true }, Action::FetchOffset(COMMITTED_OFFSET)]);
    }
}
