//! The sources of AWS credentials. Temporary credentials are fetched again before they expire.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use connect_api::{Error, Properties, Result};
use jiff::{SignedDuration, Timestamp};
use rusty_s3::Credentials;
use url::{Host, Url};

use super::http::{Answer, Headers, Http, parse_url};
use super::{Role, profile, sts};

const METADATA_TIME: Duration = Duration::from_secs(2);
const RENEW_BEFORE: SignedDuration = SignedDuration::from_mins(5);
const RENEW_INTERVAL_MIN: SignedDuration = SignedDuration::from_secs(10);

#[derive(Clone)]
pub enum Source {
    Keys(Credentials),
    /// The first of the next five that is set up.
    Chain,
    Environment,
    WebIdentity,
    Profile,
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
            "ProfileCredentialsProvider" => Source::Profile,
            "ContainerCredentialsProvider" => Source::Container,
            "InstanceProfileCredentialsProvider" => Source::Instance,
            "EC2ContainerCredentialsProviderWrapper" if container_url().is_some() => Source::Container,
            "EC2ContainerCredentialsProviderWrapper" => Source::Instance,
            _ => {
                return Err(Error::config(format_args!(
                    "{key} must be a provider of the AWS SDK. Java classes cannot be loaded."
                )));
            }
        })
    }

    /// The keys, if they are set.
    pub fn of_keys(id: &str, secret: &str) -> Result<Option<Source>> {
        if id.is_empty() != secret.is_empty() {
            return Err(Error::config("aws.access.key.id and aws.secret.access.key must be set together"));
        }
        Ok((!id.is_empty()).then(|| Source::Keys(Credentials::new(id, secret))))
    }

    pub(super) fn fetch(&self, region: &str) -> Result<Lease> {
        self.find(region)?.ok_or_else(|| {
            Error::failed("The sink finds no AWS credentials. Set aws.access.key.id and aws.secret.access.key, or give the worker a role.")
        })
    }

    /// `None` if the source is not set up. A source that is set up and fails does not give way to another identity.
    fn find(&self, region: &str) -> Result<Option<Lease>> {
        match self {
            Source::Keys(keys) => Ok(Some(Lease { keys: keys.clone(), ends: Timestamp::MAX })),
            Source::Chain => {
                let all = [
                    Source::Environment,
                    Source::WebIdentity,
                    Source::Profile,
                    Source::Container,
                    Source::Instance,
                ];
                all.iter().find_map(|source| source.find(region).transpose()).transpose()
            }
            Source::Environment => {
                Credentials::from_env().map(Source::Keys).map_or(Ok(None), |keys| keys.find(region))
            }
            Source::WebIdentity => {
                match variable("AWS_ROLE_ARN").zip(variable("AWS_WEB_IDENTITY_TOKEN_FILE")) {
                    Some((arn, path)) => sts::assume_with_token(&arn, &read_token(&path)?, region).map(Some),
                    None => Ok(None),
                }
            }
            Source::Profile => {
                let Some(source) = profile::load()? else { return Ok(None) };
                // Other programs renew the keys in the file.
                let ends = Timestamp::now() + RENEW_BEFORE * 2;
                source.fetch(region).map(|lease| Some(Lease { ends: lease.ends.min(ends), ..lease }))
            }
            Source::Container => container_url().map(|url| from_container(&url)).transpose(),
            Source::Instance => {
                let is_disabled =
                    variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"));
                (!is_disabled).then(from_instance).transpose()
            }
            Source::Role(role) => role.assume(region).map(Some),
        }
    }
}

pub struct Lease {
    pub keys: Credentials,
    pub ends: Timestamp,
}

impl Lease {
    /// From the fields of an answer, which has the token under one of two names.
    pub fn read(field: impl Fn(&str) -> Option<String>) -> Result<Lease> {
        let lease = || {
            let token = field("Token").or_else(|| field("SessionToken"))?;
            let keys = Credentials::new_with_token(field("AccessKeyId")?, field("SecretAccessKey")?, token);
            Some(Lease { keys, ends: field("Expiration")?.parse().ok()? })
        };
        lease().ok_or_else(|| {
            Error::retriable("The source of AWS credentials has given an incomplete response.")
        })
    }
}

/// The credentials of one task.
pub struct Login {
    source: Source,
    region: String,
    /// With the time at which it is renewed.
    lease: Mutex<Option<(Lease, Timestamp)>>,
}

impl Login {
    pub fn new(source: Source, region: &str) -> Login {
        Login { source, region: region.to_owned(), lease: Mutex::new(None) }
    }

    /// If the renewal fails, the old credentials serve until they expire.
    pub fn current(&self) -> Result<Credentials> {
        let (mut held, now) = (self.lock(), Timestamp::now());
        let lease = match held.take() {
            Some((lease, due)) if now < due => return Ok(held.insert((lease, due)).0.keys.clone()),
            old => {
                let valid = old.map(|(lease, _)| lease).filter(|lease| now < lease.ends);
                self.source.fetch(&self.region).or_else(|error| valid.ok_or(error))?
            }
        };
        let due = lease.ends.checked_sub(RENEW_BEFORE).unwrap_or(now).max(now + RENEW_INTERVAL_MIN);
        Ok(held.insert((lease, due)).0.keys.clone())
    }

    pub fn expire(&self) {
        *self.lock() = None;
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Lease, Timestamp)>> {
        self.lease.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.trim().is_empty())
}

fn read_token(path: &str) -> Result<String> {
    let text = std::fs::read_to_string(path).map(|text| text.trim().to_owned());
    text.map_err(|error| Error::failed(format_args!("Cannot read the token in {path}: {error}")))
}

/// A request to a source of credentials. It trusts the system's authorities.
pub fn ask(method: &str, url: &Url, headers: &Headers, body: &str, time: Duration) -> Result<Answer> {
    let http = Http::new((url.scheme() == "https").then(Properties::new).as_ref(), None)?;
    let answer = http.send(method, url, headers, body.as_bytes(), time);
    let answer = answer.map_err(|error| error.context("The sink gets no AWS credentials"))?;
    let what = format!("{} refuses to give AWS credentials", url.origin().ascii_serialization());
    if answer.is_success() { Ok(answer) } else { Err(answer.error(&what)) }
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
        return Err(Error::config(
            "AWS_CONTAINER_CREDENTIALS_FULL_URI must be https, or an address of this machine",
        ));
    }
    let token =
        variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").map(|path| read_token(&path)).transpose()?;
    let token = token.or_else(|| variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    let headers = token.map(|token| ("authorization", token)).into_iter().collect();
    from_json(&ask("GET", &url, &headers, "", METADATA_TIME)?)
}

/// The role of an EC2 instance, by version 2 of the metadata service.
fn from_instance() -> Result<Lease> {
    const ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    let base = variable(ENDPOINT).unwrap_or_else(|| "http://169.254.169.254".to_owned());
    let call = |method, path: &str, header: (&'static str, &str)| {
        let url = parse_url(ENDPOINT, &format!("{}/latest/{path}", base.trim_end_matches('/')))?;
        ask(method, &url, &vec![(header.0, header.1.to_owned())], "", METADATA_TIME)
    };
    let token =
        call("PUT", "api/token", ("x-aws-ec2-metadata-token-ttl-seconds", "60")).map_err(|error| {
            // The service is slow at times and limits its requests, so a timeout stays retriable.
            let advice = "Outside EC2, set aws.access.key.id and aws.secret.access.key. In a container on EC2, the \
                          instance's metadata options need a hop limit of 2.";
            Error::new(error.kind(), format_args!("{error} {advice}"))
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
