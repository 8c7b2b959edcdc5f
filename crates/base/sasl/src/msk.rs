//! Recognizes the client properties of Amazon MSK's IAM authentication, which is then done over OAUTHBEARER. The program
//! supplies the signer, so that a client without it links nothing of AWS.

use std::sync::OnceLock;

use crate::jaas::{CONFIG, Jaas, MSK_MODULE};
use crate::mechanism::{CLIENT_CLASSES, Mechanism, refuse_other_classes};
use crate::oauth::TOKEN_URL;
use crate::properties::get;
use crate::{Error, Properties};

const MECHANISM: &str = "AWS_MSK_IAM";
const HANDLER_KEYS: [&str; 2] = ["sasl.login.callback.handler.class", "sasl.client.callback.handler.class"];
const HANDLERS: [&str; 2] = [
    "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
    "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler",
];

/// Gives a token for the broker with this host name. It may block.
pub type MskTokens = Box<dyn Fn(&str) -> Result<String, Error> + Send + Sync>;
type Signer = Box<dyn Fn(Properties) -> Result<MskTokens, Error> + Send + Sync>;

static SIGNER: OnceLock<Signer> = OnceLock::new();

/// Turns IAM authentication on for this process. `signer` gets the JAAS options of a client. Only the first call counts.
pub fn set_msk_signer(signer: impl Fn(Properties) -> Result<MskTokens, Error> + Send + Sync + 'static) {
    SIGNER.get_or_init(|| Box::new(signer));
}

/// `None` if the properties ask for another kind of authentication.
pub(crate) fn tokens(properties: &Properties) -> Result<Option<MskTokens>, Error> {
    let has = |key, value| get(properties, key).is_some_and(|given| given.eq_ignore_ascii_case(value));
    let is_handler = |key: &str| get(properties, key).is_some_and(|class| HANDLERS.contains(&class));
    let is_over_oauth = has("sasl.mechanism", "OAUTHBEARER") && HANDLER_KEYS.into_iter().any(is_handler);
    if !is_over_oauth && !has("sasl.mechanism", MECHANISM) {
        return Ok(None);
    }
    let refuse = |why: &str| Err(Error::Config(format!("MSK's IAM authentication {why}")));
    let Some(signer) = SIGNER.get() else {
        return refuse(
            "is not built into this program. Pass a signer's tokens to Security::with_token_supplier",
        );
    };
    if !has("security.protocol", "SASL_SSL") {
        return refuse("needs security.protocol=SASL_SSL");
    }
    if get(properties, TOKEN_URL).is_some() {
        return refuse(&format!("signs its own tokens. Remove {TOKEN_URL}"));
    }
    let mut others = properties.clone();
    others.retain(|key, _| !(HANDLER_KEYS.contains(&key.as_str()) && is_handler(key)));
    refuse_other_classes(&others, CLIENT_CLASSES)?;
    match Jaas::of_msk(properties)?.options(Mechanism::OAuthBearer) {
        Some(options) => signer(options).map(Some),
        None => refuse(&format!("needs {CONFIG}={MSK_MODULE} required;")),
    }
}
