//! The tables of all configs, one for each subject.

mod broker_cluster;
mod broker_coordinators;
mod broker_log;
mod broker_network;
mod broker_remote;
mod broker_security;
mod client_metrics;
mod extra;
mod group;
pub(super) mod kafka_44;
mod object_stores;
mod queues;
mod schemas;
mod topic;

use super::definition::Definition;

pub(crate) static TOPIC: &[&[Definition]] = &[topic::ROWS, queues::TOPIC, kafka_44::TOPIC, schemas::TOPIC];
pub(crate) static GROUP: &[&[Definition]] = &[group::ROWS, queues::GROUP];
pub(crate) static CLIENT_METRICS: &[&[Definition]] = &[client_metrics::ROWS];
pub(crate) static BROKER: &[&[Definition]] = &[
    broker_network::ROWS,
    broker_log::ROWS,
    broker_cluster::ROWS,
    broker_coordinators::ROWS,
    queues::BROKER,
    kafka_44::BROKER,
    kafka_44::BROKER_LACKING,
    broker_security::ROWS,
    broker_remote::ROWS,
    extra::ROWS,
    object_stores::REMOTE,
    object_stores::BACKUP,
    schemas::BROKER,
];
pub(crate) static DYNAMIC_ONLY: &[Definition] = extra::QUOTAS;
