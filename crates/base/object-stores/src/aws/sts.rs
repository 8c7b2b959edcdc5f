//! Assumes a role at AWS's Security Token Service.

use std::time::Duration;

use http_client::http::HeaderMap;
use url::Url;

use super::credentials::{Lease, ask};
use super::http::{form, parse_url};
use super::signature::header_map;
use super::{Context, Source, UnsignedRequest, domain, variable};
use crate::Result;

const SESSION_DEFAULT: &str = "barnabas";
const FORM: &str = "application/x-www-form-urlencoded; charset=utf-8";

#[derive(Clone)]
pub struct Role {
    /// The credentials that may assume the role.
    base: Source,
    arn: String,
    session: String,
    external_id: Option<String>,
    pub seconds: i64,
    pub endpoint: Option<Url>,
}

impl Role {
    pub fn new(base: Source, arn: &str, session: Option<&str>, external_id: Option<&str>) -> Role {
        let session = session.filter(|name| !name.is_empty()).unwrap_or(SESSION_DEFAULT).to_owned();
        let external_id = external_id.filter(|id| !id.is_empty()).map(str::to_owned);
        Role { base, arn: arn.to_owned(), session, external_id, seconds: 3600, endpoint: None }
    }

    pub(super) fn assume(&self, context: &Context) -> Result<Lease> {
        let region = &*context.region;
        let seconds = self.seconds.to_string();
        let mut pairs = vec![("DurationSeconds", &*seconds)];
        pairs.extend(self.external_id.as_deref().map(|id| ("ExternalId", id)));
        let body = request("AssumeRole", &self.arn, &self.session, &pairs);
        let url = self.endpoint.clone().map_or_else(|| endpoint(region), Ok)?;
        let scope_region = if url.host_str() == Some("sts.amazonaws.com") { "us-east-1" } else { region };
        let headers = vec![("content-type", FORM.to_owned())];
        let request = UnsignedRequest { method: "POST", url: &url, headers: &headers, body: Some(&body) };
        post(&url, self.base.fetch(context)?.keys.sign("sts", scope_region, &request)?, &body, context)
    }
}

/// The token proves the identity, so the request has no signature.
pub(super) fn assume_with_token(arn: &str, token: &str, context: &Context) -> Result<Lease> {
    let session = variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| SESSION_DEFAULT.to_owned());
    let body = request("AssumeRoleWithWebIdentity", arn, &session, &[("WebIdentityToken", token)]);
    let url = endpoint(&context.region)?;
    post(&url, header_map(&url, &vec![("content-type", FORM.to_owned())])?, &body, context)
}

fn request(action: &str, arn: &str, session: &str, others: &[(&str, &str)]) -> String {
    let common =
        [("Action", action), ("Version", "2011-06-15"), ("RoleArn", arn), ("RoleSessionName", session)];
    form(&[&common, others].concat())
}

fn endpoint(region: &str) -> Result<Url> {
    const NAME: &str = "AWS_ENDPOINT_URL_STS";
    parse_url(NAME, &variable(NAME).unwrap_or_else(|| format!("sts.{region}.{}", domain(region))))
}

fn post(url: &Url, headers: HeaderMap, body: &str, context: &Context) -> Result<Lease> {
    let answer = ask(("POST", url), headers, body, context.proxy.clone(), Duration::from_secs(15))?;
    Lease::read(|name| answer.element(name))
}
