//! PLAIN (RFC 4616): the client sends `authorization id NUL user NUL password`, and the server compares the password
//! with the option `user_<name>` of its JAAS line.

use std::collections::BTreeMap;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Digest, SHA256, digest};

use crate::Error;
use crate::jaas::{self, Account, Jaas};
use crate::mechanism::Mechanism;
use crate::server::{Identity, OTHER_AUTHORIZATION_ID, Refusal};

pub(crate) fn message(account: &Account) -> Vec<u8> {
    format!("\0{}\0{}", account.user, account.password).into_bytes()
}

/// The users of a listener. Digests have one length, so the time of a comparison does not tell a password's length.
pub(crate) struct Users(BTreeMap<String, Digest>);

impl Users {
    pub fn new(jaas: &Jaas, warnings: &mut Vec<String>) -> Result<Users, Error> {
        let options = jaas.options(Mechanism::Plain);
        let options =
            options.ok_or_else(|| jaas::missing(Mechanism::Plain, "its users", r#"user_NAME="PASSWORD""#))?;
        let users = options.iter().filter_map(|(key, password)| {
            Some((key.strip_prefix("user_")?.to_owned(), digest(&SHA256, password.as_bytes())))
        });
        let users = Users(users.collect());
        if users.0.is_empty() {
            warnings
                .push(r#"PLAIN has no users: add user_NAME="PASSWORD" to its sasl.jaas.config"#.to_owned());
        }
        Ok(users)
    }

    pub fn verify(&self, message: &[u8]) -> Result<Identity, Refusal> {
        let parts: Vec<&[u8]> = message.splitn(5, |byte| *byte == 0).take(4).collect();
        let [authorization_id, user, password] = parts[..] else {
            let count = parts.len();
            return Err(Refusal::told(format!(
                "Invalid SASL/PLAIN response: expected 3 tokens, got {count}"
            )));
        };
        if user.is_empty() {
            return Err(Refusal::told("Authentication failed: username not specified"));
        }
        let name = String::from_utf8_lossy(user);
        if password.is_empty() {
            return Err(Refusal::told("Authentication failed: password not specified").of(&name));
        }
        let given = digest(&SHA256, password);
        let expected = self.0.get(name.as_ref());
        let is_equal = verify_slices_are_equal(given.as_ref(), expected.unwrap_or(&given).as_ref()).is_ok();
        if !is_equal || expected.is_none() {
            let reason = if expected.is_some() { "the password is wrong" } else { "the user does not exist" };
            return Err(Refusal::new(reason)
                .telling("Authentication failed: Invalid username or password")
                .of(&name));
        }
        if !authorization_id.is_empty() && authorization_id != user {
            return Err(Refusal::told(OTHER_AUTHORIZATION_ID).of(&name));
        }
        Ok(Identity::user(&name, None))
    }
}
