//! Tests workers through their REST API.

mod cluster;
mod example;
mod hidden;
mod interop;
#[cfg(all(
    feature = "jdbc",
    feature = "messaging",
    feature = "mysql",
    feature = "objects",
    feature = "postgres",
    feature = "web"
))]
mod manual;
mod protection;
mod support;
