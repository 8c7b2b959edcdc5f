//! Requests to a cluster that may be sick. A broker that hangs still accepts connections, so brokers are asked at the same
//! time, and none of them delays another.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{ApiRequest, Broker, Cluster, Error, ErrorCode, NodeId};
use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{TIMEOUT, ask};

/// How long a broker has to itself before the next one is tried as well.
const HEAD_START: Duration = Duration::from_millis(250);

/// The connections on which several brokers are asked.
#[derive(Clone, Copy)]
pub enum Connections {
    /// Those of the client, which spares a caller that asks often the logins.
    Shared,
    /// A new one for each request, so that none waits behind another. The broker has this long to answer.
    Own(Duration),
}

impl Connections {
    /// How long a broker has to answer.
    pub fn timeout(self) -> Duration {
        match self {
            Connections::Shared => TIMEOUT,
            Connections::Own(limit) => limit,
        }
    }

    /// Sends a request to each of the brokers. One that fails or does not answer in time is missing from the result.
    pub async fn ask<R: ApiRequest>(
        self,
        cluster: &Cluster,
        brokers: &[i32],
        request: impl Fn(i32) -> R,
    ) -> BTreeMap<i32, R::Response> {
        self.ask_each(cluster, brokers.iter().map(|id| (*id, request(*id))).collect()).await
    }

    async fn ask_each<R: ApiRequest>(
        self,
        cluster: &Cluster,
        requests: BTreeMap<i32, R>,
    ) -> BTreeMap<i32, R::Response> {
        let known = cluster.metadata().brokers;
        let mut pending = Vec::new();
        for (id, request) in requests {
            let address = known.get(&NodeId(id)).map(Broker::address);
            pending.push(async move {
                let outcome = match self {
                    Connections::Shared => ask(cluster, id, &request).await,
                    Connections::Own(limit) => {
                        let own = cluster.with_own_connections();
                        let address = address?;
                        timeout(limit, async { own.connect(&address).await?.call(&request).await })
                            .await
                            .ok()?
                    }
                };
                Some((id, outcome.ok()?))
            });
        }
        join_all(pending).await.into_iter().flatten().collect()
    }
}

/// Sends each request to the broker with its id, on a connection of its own. A broker that `cluster` does not know, or
/// that fails or does not answer within `limit`, is missing from the result.
pub async fn ask_brokers<R: ApiRequest>(
    cluster: &Cluster,
    requests: BTreeMap<i32, R>,
    limit: Duration,
) -> BTreeMap<i32, R::Response> {
    Connections::Own(limit).ask_each(cluster, requests).await
}

/// A client whose one connection leads to a broker that has just answered.
pub async fn first_to_answer(cluster: &Cluster) -> Result<Cluster, Error> {
    let mut addresses = cluster.config().bootstrap_servers.clone();
    for address in cluster.metadata().brokers.values().map(Broker::address) {
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    let mut addresses = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let mut failure: Option<Error> = None;
    loop {
        if let Some(address) = addresses.next() {
            let single = through(cluster, address);
            attempts.spawn(async move { single.refresh(Some(&[])).await.map(|_| single) });
        }
        match timeout(HEAD_START, attempts.join_next()).await {
            Ok(Some(Ok(Ok(single)))) => return Ok(single),
            // The other brokers would refuse the same credentials, and each attempt counts as a failed login.
            Ok(Some(Ok(Err(error)))) if error.code() == Some(ErrorCode::SaslAuthenticationFailed) => {
                return Err(error);
            }
            // An error that says what to change is worth more than that of a broker that is down.
            Ok(Some(Ok(Err(error)))) if failure.as_ref().is_none_or(Error::is_retriable) => {
                failure = Some(error)
            }
            Ok(None) => {
                return Err(failure.unwrap_or_else(|| Error::Config("no bootstrap server is given".into())));
            }
            Ok(Some(_)) | Err(_) => {}
        }
    }
}

/// A client with connections of its own that begins with this broker.
pub(crate) fn through(cluster: &Cluster, address: String) -> Cluster {
    let mut options = cluster.config().clone();
    options.bootstrap_servers = vec![address];
    Cluster::new(options)
}

/// The error of a caller that has waited too long for `first_to_answer`.
pub fn no_broker_responds(cluster: &Cluster) -> Error {
    Error::TimedOut(format!("no broker responds at {}", cluster.config().bootstrap_servers.join(",")))
}
