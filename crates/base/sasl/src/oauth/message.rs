//! The client's message (RFC 7628, section 3.1): `n,[a=id],` and then `key=value` pairs, each after the byte 1.

use crate::Error;
use crate::jaas::{CONFIG, Options};
use crate::scram::unescape;

pub(super) const SEPARATOR: char = '\u{1}';

pub(super) struct ClientMessage<'a> {
    pub authorization_id: Option<String>,
    pub token: &'a str,
}

impl ClientMessage<'_> {
    /// None if the message is malformed. Extensions are checked and dropped: only plugins read them in Kafka.
    pub fn parse(message: &[u8]) -> Option<ClientMessage<'_>> {
        let text = str::from_utf8(message).ok()?;
        let (authorization_id, pairs) = text.strip_prefix("n,")?.split_once(",\u{1}")?;
        let authorization_id = match authorization_id {
            "" => None,
            given => Some(unescape(given.strip_prefix("a=")?)?),
        };
        let mut auth = None;
        for pair in pairs.strip_suffix("\u{1}\u{1}")?.split(SEPARATOR) {
            if let ("auth", value) = pair.split_once('=').filter(|(key, value)| is_pair(key, value))? {
                auth = Some(value);
            }
        }
        let (scheme, token) = auth?.split_once(' ')?;
        let token = token.trim_start_matches(' ');
        (scheme.eq_ignore_ascii_case("bearer") && is_token(token))
            .then_some(ClientMessage { authorization_id, token })
    }
}

pub(super) fn write(token: &str, extensions: &str) -> Vec<u8> {
    format!("n,,{SEPARATOR}auth=Bearer {token}{extensions}{SEPARATOR}{SEPARATOR}").into_bytes()
}

/// The JAAS options with this prefix, as the extensions for [`write`] (KIP-342).
pub(super) fn extensions(options: &Options, prefix: &str) -> Result<String, Error> {
    let given = options.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?, value)));
    given
        .map(|(name, value)| match name != "auth" && is_pair(name, value) {
            true => Ok(format!("{SEPARATOR}{name}={value}")),
            false => Err(Error::Config(format!(
                "{CONFIG}: {prefix}{name} is not a valid extension. Its name must consist of letters and not be auth, \
                 and its value must be ASCII text"
            ))),
        })
        .collect()
}

fn is_pair(key: &str, value: &str) -> bool {
    let is_key = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphabetic());
    is_key
        && !value.is_empty()
        && value.bytes().all(|byte| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte))
}

/// Whether the text is a bearer token by RFC 6750.
pub(super) fn is_token(text: &str) -> bool {
    let unpadded = text.trim_end_matches('=');
    !unpadded.is_empty()
        && unpadded.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte))
}
