//! The threads that run and watch the actors, and the ways in which HTTP clients and services reach them.

pub mod http;
pub mod reactor;
pub mod scheduler;
pub(crate) mod scrape_for_shard;
pub mod services;
pub mod watcher;
