//! The subsystems of the quorum. Each is a type with private state. Its methods take what they read or change, and return
//! what others must do; none of them can reach a handler. A subsystem uses another one only if tidy's table allows it.

pub(crate) mod controller_channel;
pub(crate) mod events;
pub(crate) mod health;
pub(crate) mod images;
pub(crate) mod listener;
pub(crate) mod local_broker;
pub(crate) mod replica;
