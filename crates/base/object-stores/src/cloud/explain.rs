//! Turns a failed request into an error with its cause and its remedy. Of a response, only the code and the first line
//! of the message are quoted: the rest can repeat the signed request.

use std::fmt::Display;

use bytes::Bytes;
use http_client::http::Response;
use jiff::{SignedDuration, Timestamp};

use super::Cloud;
use super::transport::{Failure, last_failure};
use crate::Error;
use crate::aws::element;
use crate::location::Provider;

const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_mins(5);
const QUOTED_CHARACTERS_MAX: usize = 200;

impl Cloud {
    /// Must be called before the call's next request.
    pub(super) fn explain(&self, verb: &str, what: impl Display, error: &object_store::Error) -> Error {
        use object_store::Error::{AlreadyExists, NotFound, Precondition};
        let mut cause: &dyn std::error::Error = error;
        while let Some(source) = cause.source() {
            cause = source;
        }
        // The sources of AWS credentials explain their own errors.
        if let Some(own) = cause.downcast_ref::<Error>() {
            return own.clone();
        }
        let start = format!("cannot {verb} {what} in {}", self.location);
        let failure = last_failure();
        let response = failure.as_ref().and_then(|failure| failure.response.as_ref().ok());
        let status = response.map(|response| response.status().as_u16());
        let code = response.map(code).unwrap_or_default();
        // A 404 from anything but a store says nothing about the object.
        let is_missing = matches!(&*code, "NoSuchKey" | "BlobNotFound" | "CannotVerifyCopySource")
            || (code.is_empty()
                && matches!(self.bucket.provider, Provider::Google { .. })
                && verb != "write");
        match (error, &failure) {
            (NotFound { .. }, None) => Error::NotFound,
            (NotFound { .. } | Precondition { .. }, _) if status == Some(404) && is_missing => {
                Error::NotFound
            }
            (AlreadyExists { .. } | Precondition { .. }, _)
                if matches!(status, Some(304 | 412))
                    || matches!(
                        &*code,
                        "BlobAlreadyExists" | "FileAlreadyExists" | "ConditionalRequestConflict"
                    ) =>
            {
                Error::Conflict
            }
            (_, Some(failure)) => match self.describe(failure) {
                (text, true) => Error::Refused(format!("{start}: {text}")),
                (text, false) => Error::Failed(format!("{start}: {text}")),
            },
            // The status was 200, but the body is an error or makes no sense.
            (_, None) => {
                let text = cause.to_string();
                match element(&text, "Code") {
                    Some(code) => {
                        Error::Failed(format!("{start}: the store responds with {}", quote(&code, &text)))
                    }
                    None => Error::Failed(format!("{start}: {}", printable(&text))),
                }
            }
        }
    }

    pub fn explain_timeout(&self) -> String {
        match last_failure() {
            Some(failure) => format!("The last failure: {}", self.describe(&failure).0),
            None => format!("Check the store's health, the network and {}.", self.location.name("endpoint")),
        }
    }

    /// The cause with its remedy, and whether only the operator can help.
    fn describe(&self, failure: &Failure) -> (String, bool) {
        let server = &failure.server;
        let name = |key| self.location.name(key);
        match &failure.response {
            Ok(response) => {
                let said = quote(&code(response), &String::from_utf8_lossy(response.body()));
                let said = format!("{} {said}", response.status().as_u16());
                let (remedy, is_refusal) = self.remedy(response);
                (format!("{server} responds with {}. {remedy}", said.trim_end()), is_refusal)
            }
            Err(reason) if reason.contains("certificate") => {
                let remedy = format!(
                    "Check {}, and set {} for a private authority.",
                    name("endpoint"),
                    name("ca.file")
                );
                (format!("TLS with {server} fails: {reason}. {remedy}"), true)
            }
            // This is how rustls reports a response in plain HTTP.
            Err(reason) if reason.contains("InvalidContentType") => (
                format!(
                    "{server} does not speak TLS. If that is intended, begin {} with http://.",
                    name("endpoint")
                ),
                true,
            ),
            Err(reason) if server.starts_with("169.254.") || server.starts_with("metadata.") => (
                format!(
                    "no credentials are set, and the machine's metadata service fails: {reason}. {}",
                    self.check_login()
                ),
                false,
            ),
            Err(reason) => (
                format!(
                    "no response from {server}: {reason}. Check that the store runs, the network and {}.",
                    name("endpoint")
                ),
                false,
            ),
        }
    }

    fn remedy(&self, response: &Response<Bytes>) -> (String, bool) {
        let name = |key| self.location.name(key);
        let status = response.status().as_u16();
        let code = code(response);
        let body = String::from_utf8_lossy(response.body());
        let region =
            header(response, "x-amz-bucket-region").map(Into::into).or_else(|| element(&body, "Region"));
        let is_skewed = header(response, "date")
            .and_then(|date| jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(date).ok())
            .is_some_and(|date| Timestamp::now().duration_since(date).abs() > CLOCK_SKEW_MAX);
        let refusal = match (&*code, status) {
            ("SlowDown" | "ServerBusy", _) | (_, 429) => {
                return ("The store limits the rate of requests.".to_owned(), false);
            }
            ("NotImplemented", _) | (_, 501) => format!(
                "The store lacks a feature. If that is the checksum, set {}=none. Otherwise check {} and {}.",
                name("checksum"),
                name("conditional.writes"),
                name("sse.algorithm")
            ),
            ("SecondLevelDomainForbidden" | "PathStyleDomainForbidden", _) => {
                format!("Set {}=false.", name("path.style.access"))
            }
            (code, _) if code.starts_with("KMS.") && status < 500 && !code.contains("Throttling") => {
                format!("Check {} and the key's state.", name("sse.kms.key.id"))
            }
            ("RequestTimeout" | "ExpiredToken" | "NoSuchUpload" | "BadDigest" | "InvalidRange", _)
            | (_, 408 | 409 | 416 | 500..) => {
                return ("If this lasts, check the store's health.".to_owned(), false);
            }
            ("NoSuchBucket" | "ContainerNotFound", _) => {
                format!("Create the bucket, or correct {}.", name("url"))
            }
            (_, 400..=403) if is_skewed || code == "RequestTimeTooSkewed" => {
                "The clocks of this machine and the store differ. Synchronize them.".to_owned()
            }
            ("AuthorizationHeaderMalformed" | "InvalidRegion" | "IllegalLocationConstraintException", _)
            | (_, 300..400) => match region {
                Some(region) => format!("Set {}={}.", name("region"), printable(&region)),
                None => format!("Check {} and {}.", name("region"), name("endpoint")),
            },
            ("InvalidAccessKeyId" | "SignatureDoesNotMatch" | "InvalidToken" | "AuthenticationFailed", _)
            | (_, 401) => self.check_login(),
            (_, 403) => self.check_permissions(),
            _ if body.to_lowercase().contains("checksum") => {
                format!("Set {} to sha256 or none.", name("checksum"))
            }
            _ => format!("Check {} and {}.", name("url"), name("endpoint")),
        };
        (refusal, true)
    }

    fn check_permissions(&self) -> String {
        let text = format!(
            "Allow these credentials to read, write, delete and list objects. {}",
            self.check_login()
        );
        let Provider::S3(_) = self.bucket.provider else { return text };
        format!(
            "{text} If the bucket's policy demands encryption, check {}.",
            self.location.name("sse.algorithm")
        )
    }

    fn check_login(&self) -> String {
        let name = |key| self.location.name(key);
        match self.bucket.provider {
            Provider::S3(_) => format!("Check {} and {}.", name("access.key.id"), name("secret.access.key")),
            Provider::Google { .. } => format!("Check {}.", name("gcs.credentials.file")),
            Provider::Azure { .. } => {
                format!("Check {} or {}.", name("azure.account.key"), name("azure.sas.token"))
            }
        }
    }
}

fn header<'a>(response: &'a Response<Bytes>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

fn code(response: &Response<Bytes>) -> String {
    let body = String::from_utf8_lossy(response.body());
    header(response, "x-ms-error-code").map(Into::into).or_else(|| element(&body, "Code")).unwrap_or_default()
}

fn quote(code: &str, body: &str) -> String {
    match element(body, "Message").as_deref().and_then(|message| message.lines().next()) {
        Some(message) if code != "SignatureDoesNotMatch" => {
            format!("{} ({})", printable(code), printable(message.trim_end_matches('.')))
        }
        _ => printable(code),
    }
}

fn printable(text: &str) -> String {
    text.chars().filter(|it| !it.is_control()).take(QUOTED_CHARACTERS_MAX).collect()
}
