//! URLs and lists of headers as users write them. Either may hold a secret, so no error quotes them.

use connect_api::ConfigError;
use http_client::http::{HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::Url;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
/// The client frames the body itself.
const FRAMING_HEADERS: [&str; 2] = ["content-length", "transfer-encoding"];

/// Makes text fit for one segment of a path, or for a value in a query or a form.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Reads the URL in the key `key`.
pub fn parse_url(key: &str, text: &str) -> Result<Url, ConfigError> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or_else(|| {
        ConfigError::about(key, format!("{key} must be a URL that begins with http:// or https://."))
    })
}

/// The scheme, the host and the port. The path of a chat's hook is a secret too.
pub fn shown(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// Reads `name:value` pairs between separators.
pub fn parse_headers(key: &str, text: &str, separator: &str) -> Result<Vec<(String, String)>, ConfigError> {
    let header = |pair: &str| {
        let (name, value) = pair.split_once(':')?;
        let name = HeaderName::try_from(name.trim()).ok()?;
        let is_valid =
            HeaderValue::try_from(value.trim()).is_ok() && !FRAMING_HEADERS.contains(&name.as_str());
        is_valid.then(|| (name.as_str().to_owned(), value.trim().to_owned()))
    };
    let pairs = text.split(separator).filter(|pair| !pair.trim().is_empty());
    pairs.map(header).collect::<Option<_>>().ok_or_else(|| {
        let rule = "Content-Length and Transfer-Encoding are not allowed";
        ConfigError::about(
            key,
            format!("{key} must be name:value pairs with '{separator}' between them. {rule}."),
        )
    })
}
