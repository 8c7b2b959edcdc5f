//! Stands in for `endpoint` in a build without the feature `oauth`.

use crate::jaas::Options;
use crate::{Error, Properties};

pub(super) enum Endpoint {}

impl Endpoint {
    pub fn new(
        key: &str,
        _: (&str, &str),
        _: [&str; 2],
        _: &Properties,
        _: &Options,
    ) -> Result<Endpoint, Error> {
        Err(Error::Config(format!(
            "{key} can only be a file: URL in this build. Enable the client's Cargo feature oauth"
        )))
    }

    pub fn shown(&self) -> &str {
        match *self {}
    }

    pub fn with_retries<T>(&self, _: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
        match *self {}
    }

    pub fn get(&self) -> Result<Vec<u8>, Error> {
        match *self {}
    }

    pub fn post(&self, _: &str, _: Option<&str>) -> Result<Vec<u8>, Error> {
        match *self {}
    }

    pub fn says(&self, _: &str) -> String {
        match *self {}
    }
}
