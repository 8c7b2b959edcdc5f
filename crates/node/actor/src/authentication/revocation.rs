//! Finds the connections whose SCRAM credential or delegation token was deleted. A changed password ends none. Two checks
//! in a row must miss the credential, because some tools change one by deleting and adding it.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::image::MetadataImage;
use protocol::Str;
use protocol::records::metadata::{DelegationTokenRecord, UserScramCredentialRecord};

use super::credentials::code_of;
use super::{Authenticator, Login};
use crate::config::NodeConfig;
use crate::connection::ClientConnection;
use crate::event::ConnectionId;

const INTERVAL_US: u64 = 3_000_000;

#[derive(Default)]
pub(super) struct Revocations {
    /// The credentials that were last seen.
    scram: Arc<BTreeMap<(Str, i8), UserScramCredentialRecord>>,
    tokens: Arc<BTreeMap<Str, DelegationTokenRecord>>,
    pub check_us: Option<u64>,
}

impl Authenticator {
    /// Called for each new image.
    pub fn watch_credentials(&mut self, image: &MetadataImage, now_us: u64) {
        let known = &mut self.revocations;
        if Arc::ptr_eq(&known.scram, &image.scram) && Arc::ptr_eq(&known.tokens, &image.delegation_tokens) {
            return;
        }
        let has_deletion = known.scram.keys().any(|key| !image.scram.contains_key(key))
            || known.tokens.keys().any(|id| !image.delegation_tokens.contains_key(id));
        if has_deletion {
            known.check_us.get_or_insert(now_us + INTERVAL_US);
        }
        known.scram = Arc::clone(&image.scram);
        known.tokens = Arc::clone(&image.delegation_tokens);
    }

    /// Returns the connections that the actor must close.
    pub fn take_revoked(
        &mut self,
        now_us: u64,
        connections: &mut BTreeMap<ConnectionId, ClientConnection>,
    ) -> Vec<ConnectionId> {
        let mut revoked = Vec::new();
        if self.revocations.check_us.take_if(|due_us| *due_us <= now_us).is_none() {
            return revoked;
        }
        for (id, connection) in connections {
            let Some(login) = &mut connection.login else { continue };
            let user = connection.principal.strip_prefix("User:").unwrap_or_default();
            let is_revoked = self.revocations.lacks_credential(login, user)
                && (login.token_id.is_some() || !is_user_of_nodes(&self.node, user));
            if is_revoked && login.is_revoked {
                revoked.push(*id);
            } else if is_revoked {
                self.revocations.check_us = Some(now_us + INTERVAL_US);
            }
            login.is_revoked = is_revoked;
        }
        revoked
    }
}

impl Revocations {
    fn lacks_credential(&self, login: &Login, user: &str) -> bool {
        if let Some(id) = &login.token_id {
            return !self.tokens.contains_key(&Str::from(id));
        }
        let code = login.mechanism.as_ref().and_then(|mechanism| code_of(mechanism.verifier.mechanism()));
        code.is_some_and(|code| !self.scram.contains_key(&(Str::from(user), code)))
    }
}

/// Without the nodes' connections, the cluster could not even add their user again.
fn is_user_of_nodes(node: &NodeConfig, user: &str) -> bool {
    let lines = node.properties.iter().filter(|(key, _)| key.ends_with("sasl.jaas.config"));
    let mut options = lines.flat_map(|(_, line)| line.split([' ', ';']));
    options.any(|option| {
        option.strip_prefix("username=").is_some_and(|name| name.trim_matches(['"', '\'']) == user)
    })
}
