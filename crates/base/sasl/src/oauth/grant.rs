//! Asks a token endpoint for a token: with a client secret (RFC 6749, section 4.4), or with an assertion (RFC 7523).

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::assertion::Assertion;
use super::endpoint::Endpoint;
use super::message::is_token;
use crate::jaas::Options;
use crate::mechanism::kafka_class;
use crate::properties::{flag, get};
use crate::{Error, Properties};

const CLIENT_ID: &str = "sasl.oauthbearer.client.credentials.client.id";
const CLIENT_SECRET: &str = "sasl.oauthbearer.client.credentials.client.secret";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');

pub(super) struct Grant {
    pub endpoint: Box<Endpoint>,
    /// The fields of the form that are the same in each request.
    fields: Vec<(&'static str, String)>,
    proof: Proof,
}

enum Proof {
    /// The value of the header `Authorization`.
    Secret(String),
    Assertion {
        field: &'static str,
        assertion: Assertion,
    },
}

pub(super) struct Granted {
    pub token: String,
    pub expires_in_seconds: Option<i64>,
}

impl Grant {
    pub fn new(endpoint: Box<Endpoint>, properties: &Properties, options: &Options) -> Result<Grant, Error> {
        let setting = |key: &str, option: &str| get(properties, key).or_else(|| get(options, option));
        let client_id = setting(CLIENT_ID, "clientId");
        let mut fields = vec![("grant_type", "client_credentials")];
        let proof = if kafka_class(properties, "sasl.oauthbearer.jwt.retriever.class")
            == Some("JwtBearerJwtRetriever")
        {
            fields = vec![("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")];
            Proof::Assertion { field: "assertion", assertion: Assertion::new(properties)? }
        } else if Assertion::is_configured(properties) {
            fields.push(("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"));
            fields.extend(client_id.map(|id| ("client_id", id)));
            Proof::Assertion { field: "client_assertion", assertion: Assertion::new(properties)? }
        } else {
            let (id, secret) = client_id.zip(setting(CLIENT_SECRET, "clientSecret")).ok_or_else(|| {
                Error::Config(format!(
                    "The token endpoint needs {CLIENT_ID} and {CLIENT_SECRET}, or an assertion \
                     (sasl.oauthbearer.assertion.*)"
                ))
            })?;
            let is_escaped = flag(properties, "sasl.oauthbearer.header.urlencode")?;
            let pair =
                [id, secret].map(|part| if is_escaped { escape(part) } else { part.to_owned() }).join(":");
            Proof::Secret(format!("Basic {}", BASE64_STANDARD.encode(pair)))
        };
        fields.extend(setting("sasl.oauthbearer.scope", "scope").map(|scope| ("scope", scope)));
        let fields = fields.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
        Ok(Grant { endpoint, fields, proof })
    }

    /// Makes one request.
    pub fn request(&self, now_ms: i64) -> Result<Granted, Error> {
        let mut fields = self.fields.clone();
        let mut authorization = None;
        match &self.proof {
            Proof::Secret(header) => authorization = Some(header.as_str()),
            Proof::Assertion { field, assertion } => fields.push((field, assertion.create(now_ms)?)),
        }
        let form: Vec<String> =
            fields.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect();
        let body = self.endpoint.post(&form.join("&"), authorization)?;
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        let mut tokens = ["access_token", "id_token"].into_iter().filter_map(|name| answer[name].as_str());
        let token = tokens.find(|token| is_token(token.trim()));
        let token = token
            .ok_or_else(|| Error::Config(self.endpoint.says("has not sent JSON with an access_token")))?;
        let expires_in = &answer["expires_in"];
        let expires_in_seconds = expires_in.as_i64().or_else(|| expires_in.as_str()?.parse().ok());
        Ok(Granted { token: token.trim().to_owned(), expires_in_seconds })
    }
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string().replace("%20", "+")
}
