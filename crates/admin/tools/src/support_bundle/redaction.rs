//! Removes the secrets that a broker does not know as such: those inside URLs and other values. The broker itself never
//! sends a config of the type password.

use std::borrow::Cow;

use serde_json::Value;
use settings::secrets::{HIDDEN, inner_secrets, is_named_as_secret};

/// The value of a config as the bundle shows it.
pub fn config(name: &str, value: Option<&str>, is_sensitive: bool) -> Option<String> {
    let names_key = name.ends_with("access.key.id");
    if is_sensitive || names_key || is_named_as_secret(name, value?) {
        return Some(HIDDEN.to_owned());
    }
    value.map(|value| text(value).into_owned())
}

/// Any text may quote a URL: an error, a finding, a client's id.
pub fn everywhere(value: &mut Value) {
    match value {
        Value::String(string) => {
            if let Cow::Owned(redacted) = text(string) {
                *string = redacted;
            }
        }
        Value::Array(items) => items.iter_mut().for_each(everywhere),
        Value::Object(members) => members.values_mut().for_each(everywhere),
        _ => {}
    }
}

pub fn text(text: &str) -> Cow<'_, str> {
    let mut text = without_logins_and_queries(text);
    let mut secrets = Vec::from_iter(inner_secrets(&text).into_iter().map(str::to_owned));
    secrets.retain(|secret| secret != HIDDEN);
    // One secret may contain another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    for secret in secrets {
        text = text.replace(&secret, HIDDEN).into();
    }
    text
}

/// A password may have any character, so a login reaches to the last `@` before the next URL. A query may have a
/// signature under any name.
fn without_logins_and_queries(text: &str) -> Cow<'_, str> {
    let Some((start, urls)) = text.split_once("://") else { return text.into() };
    let mut out = start.to_owned();
    for mut rest in urls.split("://") {
        out.push_str("://");
        if let Some((login, after)) = rest.rsplit_once('@') {
            out.push_str(HIDDEN);
            // The `@` may belong to the query instead.
            let end = if login.contains('?') { word_end(after) } else { 0 };
            out.push('@');
            rest = &after[end..];
        }
        let (url, after) = rest.split_at(word_end(rest));
        match url.split_once('?') {
            Some((path, _)) => out.extend([path, "?", HIDDEN]),
            None => out.push_str(url),
        }
        out.push_str(after);
    }
    out.into()
}

fn word_end(text: &str) -> usize {
    text.find([' ', '"', '\n']).unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::{each_seed, pick};

    use super::*;

    #[test]
    fn secrets_go_and_the_rest_stays() {
        for (name, value, expected) in [
            ("listeners", "A://a:1,B://b:2", "A://a:1,B://b:2"),
            (
                "x.url",
                "https://ann:s@host/a,https://t@other",
                "https://[hidden]@host/a,https://[hidden]@other",
            ),
            ("x.url", "az://box/a?sv=1&sig=s is refused", "az://box/a?[hidden] is refused"),
            ("x.url", "https://host/a?user=a@b&sig=s", "https://[hidden]@"),
            ("x.options", "user=ann;password=s3cr3t", "user=ann;password=[hidden]"),
            ("plugin.api.key", "s", "[hidden]"),
            ("barnabas.remote.access.key.id", "s", "[hidden]"),
            ("ssl.keystore.location", "/etc/node.p12", "/etc/node.p12"),
        ] {
            assert_eq!(config(name, Some(value), false).as_deref(), Some(expected), "{value}");
        }
    }

    #[test]
    fn no_password_in_a_url_survives() {
        each_seed(500, |random| {
            let pieces = ["canary", "@", "/", "?", ":", " ", "#", "&", "\"", "é", "="];
            let password: String = (0..6).map(|_| *pick(&pieces, random)).collect();
            let line =
                format!("cannot reach https://ann:canary{password}canary@host:1/a?sig=canary: refused");
            // A password with a scheme's separator is two URLs to every reader.
            if !password.contains("://") {
                assert!(!text(&line).contains("canary"), "{line}: {}", text(&line));
            }
        });
    }
}
