//! What the mechanisms need from the node: the time, random bytes, and the credentials in the metadata image.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::controller::ScramMechanism;
use metadata::image::MetadataImage;
use platform::Time;
use protocol::Str;
use protocol::records::metadata::UserScramCredentialRecord;
use sasl::{KeySet, ScramCredential, ScramHash, TokenCredential};

use super::Authenticator;

/// The fewest iterations that clients accept. A token's HMAC cannot be guessed, so more would protect nothing.
const TOKEN_ITERATIONS: u32 = 4096;

/// The keys of OAuth providers, by JWKS URL.
pub(super) type KeySets = BTreeMap<String, Arc<KeySet>>;

/// The SCRAM credentials of the delegation tokens that clients have used, by token id and mechanism. Deriving one takes
/// milliseconds.
pub(super) type DerivedCredentials = RefCell<BTreeMap<(Str, i8), ScramCredential>>;

pub(super) struct Credentials<'a> {
    pub authenticator: &'a Authenticator,
    pub image: &'a MetadataImage,
    pub now: Time,
}

impl sasl::Context for Credentials<'_> {
    fn now_ms(&self) -> i64 {
        self.now.wall_ms
    }

    fn fill_random(&mut self, bytes: &mut [u8]) {
        (self.authenticator.node.settings.fill_secure_random)(bytes);
    }

    fn scram(&self, mechanism: &str, user: &str) -> Option<ScramCredential> {
        scram_credential(&self.image.scram, mechanism, user)
    }

    fn token(&self, mechanism: &str, token_id: &str) -> Option<TokenCredential> {
        let key = self.authenticator.node.settings.delegation_token_key.as_ref()?;
        let (hash, code) = (ScramHash::of_mechanism(mechanism)?, code_of(mechanism)?);
        let tokens = &self.image.delegation_tokens;
        let (id, token) = tokens.get_key_value(&Str::from(token_id))?;
        let mut derived = self.authenticator.derived.borrow_mut();
        // Each token has at most two credentials. Beyond twice that, most are those of removed tokens.
        if derived.len() > tokens.len() * 4 {
            derived.retain(|(id, _), _| tokens.contains_key(id));
        }
        let derive = || hash.credential(key.password(id).as_bytes(), id.as_bytes(), TOKEN_ITERATIONS);
        Some(TokenCredential {
            credential: derived.entry((id.clone(), code)).or_insert_with(derive).clone(),
            owner: token.owner.to_string(),
            expires_ms: token.expiration_timestamp.min(token.max_timestamp),
        })
    }

    fn keys(&self, url: &str) -> Option<Arc<KeySet>> {
        self.authenticator.keys.get(url).cloned()
    }

    fn any_scram(&self, mechanism: &str) -> Option<ScramCredential> {
        let code = code_of(mechanism)?;
        self.image.scram.values().find(|record| record.mechanism == code).map(credential)
    }

    fn cluster_id(&self) -> String {
        self.authenticator.node.cluster_id.to_string()
    }
}

/// Looks a user up among the SCRAM credentials of a metadata image.
pub fn scram_credential(
    stored: &BTreeMap<(Str, i8), UserScramCredentialRecord>,
    mechanism: &str,
    user: &str,
) -> Option<ScramCredential> {
    stored.get(&(Str::from(user), code_of(mechanism)?)).map(credential)
}

/// The number of a SCRAM mechanism in the metadata.
pub(super) fn code_of(mechanism: &str) -> Option<i8> {
    ScramMechanism::from_name(mechanism).map(|mechanism| mechanism as i8)
}

fn credential(record: &UserScramCredentialRecord) -> ScramCredential {
    ScramCredential {
        salt: record.salt.to_vec(),
        stored_key: record.stored_key.to_vec(),
        server_key: record.server_key.to_vec(),
        iterations: u32::try_from(record.iterations).unwrap_or(0),
    }
}
