//! The console's API, over HTTP and against real nodes.

mod cluster;
mod logins;
mod messages;
mod watching;
