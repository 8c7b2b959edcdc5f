//! The other processes behind a load balancer, and the way of a request to one of them.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use axum::extract::Request;
use axum::http::header::{CONNECTION, COOKIE};
use axum::response::Response;
use client::Admin;
use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use futures_util::future::BoxFuture;
use tokio::time::timeout;

use crate::{Access, ApiError, Gateway, lock};

const LISTENER: &str = "barnabas.console.listener";
/// The `resource_type` of a broker.
const BROKER: i8 = 4;
const KEPT_FOR: Duration = Duration::from_secs(5);
const ANSWER_TIME: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Discovered(Mutex<Option<(Instant, Vec<String>)>>);

impl Gateway {
    /// The URLs of the other consoles. If none is configured, a node reads them from the other brokers' static
    /// configs. So no request can choose one.
    pub async fn peers(&self, access: &Access) -> Vec<String> {
        if !self.options.peers.is_empty() || access.target().metrics.is_none() {
            return self.options.peers.iter().filter(|url| **url != self.options.own_url).cloned().collect();
        }
        let discovered = self.shared::<Discovered>();
        if let Some((_, urls)) = lock(&discovered.0).as_ref().filter(|(at, _)| at.elapsed() < KEPT_FOR) {
            return urls.clone();
        }
        let urls = self.discover(access).await.unwrap_or_default();
        *lock(&discovered.0) = Some((Instant::now(), urls.clone()));
        urls
    }

    async fn discover(&self, access: &Access) -> Option<Vec<String>> {
        let admin = Admin::new(access.target().privileged_cluster()?.ok()?);
        let scheme = self.options.own_url.split_once("://")?.0;
        let mut urls = Vec::new();
        for broker in access.cluster.refresh(Some(&[])).await.ok()?.brokers {
            let Some(address) = console_address(&admin, broker.node_id).await else { continue };
            let Some((host, port)) = address.rsplit_once(':') else { continue };
            let is_local = |host: &str| matches!(host, "localhost" | "127.0.0.1" | "::1" | "[::1]");
            let host = match host {
                "0.0.0.0" | "[::]" if broker.host.contains(':') => format!("[{}]", broker.host),
                "0.0.0.0" | "[::]" => broker.host.to_string(),
                // On this machine, that port could belong to any program.
                host if is_local(host) && !is_local(&broker.host) => continue,
                host => host.to_owned(),
            };
            urls.push(format!("{scheme}://{host}:{port}"));
        }
        urls.retain(|url| *url != self.options.own_url);
        Some(urls)
    }

    /// Sends a request to one of `peers`, with its headers, and returns the answer while it arrives. The cookie of a
    /// session is not sent, because only this process knows it.
    pub fn forward<'a>(
        &'a self,
        url: &'a str,
        mut request: Request,
    ) -> BoxFuture<'a, Result<Response, ApiError>> {
        Box::pin(async move {
            let unreachable =
                |error| ApiError::new(50302, format!("The node at {url} does not respond: {error}"));
            let trust = self.targets.first().map(|target| target.properties.clone()).unwrap_or_default();
            request.headers_mut().remove(COOKIE);
            let address =
                format!("{url}{}", request.uri().path_and_query().map_or("/", |path| path.as_str()));
            let mut response = crate::send(&address, &trust, request).await.map_err(unreachable)?;
            response.headers_mut().remove(CONNECTION);
            Ok(response)
        })
    }
}

async fn console_address(admin: &Admin, broker: i32) -> Option<String> {
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: broker.to_string().as_str().into(),
        configuration_keys: Some(vec![LISTENER.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = timeout(ANSWER_TIME, admin.call_node(broker, &request)).await.ok()?.ok()?;
    Some(response.results.first()?.configs.first()?.value.as_ref()?.to_string())
}
