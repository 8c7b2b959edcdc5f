//! The settings `barnabas.backup.*`, for the node and for the commands.

use anyhow::{Context, Result};
use backup::EncryptionKey;
use client::Properties;
use object_stores::Location;

pub const PREFIX: &str = "barnabas.backup.";
pub const URL: &str = "barnabas.backup.url";
pub const KEY: &str = "barnabas.backup.encryption.key";

pub fn location(properties: &Properties) -> Result<Option<Location>> {
    Ok(Location::from_properties(properties, PREFIX)?)
}

pub fn encryption_key(properties: &Properties) -> Result<Option<EncryptionKey>> {
    // An empty value is refused too: it comes from a variable that is not set, and must not turn encryption off.
    let parse = |text: &String| {
        let advice = || format!("{KEY} must be 32 bytes in Base64. Make one with: openssl rand -base64 32");
        EncryptionKey::parse(text).with_context(advice)
    };
    properties.get(KEY).map(parse).transpose()
}
