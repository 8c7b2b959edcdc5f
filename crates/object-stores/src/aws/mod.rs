//! What tiered storage, backups and the S3 sink share: the sources of AWS credentials, signatures, and blocking requests.

mod credentials;
mod http;
mod login;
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
