//! Hides the secrets of connectors. Java's Connect returns passwords as they were given, so the console hides them
//! itself, and puts them back into a config that returns with `HIDDEN` in their place.

use std::collections::{BTreeSet, HashMap};
use std::sync::{LazyLock, Mutex, PoisonError};

use axum::http::StatusCode;
use barnabas_schema_client::escape;
use gateway::{Access, ApiError, TargetConnect};
use regex::Regex;
use settings::secrets::{HIDDEN, VisibleWords, inner_secrets, is_named_as_secret};

use super::check::Definition;
use super::{CLASS_KEY, Config};

/// A shorter secret would be found in ordinary words.
const SEARCHED_BYTES_MIN: usize = 4;
const CLASSES_MAX: usize = 1000;
/// Each message of a check is searched for each secret.
const TEXTS_MAX: usize = 1000;

/// The keys that say where a connector sends its secrets.
static DESTINATION_KEY: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^connector\.class$|host|(^|[._])(ur[il]s?|servers?|endpoints?|address(es)?|port)$")
});
/// Such as `${file:/run/secrets:db}`. It only says where a secret is.
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| expression(r"^\$\{[^{}:]+:[^{}]*\}$"));

fn expression(text: &str) -> Regex {
    regex::RegexBuilder::new(text).case_insensitive(true).build().expect("the expression is a constant")
}

/// The keys of the type PASSWORD, by the class of their plugin.
#[derive(Default)]
struct Declared(Mutex<HashMap<String, BTreeSet<String>>>);

/// The secrets of one config.
#[derive(Default)]
pub struct Secrets {
    keys: BTreeSet<String>,
    /// The longest first, because one may contain another.
    texts: Vec<String>,
    visible: VisibleWords,
}

impl Secrets {
    /// Fails if Connect does not say which keys are passwords, unless it lacks the plugin.
    pub async fn of(access: &Access, connect: &TargetConnect, config: &Config) -> Result<Secrets, ApiError> {
        Secrets::find(access, connect, config).await?.within_limit()
    }

    fn within_limit(self) -> Result<Secrets, ApiError> {
        if self.texts.len() > TEXTS_MAX {
            return Err(ApiError::bad_request(format!(
                "The config has more than {TEXTS_MAX} different secrets."
            )));
        }
        Ok(self)
    }

    async fn find(access: &Access, connect: &TargetConnect, config: &Config) -> Result<Secrets, ApiError> {
        let Some(class) = config.get(CLASS_KEY) else { return Ok(Secrets::new(config, &BTreeSet::new())) };
        let declared = access.shared::<Declared>();
        let known = || declared.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(passwords) = known().get(class) {
            return Ok(Secrets::new(config, passwords));
        }
        let path = format!("/connector-plugins/{}/config", escape(class.trim()));
        let definitions: Vec<Definition> = match connect.get(&path).await {
            Err(error) if matches!(error.status, StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST) => {
                return Ok(Secrets::new(config, &BTreeSet::new()));
            }
            outcome => outcome?,
        };
        let passwords =
            definitions.into_iter().filter(|it| it.kind == "PASSWORD").map(|it| it.name).collect();
        let (secrets, mut known) = (Secrets::new(config, &passwords), known());
        if known.len() < CLASSES_MAX {
            known.insert(class.clone(), passwords);
        }
        Ok(secrets)
    }

    pub fn new(config: &Config, passwords: &BTreeSet<String>) -> Secrets {
        let mut secrets = Secrets::default();
        let is_secret = |text: &&str| !text.is_empty() && !VARIABLE.is_match(text);
        for (key, value) in config {
            let is_named = passwords.contains(key) || is_named_as_secret(key, value);
            let texts = inner_secrets(value).into_iter().chain(is_named.then_some(value.as_str()));
            for text in texts.filter(is_secret) {
                secrets.keys.insert(key.clone());
                secrets.texts.extend((text.len() >= SEARCHED_BYTES_MIN).then(|| text.to_owned()));
            }
        }
        secrets.texts.sort_by(|a, b| (b.len(), b).cmp(&(a.len(), a)));
        secrets.texts.dedup();
        if !secrets.texts.is_empty() {
            let shown = config.iter().filter(|(key, _)| !secrets.keys.contains(*key)).map(|(_, value)| value);
            secrets.visible = VisibleWords::new(shown.chain(config.keys()).map(String::as_str));
        }
        secrets
    }

    pub fn hide_in_config(&self, mut config: Config) -> Config {
        let secret = config.iter_mut().filter(|(key, _)| self.keys.contains(*key));
        secret.for_each(|(_, value)| HIDDEN.clone_into(value));
        config
    }

    /// For traces and error messages, which may quote a value.
    pub fn hide_in_text(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for secret in &self.texts {
            if text.contains(secret) {
                text = self.visible.hide(&text, secret);
            }
        }
        text
    }

    pub fn hide_in_error(&self, error: ApiError) -> ApiError {
        ApiError { message: self.hide_in_text(&error.message), ..error }
    }
}

/// Replaces each `HIDDEN` by the stored value. Barnabas' workers return `HIDDEN` too, and then do the same themselves.
/// A stored secret goes to no other plugin and no other address.
pub fn restore(config: &mut Config, stored: &Config) -> Result<(), ApiError> {
    let Some(hidden) = config.iter().find(|(_, value)| *value == HIDDEN).map(|(key, _)| key.clone()) else {
        return Ok(());
    };
    for (key, value) in config.iter_mut().filter(|(_, value)| *value == HIDDEN) {
        let missing =
            || ApiError::bad_request(format!("{key} is {HIDDEN}, but no value is stored for it. Enter it."));
        value.clone_from(stored.get(key).ok_or_else(missing)?);
    }
    let is_moved = |key: &&String| config.get(*key) != stored.get(*key) && DESTINATION_KEY.is_match(key);
    match config.keys().chain(stored.keys()).find(is_moved) {
        Some(key) => Err(ApiError::bad_request(format!("{key} has changed, so enter {hidden} again."))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn secrets_are_found_by_their_type_their_key_and_their_form() {
        let passwords = BTreeSet::from(["pin".to_owned()]);
        for (key, value, is_hidden) in [
            ("pin", "hunter2", true),
            ("mqtt.pass", "hunter2", true),
            ("connection.PASSWORD", "hunter2", true),
            ("aws.secret.access.key", "hunter2", true),
            ("value.converter.basic.auth.user.info", "hunter2", true),
            ("consumer.override.sasl.jaas.config", "Module required password=\"hunter2\";", true),
            ("connection.url", "jdbc:postgresql://db/shop?user=ann&password=hunter2&ssl=true", true),
            ("uri", "mongodb://ann:hunter2@db/", true),
            ("headers", "Authorization: Bearer hunter2", true),
            ("uri", "mongodb://ann:${env:DB}@db/", false),
            ("connection.password", "${file:/run/secrets:db}", false),
            ("connection.password", "", false),
            ("connection.url", "jdbc:postgresql://db:5432/shop", false),
            ("key.converter", "org.apache.kafka.connect.storage.StringConverter", false),
            ("oauth2.access.token.url", "https://login/token", false),
        ] {
            let config = Config::from([(key.to_owned(), value.to_owned())]);
            let secrets = Secrets::new(&config, &passwords);
            assert_eq!(secrets.hide_in_config(config)[key], if is_hidden { HIDDEN } else { value }, "{key}");
            assert_eq!(secrets.hide_in_text("hunter2 is wrong") == "[hidden] is wrong", is_hidden, "{key}");
        }
    }

    #[test]
    fn a_mask_does_not_show_where_a_password_fits() {
        let config = [("password", "shop2024"), ("field", "shop2024_id")];
        let config = Config::from(config.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let secrets = Secrets::new(&config, &BTreeSet::new());
        assert_eq!(secrets.hide_in_text("shop2024_id, shop2024"), "shop2024_id, [hidden]");
    }

    #[test]
    fn a_config_has_a_limit_for_different_secrets() {
        let is_accepted = |value: String| {
            Secrets::new(&Config::from([("url".to_owned(), value)]), &BTreeSet::new()).within_limit().is_ok()
        };
        let different = |count| (0..count).map(|number| format!("pwd=secret{number};")).collect();
        assert!(is_accepted("pwd=secret;".repeat(5000)) && is_accepted(different(1000)));
        assert!(!is_accepted(different(1001)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn a_hidden_config_is_restored(
            config in prop::collection::btree_map("password|url|a.token|b", "(x://u:|pwd=|é|@|\\$\\{a:|\\}|s){0,6}", 0..4),
        ) {
            let mut shown = Secrets::new(&config, &BTreeSet::new()).hide_in_config(config.clone());
            restore(&mut shown, &config).unwrap();
            prop_assert_eq!(shown, config);
        }
    }
}
