//! Tests workers through their REST API.

mod cluster;
mod protection;
mod referee;
mod support;
