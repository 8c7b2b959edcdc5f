//! Tests workers through their REST API.

mod cluster;
mod example;
mod interop;
mod protection;
mod support;
