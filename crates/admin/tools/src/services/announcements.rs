//! Asks the brokers where their services listen, which needs no permission.

use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use client::Cluster;
use cluster_view::ask_brokers;
use cluster_view::brokers::fenced_brokers;
use http_client::http::Uri;
use protocol::extensions::status::{self, SERVICE_ADDRESSES};
use serde::{Deserialize, Serialize};

use super::Service;

const TIMEOUT: Duration = Duration::from_secs(5);

/// An address of a node's service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub service: Service,
    /// The host `0.0.0.0` stands for the broker's. `None` for a service outside the node, whose URL may be a secret.
    pub url: Option<String>,
    pub needs_login: bool,
}

/// What the brokers say about one service.
#[derive(Default)]
pub struct Survey {
    pub cluster_id: Option<String>,
    /// The URLs for this machine, each with whether it needs a login.
    pub endpoints: Vec<(String, bool)>,
    /// Why an announced service has no endpoint.
    pub obstacle: Option<String>,
    /// Why the cluster may have a service that was not announced.
    pub doubt: Option<String>,
}

impl Survey {
    pub async fn of(cluster: &Cluster, service: Service) -> Result<Survey, String> {
        // Unlike a request, this fails at once if no broker is running.
        let connect = async { Ok((cluster.any().await?, cluster.refresh(Some(&[])).await?)) };
        let outcome: Result<_, client::Error> =
            tokio::time::timeout(2 * TIMEOUT, connect).await.map_err(|_| "none responds")?;
        let (connection, metadata) = outcome.map_err(|error| error.to_string())?;
        let mut survey =
            Survey { cluster_id: metadata.cluster_id.as_deref().map(str::to_owned), ..Survey::default() };
        let request = |id: i32| (id, status::request(&id.to_string(), &[SERVICE_ADDRESSES]));
        let requests = metadata.brokers.iter().map(|broker| request(broker.node_id)).collect();
        let responses = ask_brokers(cluster, requests, TIMEOUT).await;
        for broker in &metadata.brokers {
            let id = broker.node_id;
            match responses.get(&id) {
                None => survey.doubt = Some(format!("broker {id} does not respond")),
                Some(response) if response.results.iter().any(|result| result.error_code != 0) => {
                    survey.doubt = Some(format!(
                        "broker {id} tells that only to users with DescribeConfigs on the cluster"
                    ));
                }
                Some(response) => {
                    let lines = status::values(response, SERVICE_ADDRESSES).flat_map(str::lines);
                    // A later release may announce further services.
                    let all = lines.filter_map(|line| serde_json::from_str::<Announcement>(line).ok());
                    for Announcement { url, needs_login, .. } in all.filter(|found| found.service == service)
                    {
                        match locate(url.as_deref(), &broker.host) {
                            Ok(url) if survey.endpoints.iter().any(|(known, _)| *known == url) => {}
                            Ok(url) => survey.endpoints.push((url, needs_login)),
                            Err(obstacle) => survey.obstacle = Some(obstacle),
                        }
                    }
                }
            }
        }
        // A node that is down may be the only one with the service.
        if survey.endpoints.is_empty()
            && let Some(id) = fenced_brokers(&connection).await.unwrap_or_default().first()
        {
            survey.doubt = Some(format!("broker {id} is down"));
        }
        Ok(survey)
    }
}

/// The URL for a client that reaches the service's node at `broker_host`.
fn locate(url: Option<&str>, broker_host: &str) -> Result<String, String> {
    let url = url.ok_or("it runs outside the nodes, which keep its URL secret")?;
    if is_loopback(url) && !is_this_machine(broker_host) {
        return Err(format!("it listens at {url} on {broker_host}, where other machines cannot reach it"));
    }
    let host = if broker_host.contains(':') { format!("[{broker_host}]") } else { broker_host.to_owned() };
    let wildcard = ["//0.0.0.0:", "//[::]:"].into_iter().find(|wildcard| url.contains(wildcard));
    Ok(wildcard.map_or_else(|| url.to_owned(), |wildcard| url.replace(wildcard, &format!("//{host}:"))))
}

/// Takes a URL or `host:port`.
pub fn is_loopback(address: &str) -> bool {
    let Ok(uri) = address.trim().parse::<Uri>() else { return false };
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Only the machine's own addresses can be bound.
fn is_this_machine(host: &str) -> bool {
    UdpSocket::bind((host, 0)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_seen_from_the_client() {
        for (announced, broker, expected) in [
            (Some("https://0.0.0.0:1"), "kafka-1", Some("https://kafka-1:1")),
            (Some("http://[::]:1"), "2001:db8::1", Some("http://[2001:db8::1]:1")),
            (Some("http://registry:1"), "kafka-1", Some("http://registry:1")),
            (Some("http://127.0.0.1:1"), "127.0.0.1", Some("http://127.0.0.1:1")),
            (Some("http://127.0.0.1:1"), "2001:db8::1", None),
            (Some("http://[::1]:1"), "2001:db8::1", None),
            (None, "127.0.0.1", None),
        ] {
            assert_eq!(locate(announced, broker).ok().as_deref(), expected, "{announced:?} {broker}");
        }
    }
}
