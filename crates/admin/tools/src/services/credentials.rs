//! Gives a service inside a node the TLS settings and the login that the client has for the brokers. A login is never
//! exposed more than on its way to them. Settings that the client has for the service itself come first.

use client::Properties;

use super::Service;
use super::announcements::is_loopback;

fn setting(properties: &Properties, key: &str) -> String {
    properties.get(key).map(|value| value.trim().to_uppercase()).unwrap_or_default()
}

fn has_tls(properties: &Properties) -> bool {
    setting(properties, "security.protocol").ends_with("SSL")
}

fn has_sasl(properties: &Properties) -> bool {
    setting(properties, "security.protocol").starts_with("SASL")
}

fn has_own(properties: &Properties, service: Service, family: &str) -> bool {
    let prefix = service.key(family);
    properties.keys().any(|key| key.starts_with(&prefix))
}

fn has_own_login(properties: &Properties, service: Service) -> bool {
    // The registry's client also takes these keys without its prefix.
    let is_bare =
        |family| service == Service::Registry && properties.keys().any(|key| key.starts_with(family));
    ["basic.auth.", "bearer.auth."]
        .into_iter()
        .any(|family| has_own(properties, service, family) || is_bare(family))
}

/// Whether the client has something for the brokers that it lacks for the service.
pub fn can_inherit(properties: &Properties, service: Service) -> bool {
    has_tls(properties) && !has_own(properties, service, "ssl.")
        || has_sasl(properties) && !has_own_login(properties, service)
}

/// The properties for a URL that a broker has announced.
pub fn inherit(
    given: &Properties,
    service: Service,
    url: &str,
    needs_login: bool,
) -> Result<Properties, String> {
    let mut properties = sasl::java_options_from_environment().unwrap_or_default();
    properties.extend(client::resolve_properties(given).map_err(|error| error.to_string())?.0.into_owned());
    let mut properties = client::translate_properties(&properties).into_owned();
    if has_sasl(&properties) {
        properties = client::with_jaas_line(properties).map_err(|error| error.to_string())?;
    }
    let is_https = url.starts_with("https:");
    let has_tls = has_tls(&properties);
    if has_tls && !is_https && !is_loopback(url) {
        return Err(format!("{url} has no TLS, unlike the brokers"));
    }
    if is_https && !has_own(&properties, service, "ssl.") {
        let ssl = client::java_tls_properties(&properties).map_err(|error| error.to_string())?;
        let ssl = ssl.into_iter().filter(|(key, _)| key.starts_with("ssl."));
        properties.extend(ssl.map(|(key, value)| (service.key(&key), value)));
    }
    if needs_login && !has_own_login(&properties, service) {
        let advice = super::denials::login_advice(service);
        let mechanism = setting(&properties, "sasl.mechanism");
        let is_scram = mechanism.starts_with("SCRAM-");
        if !has_sasl(&properties) || !(is_scram || mechanism == "PLAIN" || mechanism == "OAUTHBEARER") {
            return Err(format!("{url} needs a password or a token. {advice}"));
        }
        // SCRAM never sends the password. Without TLS, the announcement could also be forged to obtain it.
        let is_weaker = if has_tls { !is_https } else { is_scram };
        if is_weaker {
            return Err(format!(
                "{url} needs a login, and the one for the brokers is not passed on without TLS. {advice}"
            ));
        }
        let (key, value) = login(&properties, service, &mechanism).map_err(|error| error.to_string())?;
        properties.insert(service.key(key), value);
    }
    properties.insert(service.key("url"), url.to_owned());
    Ok(properties)
}

fn login(
    properties: &Properties,
    service: Service,
    mechanism: &str,
) -> Result<(&'static str, String), sasl::Error> {
    Ok(match (service, mechanism) {
        (Service::Registry, "OAUTHBEARER") => {
            ("bearer.auth.credentials.source", "SASL_OAUTHBEARER_INHERIT".to_owned())
        }
        (Service::Registry, _) => ("basic.auth.credentials.source", "SASL_INHERIT".to_owned()),
        (Service::Connect, "OAUTHBEARER") => {
            ("bearer.auth.token", sasl::Login::new(properties)?.token()?.unwrap_or_default())
        }
        (Service::Connect, _) => ("basic.auth.user.info", sasl::user_info(properties)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_takes_no_weaker_way_than_to_the_brokers() {
        const OWN: &str = "connect.basic.auth.user.info=own:x";
        for (protocol, mechanism, more, url, expected) in [
            ("SASL_SSL", "SCRAM-SHA-512", "", "https://a:1", Some("u:p")),
            ("sasl_ssl", "PLAIN", "", "http://a:1", None),
            ("SASL_SSL", "PLAIN", "", "http://127.0.0.1:1", None),
            ("SASL_SSL", "PLAIN", OWN, "http://127.0.0.1:1", Some("own:x")),
            ("SASL_SSL", "PLAIN", OWN, "http://a:1", None),
            ("SASL_SSL", "PLAIN", OWN, "https://a:1", Some("own:x")),
            ("SASL_SSL", "GSSAPI", "", "https://a:1", None),
            ("SSL", "PLAIN", "", "https://a:1", None),
            ("SASL_PLAINTEXT", "PLAIN", "", "http://a:1", Some("u:p")),
            ("SASL_PLAINTEXT", "SCRAM-SHA-256", "", "http://a:1", None),
            ("SASL_PLAINTEXT", "SCRAM-SHA-256", "", "https://a:1", None),
        ] {
            let text = format!(
                "security.protocol={protocol}\nsasl.mechanism={mechanism}\n{more}
                 sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=u password=p;"
            );
            let given = client::parse_properties(text.as_bytes()).unwrap();
            let login = |needs_login| {
                inherit(&given, Service::Connect, url, needs_login)
                    .ok()?
                    .remove("connect.basic.auth.user.info")
            };
            assert_eq!(login(true).as_deref(), expected, "{text} {url}");
            assert_ne!(login(false).as_deref(), Some("u:p"));
        }
    }
}
