//! OAUTHBEARER (RFC 7628): the keys that sign tokens, and where they come from.

use crate::Error;

#[derive(Debug)]
pub struct KeySet(());

#[derive(Clone, Debug)]
pub struct KeySource {
    pub url: String,
    pub refresh_ms: i64,
}

impl KeySource {
    /// Reads the keys. It blocks.
    pub fn fetch(&self) -> Result<KeySet, Error> {
        Err(Error::Config("OAUTHBEARER is not supported yet".to_owned()))
    }
}
