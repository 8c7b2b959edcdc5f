//! Tests workers through their REST API.

mod cluster;
mod example;
mod protection;
mod referee;
mod support;
