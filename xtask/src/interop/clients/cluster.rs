//! The cluster for the clients: one broker, or three combined nodes on which every topic has three replicas.

use std::path::Path;

use anyhow::Result;

use crate::support::quorum_nodes::{Nodes, THREE, several};
use crate::support::subject::{Kind, Settings, Subject};

const COMMON: &[(&str, &str)] = &[
    ("num.partitions", "3"),
    ("message.max.bytes", "2097152"),
    ("log.cleaner.backoff.ms", "500"),
    ("log.retention.ms", "-1"),
    ("group.initial.rebalance.delay.ms", "500"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.heartbeat.interval.ms", "500"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
];

pub enum Cluster {
    One(Subject),
    Several(Nodes),
}

impl Cluster {
    pub fn start(
        kind: Kind,
        folder: &Path,
        nodes: usize,
        shards: usize,
        port: Option<u16>,
    ) -> Result<Cluster> {
        let shards = shards.to_string();
        let mut properties = COMMON.to_vec();
        if kind == Kind::Barnabas {
            properties.push(("barnabas.shards", &shards));
        }
        if nodes > 1 {
            properties.extend(THREE);
            return Ok(Cluster::Several(several(kind, folder, nodes, &properties)?));
        }
        let mut settings = Settings::new(kind, folder.to_owned())?;
        for (key, value) in properties {
            settings = settings.property(key, value);
        }
        settings.port = port.unwrap_or(settings.port);
        Ok(Cluster::One(settings.start()?))
    }

    pub fn bootstrap(&self) -> String {
        match self {
            Cluster::One(subject) => subject.settings.bootstrap(),
            Cluster::Several(nodes) => nodes.bootstrap(None),
        }
    }

    pub fn stop(self) -> Result<()> {
        match self {
            Cluster::One(subject) => subject.stop(),
            Cluster::Several(_) => Ok(()),
        }
    }
}
