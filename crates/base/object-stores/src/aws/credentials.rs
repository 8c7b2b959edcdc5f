//! The sources of AWS credentials, in the order and with the variables of AWS's own SDKs.

use std::time::Duration;

use http_client::Proxy;
use http_client::http::HeaderMap;
use jiff::Timestamp;
use url::{Host, Url};

use super::http::{Answer, Headers, Http, parse_url};
use super::login::RENEW_BEFORE;
use super::signature::header_map;
use super::{Context, Keys, Role, profile, sts, variable};
use crate::error::refuse;
use crate::{Error, Result};

const METADATA_TIME: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub enum Source {
    Keys(Keys),
    /// The first of the next five that is set up.
    Chain,
    Environment,
    WebIdentity,
    /// Without a name, the process's profile.
    Profile(Option<String>),
    Container,
    Instance,
    Role(Box<Role>),
}

impl Source {
    /// The source for a provider class of either AWS SDK for Java.
    pub fn of_class(key: &str, class: &str) -> Result<Source> {
        let is_of_sdk =
            class.starts_with("com.amazonaws.auth.") || class.starts_with("software.amazon.awssdk.");
        Ok(match class.rsplit('.').next().filter(|_| is_of_sdk).unwrap_or_default() {
            "DefaultAWSCredentialsProviderChain" | "DefaultCredentialsProvider" => Source::Chain,
            "EnvironmentVariableCredentialsProvider" => Source::Environment,
            "WebIdentityTokenCredentialsProvider" | "WebIdentityTokenFileCredentialsProvider" => {
                Source::WebIdentity
            }
            "ProfileCredentialsProvider" => Source::Profile(None),
            "ContainerCredentialsProvider" => Source::Container,
            "InstanceProfileCredentialsProvider" => Source::Instance,
            "EC2ContainerCredentialsProviderWrapper" if container_url().is_some() => Source::Container,
            "EC2ContainerCredentialsProviderWrapper" => Source::Instance,
            _ => {
                return Err(Error::Refused(format!(
                    "{key} must be a provider of the AWS SDK. Java classes cannot be loaded."
                )));
            }
        })
    }

    pub(super) fn fetch(&self, context: &Context) -> Result<Lease> {
        let Some(lease) = self.find(context)? else {
            refuse!(
                "Barnabas finds no AWS credentials. Set {}, or give the machine a role.",
                context.key_settings
            );
        };
        Ok(lease)
    }

    /// `None` if the source is not set up. A source that is set up and fails does not give way to another identity.
    fn find(&self, context: &Context) -> Result<Option<Lease>> {
        match self {
            Source::Keys(keys) => Ok(Some(Lease { keys: keys.clone(), ends: Timestamp::MAX })),
            Source::Chain => {
                let all = [
                    Source::Environment,
                    Source::WebIdentity,
                    Source::Profile(None),
                    Source::Container,
                    Source::Instance,
                ];
                all.iter().find_map(|source| source.find(context).transpose()).transpose()
            }
            Source::Environment => {
                let keys = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"));
                let Some((id, secret)) = keys else { return Ok(None) };
                Source::Keys(Keys::new(&id, &secret, variable("AWS_SESSION_TOKEN").as_deref())).find(context)
            }
            Source::WebIdentity => {
                match variable("AWS_ROLE_ARN").zip(variable("AWS_WEB_IDENTITY_TOKEN_FILE")) {
                    Some((arn, path)) => sts::assume_with_token(&arn, &read_token(&path)?, context).map(Some),
                    None => Ok(None),
                }
            }
            Source::Profile(name) => {
                let Some(source) = profile::load(name.clone())? else { return Ok(None) };
                // Other programs renew the keys in the file.
                let ends = Timestamp::now() + RENEW_BEFORE * 2;
                source.fetch(context).map(|lease| Some(Lease { ends: lease.ends.min(ends), ..lease }))
            }
            Source::Container => container_url().map(|url| from_container(&url)).transpose(),
            Source::Instance => {
                let is_disabled =
                    variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"));
                (!is_disabled).then(|| from_instance(context)).transpose()
            }
            Source::Role(role) => role.assume(context).map(Some),
        }
    }
}

#[derive(Clone)]
pub struct Lease {
    pub keys: Keys,
    pub ends: Timestamp,
}

impl Lease {
    /// From the fields of an answer, which has the token under one of two names.
    pub fn read(field: impl Fn(&str) -> Option<String>) -> Result<Lease> {
        let lease = || {
            let token = field("Token").or_else(|| field("SessionToken"))?;
            let keys = Keys::new(&field("AccessKeyId")?, &field("SecretAccessKey")?, Some(&token));
            Some(Lease { keys, ends: field("Expiration")?.parse().ok()? })
        };
        lease().ok_or_else(|| {
            Error::Failed("The source of AWS credentials has given an incomplete response.".to_owned())
        })
    }
}

fn read_token(path: &str) -> Result<String> {
    let text = std::fs::read_to_string(path).map(|text| text.trim().to_owned());
    text.map_err(|error| Error::Refused(format!("Cannot read the token in {path}: {error}")))
}

/// A request to a source of credentials. It trusts the system's authorities.
pub fn ask(
    (method, url): (&str, &Url),
    headers: HeaderMap,
    body: &str,
    proxy: Option<Proxy>,
    time: Duration,
) -> Result<Answer> {
    let ssl = (url.scheme() == "https").then(tls::Properties::new);
    let http = Http::new(ssl.as_ref(), "the system's authorities are trusted", proxy)?;
    let answer = http.send(method, url, headers, body.as_bytes(), time);
    let answer =
        answer.map_err(|error| error.reworded(|text| format!("Cannot get AWS credentials: {text}")))?;
    let what = format!("{} refuses to give AWS credentials", url.origin().ascii_serialization());
    if answer.is_success() { Ok(answer) } else { Err(answer.error(&what)) }
}

/// A request to a service of this machine, which no proxy can reach.
fn ask_machine(method: &str, url: &Url, headers: &Headers) -> Result<Answer> {
    ask((method, url), header_map(url, headers)?, "", None, METADATA_TIME)
}

fn from_json(answer: &Answer) -> Result<Lease> {
    let json: serde_json::Value = serde_json::from_str(&answer.body).unwrap_or_default();
    Lease::read(|name| json[name].as_str().map(str::to_owned))
}

fn container_url() -> Option<String> {
    let relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    let relative = relative.map(|path| format!("http://169.254.170.2/{}", path.trim_start_matches('/')));
    relative.or_else(|| variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
}

/// The endpoint of ECS or of EKS Pod Identity.
fn from_container(url: &str) -> Result<Lease> {
    let url = parse_url("AWS_CONTAINER_CREDENTIALS_FULL_URI", url)?;
    let is_near = match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback() || address.is_link_local(),
        Some(Host::Ipv6(address)) => address.is_loopback() || address.is_unique_local(),
        other => other == Some(Host::Domain("localhost")),
    };
    if !is_near && url.scheme() != "https" {
        refuse!("AWS_CONTAINER_CREDENTIALS_FULL_URI must be https, or an address of this machine");
    }
    let token =
        variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").map(|path| read_token(&path)).transpose()?;
    let token = token.or_else(|| variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    let headers = token.map(|token| ("authorization", token)).into_iter().collect();
    from_json(&ask_machine("GET", &url, &headers)?)
}

/// The role of an EC2 instance, by version 2 of the metadata service.
fn from_instance(context: &Context) -> Result<Lease> {
    const ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    let base = variable(ENDPOINT).unwrap_or_else(|| "http://169.254.169.254".to_owned());
    let call = |method, path: &str, header: (&'static str, &str)| {
        let url = parse_url(ENDPOINT, &format!("{}/latest/{path}", base.trim_end_matches('/')))?;
        ask_machine(method, &url, &vec![(header.0, header.1.to_owned())])
    };
    let token =
        call("PUT", "api/token", ("x-aws-ec2-metadata-token-ttl-seconds", "60")).map_err(|error| {
            // The service is slow at times and limits its requests, so a timeout stays retriable.
            let advice = "In a container on EC2, the instance's metadata options need a hop limit of 2.";
            error.reworded(|text| format!("{text} Outside EC2, set {}. {advice}", context.key_settings))
        })?;
    let get = |role: &str| {
        call(
            "GET",
            &format!("meta-data/iam/security-credentials/{role}"),
            ("x-aws-ec2-metadata-token", token.body.trim()),
        )
    };
    from_json(&get(get("")?.body.lines().next().unwrap_or_default())?)
}
