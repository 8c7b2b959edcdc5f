//! Finds the secrets that no `ConfigDef` declares: by the name of a key, and inside a value. Workers and the console
//! hide the same secrets, because both use this rule.

mod coincidence;
#[cfg(test)]
mod fuzz;

pub use coincidence::VisibleWords;

/// What an answer shows in place of a secret.
pub const HIDDEN: &str = "[hidden]";

/// Parts and ends of the names of secrets, without separators.
const NAME_PARTS: &str = "password passwd passphrase secret jaasconfig userinfo connectionstring";
const NAME_ENDS: &str = "pwd token credential credentials authorization keyfile keystorekey privatekey accesskey \
    accountkey licensekey apikey keypem oauthbearerconfig";
/// The ends of the names of parameters, headers and JSON members whose values are secrets.
const PARAMETERS: &str = "password pwd secret token apikey api_key api-key api.key authorization";
/// In these URLs, a login without a colon is a password or a token.
const SCHEMES_WITHOUT_USER: [&str; 4] = ["redis", "rediss", "redis-sentinel", "nats"];

/// Whether the name of the key says that its value is a secret. A switch is none.
pub fn is_named_as_secret(name: &str, value: &str) -> bool {
    let name = name.to_lowercase();
    let plain = name.replace(['.', '_', '-'], "");
    let is_named = NAME_PARTS.split(' ').any(|part| plain.contains(part))
        || NAME_ENDS.split(' ').any(|end| plain.ends_with(end))
        || name.ends_with(".pass")
        || name.ends_with("_pass");
    is_named && !["true", "false"].contains(&value)
}

/// The secrets in `scheme://user:SECRET@host`, `password=SECRET`, `X-Api-Key: SECRET` and `Bearer SECRET`. A variable
/// such as `${env:NAME}` is none.
pub fn inner_secrets(value: &str) -> Vec<&str> {
    // Lowering ASCII moves no byte, so positions in `lower` are positions in `value`.
    let lower = value.to_ascii_lowercase();
    let of_urls = value.split("://").zip(value.split("://").skip(1)).filter_map(url_password);
    let of_parameters = PARAMETERS.split(' ').flat_map(|name| lower.match_indices(name));
    let of_parameters =
        of_parameters.filter_map(|(at, name)| assigned(&value[..at], &value[at + name.len()..]));
    let of_bearers = lower.match_indices("bearer ").map(|(at, _)| first_word(&value[at..]));
    let all = of_urls.chain(of_parameters).chain(of_bearers);
    let mut secrets = Vec::new();
    let mut bytes_left = 4 * value.len() + 4096;
    for secret in all {
        // Secrets that contain each other, as in `pwd=pwd=pwd=...`, would take quadratic time and memory.
        let Some(rest) = bytes_left.checked_sub(secret.len()) else { return vec![value] };
        bytes_left = rest;
        if !secret.is_empty() && !secret.starts_with("${") {
            secrets.push(secret);
        }
    }
    secrets
}

/// Takes the texts on both sides of a `://`.
fn url_password<'a>((before, after): (&str, &'a str)) -> Option<&'a str> {
    let url = after.split(' ').next()?;
    let authority = url.split(['/', '?']).next()?;
    let login = match authority.rsplit_once('@') {
        Some((login, _)) => login,
        None if authority.ends_with(']') || authority.rsplit_once(':')?.1.parse::<u16>().is_ok() => {
            return None;
        }
        // The text after the colon is not a port, so the password has a `/` or a `?` that is not escaped.
        None => url.split_once('@')?.0,
    };
    let has_no_user = SCHEMES_WITHOUT_USER.iter().any(|scheme| before.ends_with(scheme));
    let password = login.split_once(':').map(|(_, password)| password).or(has_no_user.then_some(login));
    password.filter(|_| !login.ends_with('}'))
}

/// Takes the texts on both sides of a parameter's name. A bare colon counts only in a header, because the lists of
/// transforms have items such as `token:string`.
fn assigned<'a>(before: &str, after: &'a str) -> Option<&'a str> {
    let rest = after.trim_start_matches(['"', ' ']);
    let text = rest.strip_prefix(['=', ':'])?;
    let is_header =
        before.ends_with('-') || text.starts_with([' ', '"']) || without_scheme(text).len() < text.len();
    (rest.starts_with('=') || is_header).then(|| first_word(text))
}

fn without_scheme(text: &str) -> &str {
    let after = |scheme: &str| {
        let (word, rest) = text.split_at_checked(scheme.len())?;
        word.eq_ignore_ascii_case(scheme).then_some(rest)
    };
    ["basic ", "bearer ", "apikey "].into_iter().find_map(after).unwrap_or(text)
}

fn first_word(text: &str) -> &str {
    let text = text.trim_start();
    let (text, ends): (_, &[char]) = match text.strip_prefix(['"', '\'']) {
        Some(quoted) => (quoted, &['"', '\'']),
        None => (text, &['&', ';', ' ', '"']),
    };
    without_scheme(text).split(ends).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_tell_of_secrets() {
        for name in [
            "connection.PASSWORD",
            "DB_PASSWORD",
            "mqtt.pass",
            "sasl.oauthbearer.config",
            "cloud.apiKey",
            "aws.secret.access.key",
            "producer.override.sasl.jaas.config",
            "value.converter.basic.auth.user.info",
        ] {
            assert!(is_named_as_secret(name, "x") && !is_named_as_secret(name, "true"), "{name}");
        }
        for name in ["key.converter", "oauth2.access.token.url", "bypass"] {
            assert!(!is_named_as_secret(name, "x"), "{name}");
        }
    }

    #[test]
    fn a_value_full_of_nested_secrets_is_one_secret() {
        assert_eq!(inner_secrets("pwd=pwd=s"), ["pwd=s", "s"]);
        let value = "pwd=".repeat(10_000);
        assert_eq!(inner_secrets(&value), [&value]);
    }

    #[test]
    fn secrets_are_found_inside_values() {
        for (value, expected) in [
            ("postgres://ann:s@host/db", &["s"][..]),
            ("amqp://ann@corp:s@t@host:5672/%2f", &["s@t"]),
            ("redis://:s@host,rediss://t@host:6379/0", &["s", "t"]),
            ("mongodb://ann:s/t@a:1,b:2/", &["s/t"]),
            ("jdbc:postgresql://host/db?user=ann&Password=s&sslpassword=t", &["s", "t"]),
            ("https://host/items?api_key=s&page=2", &["s"]),
            ("Module required username=\"ann\" password='s t';", &["s t"]),
            ("Authorization:Basic s", &["s"]),
            ("Cookie: bearer s", &["s"]),
            ("X-Auth-Token:s", &["s"]),
            (r#"{"client_secret": "s"}"#, &["s"]),
            ("jdbc:postgresql://host/db?user=ann&password=${env:P}", &[]),
            ("mongodb://${file:/a:user}:${file:/a:word}@db/", &[]),
            ("http://ann@host:80/a:b@c", &[]),
            ("http://host:80/users/@me", &[]),
            ("http://[::1]/users/@me", &[]),
            ("token:string,password:word", &[]),
        ] {
            assert_eq!(inner_secrets(value), expected, "{value}");
        }
    }
}
