//! Assumes a role at AWS's Security Token Service. `rusty-s3` signs only for S3, so this request has its own signature.

use std::time::Duration;

use aws_lc_rs::{digest, hmac};
use connect_api::Result;
use jiff::Timestamp;
use rusty_s3::Credentials;
use url::{Position, Url};

use super::Source;
use super::credentials::{Lease, ask, variable};
use super::http::{Headers, form, parse_url};
use super::settings::domain;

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

    pub(super) fn assume(&self, region: &str) -> Result<Lease> {
        let seconds = self.seconds.to_string();
        let mut pairs = vec![("DurationSeconds", &*seconds)];
        pairs.extend(self.external_id.as_deref().map(|id| ("ExternalId", id)));
        let body = request("AssumeRole", &self.arn, &self.session, &pairs);
        let url = self.endpoint.clone().map_or_else(|| endpoint(region), Ok)?;
        let scope_region = if url.host_str() == Some("sts.amazonaws.com") { "us-east-1" } else { region };
        post(&url, &sign(&self.base.fetch(region)?.keys, scope_region, &url, &body), &body)
    }
}

/// The token proves the identity, so the request has no signature.
pub(super) fn assume_with_token(arn: &str, token: &str, region: &str) -> Result<Lease> {
    let session = variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| SESSION_DEFAULT.to_owned());
    let body = request("AssumeRoleWithWebIdentity", arn, &session, &[("WebIdentityToken", token)]);
    post(&endpoint(region)?, &vec![("content-type", FORM.to_owned())], &body)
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

fn post(url: &Url, headers: &Headers, body: &str) -> Result<Lease> {
    let answer = ask("POST", url, headers, body, Duration::from_secs(15))?;
    Lease::read(|name| answer.element(name))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn sha256(text: &str) -> String {
    hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

/// The headers of a POST with Signature Version 4.
fn sign(keys: &Credentials, region: &str, url: &Url, body: &str) -> Headers {
    let time = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
    let host = url[Position::BeforeHost..Position::AfterPort].to_owned();
    let mut headers = vec![("content-type", FORM.to_owned()), ("host", host), ("x-amz-date", time.clone())];
    headers.extend(keys.token().map(|token| ("x-amz-security-token", token.to_owned())));
    let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
    let lines: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let canonical = format!("POST\n{}\n\n{lines}\n{names}\n{}", url.path(), sha256(body));
    let scope = format!("{}/{region}/sts/aws4_request", &time[..8]);
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256(&canonical));
    let signature =
        scope.split('/').chain([&*text]).fold(format!("AWS4{}", keys.secret()).into_bytes(), |key, part| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec()
        });
    let (id, signature) = (keys.key(), hex(&signature));
    let authorization =
        format!("AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
    headers.push(("authorization", authorization));
    headers
}
