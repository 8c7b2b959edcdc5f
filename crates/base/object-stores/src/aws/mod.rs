//! What tiered storage, backups, the S3 sink and clients of MSK share: AWS credentials, signatures, and blocking requests.

mod credentials;
mod http;
mod login;
mod msk;
mod profile;
mod signature;
mod sts;

pub use credentials::Source;
pub(crate) use http::element;
pub use http::{Answer, Headers, Http, form, parse_url};
pub(crate) use login::Provider;
pub use login::{Context, Login};
#[cfg(test)]
pub(crate) use profile::Profiles;
pub use signature::{Keys, UnsignedRequest};
pub use sts::Role;

/// The domain of Amazon's services in a region.
pub fn domain(region: &str) -> &'static str {
    if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" }
}

/// A variable of the environment, unless it is blank.
pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.trim().is_empty())
}

/// A warning if the environment names another S3 server than the setting `key`, whose value may be empty. AWS's SDKs
/// follow these variables. Doing so here would send existing installations to a store that lacks their data.
pub fn endpoint_warning(key: &str, value: &str) -> Option<String> {
    let names = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
    let (name, ignored) = names.into_iter().find_map(|name| Some((name, variable(name)?)))?;
    let is_same = parse_url(key, value).is_ok_and(|url| parse_url(name, &ignored) == Ok(url));
    (!is_same).then(|| format!("{name} is ignored: requests go to {key}, or to Amazon S3 if that is not set"))
}
