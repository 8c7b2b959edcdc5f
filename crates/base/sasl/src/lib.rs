//! The SASL mechanisms of Kafka, for servers and for clients, and the JAAS lines that configure them.
//!
//! A client has a [`Login`], and an [`Exchange`] for each connection. A server has a [`Verifier`] for each mechanism of a
//! listener, and a [`Session`] for each connection. Both only turn bytes into bytes: the caller carries them.

mod client;
mod error;
mod jaas;
mod kerberos;
mod mechanism;
mod msk;
mod oauth;
mod plain;
mod properties;
mod scram;
mod server;

pub use client::{Exchange, Login, user_info};
pub use error::Error;
pub use jaas::{java_option, java_options, java_options_from_environment, login_modules, password_module};
pub use kerberos::KerberosRules;
pub use mechanism::MECHANISMS;
pub use msk::{MskTokens, set_msk_signer};
pub use oauth::{KeySet, KeySource};
pub use properties::{Properties, listener_properties};
pub use scram::{ScramCredential, ScramHash, TokenCredential};
pub use server::{Context, Failure, Identity, Session, Step, Verifier};
