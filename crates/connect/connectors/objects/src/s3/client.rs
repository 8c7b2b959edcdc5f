//! Signs requests for the objects of one bucket, and repeats those that fail for a passing reason.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{Error, Health, Result};
use http_client::Retries;
use http_client::http::Method;
use md5::{Digest, Md5};
use object_stores::aws::{Answer, Headers, Http, Login, UnsignedRequest};

use super::bucket::Bucket;

/// A request gets its time limit, and one more second for each of these, because socket buffers hide its last progress.
const BYTES_A_SECOND_MIN: usize = 256 << 10;
const NAP: Duration = Duration::from_millis(50);

/// The retry policy of a bucket. A negative `count` means no retries.
pub fn retries(count: i64, initial_backoff: Duration, backoff_max: Duration) -> Retries {
    Retries::new(count.try_into().unwrap_or(0), initial_backoff, backoff_max).with_jitter()
}

pub struct Client {
    pub bucket: Bucket,
    pub http: Http,
    pub login: Login,
    pub retries: Retries,
    pub timeout: Duration,
    pub is_interrupted: AtomicBool,
    /// Only a task has one.
    pub health: OnceLock<Health>,
}

pub struct Call<'a> {
    pub method: Method,
    pub name: &'a str,
    pub query: &'a [(&'a str, &'a str)],
    pub headers: Headers,
    pub body: &'a [u8],
}

impl<'a> Call<'a> {
    pub fn new(method: Method, name: &'a str, headers: &Headers) -> Call<'a> {
        Call { method, name, query: &[], headers: headers.clone(), body: &[] }
    }
}

pub fn md5(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(Md5::digest(bytes))
}

fn convert(error: object_stores::Error) -> Error {
    match error {
        object_stores::Error::Refused(text) => Error::failed(text),
        other => Error::retriable(other),
    }
}

impl Client {
    /// Returns the first answer that a repetition would not change.
    pub fn send(&self, mut call: Call) -> Result<Answer> {
        if call.method == Method::PUT {
            // The signature does not cover the body, but it covers this header.
            call.headers.push(("content-md5", md5(call.body)));
        }
        let mut retries = self.retries;
        loop {
            let outcome = self.attempt(&call);
            match (&outcome, retries.next_backoff()) {
                (Err(error), Some(backoff)) if error.is_retriable() => {
                    // The task ends this state when all of its calls have succeeded.
                    if let Some(health) = self.health.get() {
                        health.retrying(error);
                    }
                    self.sleep(backoff);
                }
                _ => return outcome,
            }
        }
    }

    /// Like `send` without retries, for a request that has no body.
    pub fn send_once(&self, call: Call) -> Result<Answer> {
        self.attempt(&call)
    }

    pub fn warn(&self, key: &str, text: impl std::fmt::Display) {
        if let Some(health) = self.health.get() {
            health.warn(key, text);
        }
    }

    pub fn error(&self, name: &str, answer: &Answer) -> Error {
        convert(
            answer.error(&format!("S3 refuses the request for {name} in the bucket {}", self.bucket.name)),
        )
    }

    fn attempt(&self, call: &Call) -> Result<Answer> {
        if self.is_interrupted.load(Ordering::Relaxed) {
            return Err(Error::failed("The task has stopped."));
        }
        let keys = self.login.current().map_err(convert)?;
        let method = call.method.as_str();
        let url = self.bucket.object_url(call.name, call.query);
        let request = UnsignedRequest { method, url: &url, headers: &call.headers, body: None };
        let headers = keys.sign("s3", &self.bucket.region, &request).map_err(convert)?;
        let time = self.timeout + Duration::from_secs((call.body.len() / BYTES_A_SECOND_MIN) as u64);
        let answer = self.http.send(method, &url, headers, call.body, time).map_err(convert)?;
        if answer.code() == "ExpiredToken" {
            self.login.expire();
        }
        if answer.is_transient() { Err(self.error(call.name, &answer)) } else { Ok(answer) }
    }

    /// Ends early if the task stops.
    fn sleep(&self, backoff: Duration) {
        let mut left = backoff;
        while !left.is_zero() && !self.is_interrupted.load(Ordering::Relaxed) {
            std::thread::sleep(left.min(NAP));
            left = left.saturating_sub(NAP);
        }
    }
}
