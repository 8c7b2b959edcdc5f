//! The states of a transactional id, as `__transaction_state` stores them.
//!
//! Empty -> Ongoing (partitions are added) -> PrepareCommit or PrepareAbort (the result is decided) -> CompleteCommit
//! or CompleteAbort (all partitions have their marker) -> Ongoing. A new producer moves a finished id back to Empty.
//! With `transaction.version` 2 a transaction without partitions may be aborted too: Empty, CompleteCommit or
//! CompleteAbort -> PrepareAbort.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub(crate) enum State {
    Empty = 0,
    Ongoing = 1,
    PrepareCommit = 2,
    PrepareAbort = 3,
    CompleteCommit = 4,
    CompleteAbort = 5,
}

impl State {
    const ALL: [State; 6] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
    ];

    /// Decodes the state id stored in a record. Kafka's ids 6 (Dead) and 7 (PrepareEpochFence) are never written to the
    /// log.
    pub fn from_id(id: i8) -> Option<State> {
        State::ALL.into_iter().find(|state| *state as i8 == id)
    }

    /// The name in ListTransactions and DescribeTransactions.
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether this is the name of one of Kafka's transaction states, including the two internal states that clients
    /// never see.
    pub fn is_name(name: &str) -> bool {
        State::ALL.iter().any(|state| state.name() == name) || ["Dead", "PrepareEpochFence"].contains(&name)
    }

    /// Returns the state in which a transaction starts to end: PrepareCommit or PrepareAbort.
    pub fn prepare(commit: bool) -> State {
        if commit { State::PrepareCommit } else { State::PrepareAbort }
    }

    /// Whether the transition is one of those in this file's header.
    pub fn may_become(self, next: State) -> bool {
        match self {
            State::Ongoing => next == State::Ongoing || next.is_prepared(),
            State::PrepareCommit => next == State::CompleteCommit,
            State::PrepareAbort => next == State::CompleteAbort,
            State::Empty | State::CompleteCommit | State::CompleteAbort => {
                matches!(next, State::Empty | State::Ongoing | State::PrepareAbort)
            }
        }
    }

    /// Whether the result of the transaction is decided, and its partitions still wait for their markers.
    pub fn is_prepared(self) -> bool {
        matches!(self, State::PrepareCommit | State::PrepareAbort)
    }

    /// Whether there is neither an open transaction nor one whose markers are still being written.
    pub fn is_idle(self) -> bool {
        self == State::Empty || self.is_complete()
    }

    /// Whether the last transaction is over.
    pub fn is_complete(self) -> bool {
        matches!(self, State::CompleteCommit | State::CompleteAbort)
    }
}
