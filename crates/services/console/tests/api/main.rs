//! The console's API, over HTTP and against real nodes.

mod cluster;
mod logins;
mod messages;
mod single_sign_on;
mod watching;
