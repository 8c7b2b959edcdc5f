//! Code shared by the two kinds of actor, the shards and the quorum. It covers events and effects, messages between
//! actors, the node's configuration, connections to clients and other nodes, and the requests that brokers and
//! controllers handle identically.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod audit;
pub mod authentication;
pub mod authorizer;
pub mod call;
pub mod client_counts;
pub mod cluster_event;
pub mod config;
pub mod connection;
pub mod dynamic_configs;
pub mod event;
pub mod fetch_part;
pub mod findings;
pub mod integrity;
mod invalid_request;
pub mod isolation;
pub mod legacy_clients;
pub mod loggers;
pub mod message;
pub mod metrics;
pub mod peers;
pub mod requests;
pub mod response_error;
pub mod schemas;
pub mod served_apis;
pub mod share_part;
pub mod turn;
