//! Where a key set or a token comes from: a file or an HTTP endpoint.

use percent_encoding::percent_decode_str;

use super::endpoint::Endpoint;
use crate::jaas::{Options, check_allowed};
use crate::properties::get;
use crate::{Error, Properties};

pub(super) enum Location {
    File(String),
    Http(Box<Endpoint>),
}

impl Location {
    /// Reads the URL in the setting `key`. `retry` is that of `Endpoint::new`.
    pub fn of(
        key: &'static str,
        retry: [&str; 2],
        properties: &Properties,
        options: &Options,
    ) -> Result<Location, Error> {
        let url = get(properties, key).unwrap_or_default();
        check_allowed(properties, "urls", key, url)?;
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        let scheme = scheme.to_ascii_lowercase();
        if scheme == "file" {
            let path = rest.strip_prefix("//localhost").or(rest.strip_prefix("//")).unwrap_or(rest);
            return Ok(Location::File(percent_decode_str(path).decode_utf8_lossy().into_owned()));
        }
        Ok(Location::Http(Box::new(Endpoint::new(key, (&scheme, rest), retry, properties, options)?)))
    }
}
