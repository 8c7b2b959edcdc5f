//! Chooses a service's URL: the one that the user names, else one that a broker announces, else the default port of this
//! machine. A port may be mapped or belong to another cluster, so a service that is not named is asked for its cluster id.

use std::time::Duration;

use barnabas_schema_client::{Error, Registry};
use client::{Cluster, Properties};

use super::announcements::{Survey, is_loopback};
use super::{SERVERS, Service, credentials, denials};
use crate::connectors::Worker;
use crate::{ToolExit, connecting};

/// The time for all announced URLs together. Requests to a service that is starting wait until it is ready.
const TIMEOUT: Duration = Duration::from_secs(30);
/// A firewall that hides the service of one node usually hides all.
const ATTEMPTS_MAX: usize = 4;
const CONNECT_TIMEOUT_MS: &str = "2000";

/// Decides when the service at the default port is used without proof that it is the cluster's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Never. The command also works without a registry, so it looks there only if the cluster has a registry's topic.
    Records,
    /// Never.
    Apply,
    /// If the service cannot tell its cluster.
    Change,
    /// Also if the brokers cannot be asked.
    Read,
    /// Always, because the user has named no cluster.
    AnyCluster,
}

pub struct Found {
    /// The properties of the service's client.
    pub properties: Properties,
    warning: Option<String>,
}

impl Found {
    /// Prints the warning, and returns the properties.
    pub fn accept(self) -> Properties {
        if let Some(warning) = self.warning {
            eprintln!("WARN {warning}");
        }
        self.properties
    }
}

/// Why no service was found.
pub enum Missing {
    /// All brokers say that they run none.
    Absent(String),
    /// The cluster may have one.
    Unknown(String),
    /// The cluster has one.
    Unusable(String),
}

impl Missing {
    pub fn describe(&self, service: Service) -> String {
        let title = service.title();
        let (start, reason) = match self {
            Missing::Absent(reason) => (format!("No {title} was found"), reason),
            Missing::Unknown(reason) => {
                (format!("It is not known whether the cluster has a {title}"), reason)
            }
            Missing::Unusable(reason) => (format!("The cluster's {title} cannot be used"), reason),
        };
        if denials::is_about_access(reason) {
            return format!("{start}: {reason}");
        }
        format!("{start}: {}. To name its address, use --{}.", reason.trim_end_matches('.'), service.option())
    }

    pub fn error(&self, service: Service) -> ToolExit {
        ToolExit::Error(self.describe(service))
    }
}

pub struct Search {
    service: Service,
    purpose: Purpose,
    properties: Properties,
    survey: Survey,
    tries_default_port: bool,
    /// Any program may listen at the default port, so it gets the service's login only if this is set.
    pub(super) trusts_default_port: bool,
}

impl Search {
    /// Asks the brokers. Without a `cluster`, it connects to those in `properties`.
    pub async fn start(
        service: Service,
        purpose: Purpose,
        properties: Properties,
        cluster: Option<&Cluster>,
    ) -> Search {
        let mut search = Search {
            service,
            purpose,
            properties,
            survey: Survey::default(),
            tries_default_port: false,
            trusts_default_port: false,
        };
        let may_inherit =
            purpose != Purpose::AnyCluster && credentials::can_inherit(&search.properties, service);
        if (search.named_url().is_none() || may_inherit)
            && let Err(reason) = Box::pin(search.ask_brokers(cluster)).await
        {
            search.survey.doubt = Some(format!("the brokers cannot be asked ({reason})"));
        }
        search
    }

    async fn ask_brokers(&mut self, cluster: Option<&Cluster>) -> Result<(), String> {
        let first_server = match cluster {
            Some(cluster) => cluster.config().bootstrap_servers.first().map(String::as_str),
            None => self.properties.get(SERVERS).and_then(|servers| servers.split(',').next()),
        };
        self.tries_default_port = first_server.is_some_and(is_loopback);
        let connect = || connecting::silent_cluster(&connecting::of_brokers(self.properties.clone()));
        let cluster = cluster.cloned().map_or_else(connect, Ok).map_err(|error| error.to_string())?;
        self.survey = Survey::of(&cluster, self.service).await?;
        if self.tries_default_port && self.purpose == Purpose::Records {
            // A request for this topic by its name would be logged as denied for most users.
            let topics = cluster.refresh(None).await.map(|metadata| metadata.topics).unwrap_or_default();
            self.tries_default_port = topics.iter().any(|topic| topic.name.as_deref() == Some("_schemas"));
        }
        Ok(())
    }

    fn named_url(&self) -> Option<&String> {
        self.properties.get(&self.service.key("url"))
    }

    /// Asks the services. It blocks.
    pub fn finish(&self) -> Result<Found, Missing> {
        let normalized = |url: &str| url.trim().trim_end_matches('/').replace("//localhost:", "//127.0.0.1:");
        let mut endpoints = self.survey.endpoints.clone();
        if let Some(named) = self.named_url() {
            endpoints.retain(|(url, _)| named.split(',').any(|named| normalized(url) == normalized(named)));
        }
        endpoints.sort_by_key(|(url, _)| !url.starts_with("https:"));
        endpoints.truncate(ATTEMPTS_MAX);
        let mut obstacle = None;
        for (url, needs_login) in &endpoints {
            match self.try_announced(url, *needs_login, TIMEOUT / endpoints.len() as u32) {
                Ok(mut properties) => {
                    if self.named_url().is_some() {
                        properties.insert(self.service.key("url"), with_alternatives(url, &endpoints));
                    }
                    return Ok(Found { properties, warning: None });
                }
                Err(reason) => obstacle = obstacle.or(Some(reason)),
            }
        }
        if self.named_url().is_some() {
            return Ok(Found { properties: self.properties.clone(), warning: obstacle });
        }
        let obstacle = obstacle.or_else(|| self.survey.obstacle.clone());
        let default = normalized(self.service.default_url());
        let was_tried =
            endpoints.iter().any(|(url, _)| normalized(url).replace("https:", "http:") == default);
        let mut note = String::new();
        if self.tries_default_port && (!was_tried || self.purpose == Purpose::AnyCluster) {
            match self.try_default_port(!endpoints.is_empty()) {
                Ok(found) => return Ok(found),
                Err(reason) => note = format!(", and {reason}"),
            }
        }
        let flag = self.service.option().trim_end_matches("-url");
        Err(match (obstacle, &self.survey.doubt) {
            (Some(obstacle), _) => Missing::Unusable(obstacle),
            (None, Some(doubt)) => Missing::Unknown(format!("{doubt}{note}")),
            (None, None) => {
                Missing::Absent(format!("no broker announces one{note}. A node runs it with --{flag}"))
            }
        })
    }

    fn try_announced(&self, url: &str, needs_login: bool, timeout: Duration) -> Result<Properties, String> {
        let properties = credentials::inherit(&self.properties, self.service, url, needs_login)?;
        match self.cluster_id_at(&properties, timeout)? {
            Ok(id) if Some(&id) == self.survey.cluster_id.as_ref() => Ok(properties),
            Ok(_) => {
                Err(format!("{url} belongs to another cluster. The node's port may be mapped to another one"))
            }
            // Without the inherited settings, the user's request would fail too, and for a wrong reason.
            Err(reason) if self.named_url().is_some() && denials::is_about_access(&reason) => Ok(properties),
            Err(reason) => Err(reason),
        }
    }

    fn default_port_properties(&self) -> Properties {
        let mut properties = self.properties.clone();
        if !self.trusts_default_port {
            properties.retain(|key, _| !key.contains("basic.auth.") && !key.contains("bearer.auth."));
        }
        properties.insert(self.service.key("url"), self.service.default_url().to_owned());
        properties
    }

    /// This service runs outside the nodes, so it gets nothing of the settings for the brokers.
    fn try_default_port(&self, has_endpoints: bool) -> Result<Found, String> {
        let url = self.service.default_url();
        let properties = self.default_port_properties();
        let found = |warning| Ok(Found { properties: properties.clone(), warning });
        let own_id = self.survey.cluster_id.as_ref();
        let takes_any = self.purpose == Purpose::AnyCluster;
        if takes_any && own_id.is_none() {
            return found(None);
        }
        let may_trust = self.purpose == Purpose::Read || self.purpose == Purpose::Change && own_id.is_some();
        let (doubt, is_used) = match self.cluster_id_at(&properties, TIMEOUT)?.ok().zip(own_id) {
            Some((id, own_id)) if id == *own_id => return found(None),
            None if takes_any => return found(None),
            Some(_) => ("belongs to another cluster", takes_any),
            None => ("may belong to another cluster", may_trust && !has_endpoints),
        };
        if !is_used {
            return Err(format!("{url} {doubt}"));
        }
        let servers = self.properties.get(SERVERS).map_or("", String::as_str);
        found(Some(format!(
            "Using {url}, which {doubt} than {servers}. To choose, use --{}.",
            self.service.option()
        )))
    }

    /// The outer error says why the service does not respond, and the inner one why its response has no id.
    fn cluster_id_at(
        &self,
        properties: &Properties,
        timeout: Duration,
    ) -> Result<Result<String, String>, String> {
        let url = &properties[&self.service.key("url")];
        let (response, pointer) = match self.service {
            Service::Registry => {
                let mut quick = properties.clone();
                for (key, value) in [("max.retries", "0"), ("http.connect.timeout.ms", CONNECT_TIMEOUT_MS)] {
                    quick.entry(key.to_owned()).or_insert_with(|| value.to_owned());
                }
                let registry = Registry::from_properties(&quick).map_err(|error| error.to_string())?;
                let response = match registry.with_time(timeout).call("GET", "/v1/metadata/id", None) {
                    Err(Error::Refused { code: 400, .. }) if url.starts_with("http:") => {
                        return Err(format!("{url} responds with 400, so it may need https"));
                    }
                    Err(refusal @ Error::Refused { .. }) => Err(ToolExit::from(refusal).into_message()),
                    outcome => Ok(outcome.map_err(|error| error.to_string())?),
                };
                (response, "/scope/clusters/kafka-cluster")
            }
            Service::Connect => {
                let worker = Worker::from_properties(properties).map_err(ToolExit::into_message)?;
                (worker.send("GET", "/", None, timeout)?, "/kafka_cluster_id")
            }
        };
        Ok(response.map_err(|reason| format!("at {url}, {reason}")).and_then(|body| {
            let id = body.pointer(pointer).and_then(|id| id.as_str());
            id.map(str::to_owned).ok_or_else(|| format!("{url} does not name its cluster"))
        }))
    }
}

/// A list that begins with `url`. The others have its scheme, so they may get the same settings.
fn with_alternatives(url: &str, endpoints: &[(String, bool)]) -> String {
    let is_alike = |other: &&str| *other != url && other.starts_with("https:") == url.starts_with("https:");
    let others = endpoints.iter().map(|(other, _)| other.as_str()).filter(is_alike);
    Vec::from_iter([url].into_iter().chain(others)).join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_default_port_gets_no_login() {
        let given = b"connect.url=x\nconnect.basic.auth.user.info=a:b\nbearer.auth.token=t";
        let given = client::parse_properties(given).unwrap();
        let search = Search::start(Service::Connect, Purpose::Apply, given, None).await;
        assert_eq!(Vec::from_iter(search.default_port_properties().into_keys()), ["connect.url"]);
    }
}
