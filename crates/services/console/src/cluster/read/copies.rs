//! The topics that are copies of a mirror.

use std::collections::BTreeMap;

use client::{Admin, Cluster, Uuid};
use cluster_view::TIMEOUT;
use mirror::{Destination, Error};
use tokio::time::{Instant, timeout};

use super::balancer::ABSENCE_AGE_MAX;

#[derive(Clone, Default)]
pub struct Copies {
    /// The name of the mirror, by topic id.
    pub mirrors: BTreeMap<Uuid, String>,
    /// When the cluster said that it cannot have mirrors.
    refused_at: Option<Instant>,
}

impl Copies {
    /// Needs DescribeConfigs on the cluster.
    pub async fn read(cluster: &Cluster, earlier: &Copies) -> Copies {
        if earlier.refused_at.is_some_and(|at| at.elapsed() < ABSENCE_AGE_MAX) {
            return earlier.clone();
        }
        let destination = Destination { admin: Admin::new(cluster.clone()) };
        match timeout(TIMEOUT, destination.copies()).await {
            Ok(Ok(mirrors)) => Copies { mirrors, refused_at: None },
            Ok(Err(Error::Refused(_))) => Copies { refused_at: Some(Instant::now()), ..Copies::default() },
            _ => earlier.clone(),
        }
    }
}
