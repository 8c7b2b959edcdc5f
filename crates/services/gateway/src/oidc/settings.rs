//! The `oidc.*` settings of one cluster. Reading them uses no network, so a console starts while its provider is down.

use std::sync::Arc;

use client::Properties;
use tokio::sync::Semaphore;
use url::{Host, Url};

const PREFIX: &str = "oidc.";
pub(super) const ISSUER: &str = "oidc.issuer.url";
pub(super) const CLIENT_ID: &str = "oidc.client.id";
pub(super) const CLIENT_SECRET: &str = "oidc.client.secret";
pub(super) const REDIRECT_URL: &str = "oidc.redirect.url";
pub(super) const SCOPE: &str = "oidc.scope";
pub(super) const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";
/// The page to which the provider sends the browser back.
const REDIRECT_PATH: &str = "/ui/sso";
/// Anyone can begin a sign-in, and each takes a thread while the provider responds.
const SIGN_INS_MAX: usize = 8;

/// The OpenID provider of a [`Target`](crate::Target), and the console's registration there.
pub struct SingleSignOn {
    pub(super) issuer: String,
    pub(super) client_id: String,
    /// `None` for a public client.
    pub(super) client_secret: Option<String>,
    pub(super) redirect_url: Url,
    pub(super) scope: String,
    /// The `ssl.*` settings for requests to the provider.
    pub(super) trust: Properties,
    pub(super) brokers: BrokerSettings,
    pub(super) sign_ins: Arc<Semaphore>,
    warnings: Vec<String>,
}

/// What the brokers want of a token, as far as the console knows. It is only for display and for messages.
pub(super) struct BrokerSettings {
    pub user_claim: String,
    pub issuer: Option<String>,
    pub audiences: Vec<String>,
}

impl SingleSignOn {
    /// The settings of the brokers' listener that give the console the user's name, and the reason of a refusal.
    pub const BROKER_KEYS: [&str; 3] = [
        "sasl.oauthbearer.sub.claim.name",
        "sasl.oauthbearer.expected.issuer",
        "sasl.oauthbearer.expected.audience",
    ];

    /// Whether this key belongs to single sign-on.
    pub fn has_key(key: &str) -> bool {
        key.starts_with(PREFIX)
    }

    /// Removes the `oidc.*` keys from `properties`.
    pub(crate) fn take(properties: &mut Properties) -> Result<Option<SingleSignOn>, String> {
        if !properties.keys().any(|key| SingleSignOn::has_key(key)) {
            return Ok(None);
        }
        let (resolved, _) = client::resolve_properties(properties).map_err(|error| error.to_string())?;
        let mut own = resolved.into_owned();
        own.retain(|key, _| SingleSignOn::has_key(key));
        properties.retain(|key, _| !SingleSignOn::has_key(key));
        let trust = own.extract_if(.., |key, _| key.starts_with("oidc.ssl."));
        let trust: Properties = trust.map(|(key, value)| (key[PREFIX.len()..].to_owned(), value)).collect();
        if !trust.is_empty() {
            tls::ClientTls::load(&trust).map_err(|error| format!("oidc.ssl.*: {error}"))?;
        }
        let keys = [ISSUER, CLIENT_ID, CLIENT_SECRET, REDIRECT_URL, SCOPE];
        let [issuer, client_id, client_secret, redirect_url, scope] =
            keys.map(|key| non_empty(own.remove(key).as_ref()));
        if let Some(key) = own.keys().next() {
            return Err(format!(
                "unknown setting {key}. Single sign-on has {} and oidc.ssl.*",
                keys.join(", ")
            ));
        }
        let missing = |key: &str, meaning: &str| format!("single sign-on needs {key}: {meaning}");
        let issuer = issuer.ok_or_else(|| missing(ISSUER, "the URL of your provider"))?;
        let client_id = client_id.ok_or_else(|| missing(CLIENT_ID, "the console's id at the provider"))?;
        let redirect_url = redirect_url.ok_or_else(|| {
            missing(REDIRECT_URL, &format!("the console's URL in a browser, followed by {REDIRECT_PATH}"))
        })?;
        let redirect_url = checked_redirect_url(&redirect_url)?;
        let urls = [(ISSUER, &checked_issuer(&issuer)?), (REDIRECT_URL, &redirect_url)];
        let warnings = urls.into_iter().filter_map(|(key, url)| cleartext_warning(key, url)).collect();
        Ok(Some(SingleSignOn {
            issuer,
            client_id,
            client_secret,
            redirect_url,
            scope: with_openid(scope.as_deref().unwrap_or("profile")),
            trust,
            brokers: BrokerSettings::read(properties),
            sign_ins: Arc::new(Semaphore::new(SIGN_INS_MAX)),
            warnings,
        }))
    }

    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The name under which browsers reach the console, perhaps through a reverse proxy.
    pub fn console_host(&self) -> &str {
        self.redirect_url.host_str().unwrap_or_default()
    }

    pub(super) fn browsers_use_https(&self) -> bool {
        self.redirect_url.scheme() == "https"
    }
}

impl BrokerSettings {
    fn read(properties: &Properties) -> BrokerSettings {
        let [user_claim, issuer, audiences] =
            SingleSignOn::BROKER_KEYS.map(|key| non_empty(properties.get(key)));
        let audiences = audiences.iter().flat_map(|list| list.split(','));
        BrokerSettings {
            user_claim: user_claim.unwrap_or_else(|| "sub".to_owned()),
            issuer,
            audiences: audiences.map(|audience| audience.trim().to_owned()).collect(),
        }
    }
}

fn non_empty(value: Option<&String>) -> Option<String> {
    value.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
}

fn plain_url(key: &str, text: &str, example: &str) -> Result<Url, String> {
    let is_plain = |url: &Url| {
        let has_more = url.authority().contains('@') || url.query().is_some() || url.fragment().is_some();
        matches!(url.scheme(), "http" | "https") && !has_more
    };
    let url = Url::parse(text).ok().filter(is_plain);
    url.ok_or_else(|| format!("{key} must be a URL without a user or a query, such as {example}"))
}

fn checked_issuer(text: &str) -> Result<Url, String> {
    let url = plain_url(ISSUER, text, "https://id.example.com/realms/main")?;
    match text.strip_suffix(DISCOVERY_PATH) {
        Some(issuer) => Err(format!("{ISSUER} is the URL of the discovery document. Set it to {issuer}")),
        None => Ok(url),
    }
}

fn checked_redirect_url(text: &str) -> Result<Url, String> {
    let url = plain_url(REDIRECT_URL, text, &format!("https://console.example.com{REDIRECT_PATH}"))?;
    if url.path() != REDIRECT_PATH {
        return Err(format!(
            "{REDIRECT_URL} must be {}{REDIRECT_PATH}. The console cannot run below a path prefix, so give it its \
             own host name or port",
            url.origin().ascii_serialization()
        ));
    }
    Ok(url)
}

fn cleartext_warning(key: &str, url: &Url) -> Option<String> {
    let is_local = match url.host()? {
        Host::Domain(name) => name == "localhost" || name.ends_with(".localhost"),
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    };
    let is_exposed = url.scheme() == "http" && !is_local;
    is_exposed
        .then(|| format!("{key} uses http, so others on the network can take over a session. Use https"))
}

/// Without the scope `openid`, a provider sends no ID token.
fn with_openid(scope: &str) -> String {
    let others = scope.split([' ', ',']).filter(|name| !name.is_empty() && *name != "openid");
    std::iter::once("openid").chain(others).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    fn take(more: &str) -> Result<SingleSignOn, String> {
        let text = format!(
            "{ISSUER}=https://id\n{CLIENT_ID}=console\n{REDIRECT_URL}=https://console/ui/sso\n{more}"
        );
        let mut properties = client::parse_properties(text.as_bytes()).unwrap();
        let taken = SingleSignOn::take(&mut properties)?.unwrap();
        assert!(!properties.keys().any(|key| SingleSignOn::has_key(key)));
        Ok(taken)
    }

    #[test]
    fn mistakes_name_their_fix() {
        for (line, expected) in [
            ("oidc.issuer=https://id", "unknown setting oidc.issuer. Single sign-on has oidc.issuer.url"),
            ("oidc.client.id= ", "needs oidc.client.id"),
            ("oidc.issuer.url=id.example.com:8443", "oidc.issuer.url must be a URL"),
            ("oidc.issuer.url=https://user:password@id", "without a user"),
            ("oidc.issuer.url=https://id/a/.well-known/openid-configuration", "Set it to https://id/a"),
            ("oidc.redirect.url=https://console:8443", "must be https://console:8443/ui/sso"),
            ("oidc.redirect.url=https://console/kafka/ui/sso", "path prefix"),
            ("oidc.ssl.truststore.location=/no/such/file", "oidc.ssl.*"),
        ] {
            let error = take(line).err().unwrap();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn only_http_to_another_machine_gets_a_warning() {
        for (issuer, count) in
            [("https://id", 0), ("http://[::1]:1", 0), ("http://localhost", 0), ("http://id", 1)]
        {
            assert_eq!(take(&format!("{ISSUER}={issuer}")).unwrap().warnings().len(), count, "{issuer}");
        }
    }

    #[test]
    fn the_scope_always_has_openid() {
        assert_eq!(take("").unwrap().scope, "openid profile");
        assert_eq!(take("oidc.scope=email, openid kafka").unwrap().scope, "openid email kafka");
    }

    #[test]
    fn the_secret_can_come_from_a_config_provider() {
        let lines = "config.providers=env\n\
                     config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
                     oidc.client.secret=${env:CARGO_PKG_NAME}";
        assert_eq!(take(lines).unwrap().client_secret.as_deref(), Some("gateway"));
    }

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "oidc.issuer.url",
            "",
            "Required. The provider, exactly as in its tokens' `iss`. The console finds the endpoints by \
             discovery.",
        ],
        ["oidc.client.id", "", "Required. The console's client at the provider."],
        [
            "oidc.client.secret",
            "",
            "Its secret; leave it out for a public client. With `config.providers`, it can be \
             `${env:NAME}`.",
        ],
        [
            "oidc.redirect.url",
            "",
            "Required. The console's URL in a browser, followed by `/ui/sso`. Register it at the provider, \
             for both login and logout.",
        ],
        [
            "oidc.scope",
            "profile",
            "Scopes in addition to `openid`. Some providers issue a refresh token only with \
             `offline_access`.",
        ],
        [
            "oidc.ssl.*",
            "",
            "Kafka's TLS settings for the provider. By default, the console trusts the system's certificate \
             authorities.",
        ],
        [
            "sasl.oauthbearer.sub.claim.name, sasl.oauthbearer.expected.issuer, sasl.oauthbearer.expected.audience",
            "",
            "Give `barnabas console` the brokers' values. It uses them only to show the user's name and to \
             explain a refused token.",
        ],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/security-settings.md", "Single sign-on", SETTINGS);
        manual::assert_mentions_keys(SETTINGS, include_str!("settings.rs"));
        let scope = |mut properties: Properties| {
            let required = [(ISSUER, "https://a"), (CLIENT_ID, "b"), (REDIRECT_URL, "https://c/ui/sso")];
            properties.extend(required.map(|(key, value)| (key.to_owned(), value.to_owned())));
            SingleSignOn::take(&mut properties).unwrap().unwrap().scope
        };
        assert_eq!(scope(manual::defaults(SETTINGS)), scope(Properties::new()));
    }
}
