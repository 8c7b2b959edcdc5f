//! The parts that all coordinators share: the `Coordinator` trait, through which a driver runs them, its inputs and
//! outputs, and the list of writes that are not committed yet.

mod coordinator;
mod events;
mod log;
mod pending_writes;

pub use coordinator::{
    Caller, Context, Coordinator, Effects, NoProducerIds, NoTopics, ProducerIds, Token, Topics,
};
pub use events::{GroupEvent, GroupEventKind, MemberChange, MemberName, MemberTimeout};
pub use log::{ReplayError, ReplayRecord, Write, WriteId, WriteRecord};

pub(crate) use log::append_error;
pub(crate) use pending_writes::{PendingWrite, PendingWrites};
