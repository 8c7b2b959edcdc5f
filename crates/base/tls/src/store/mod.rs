//! Key stores and trust stores. The readers of the formats (`pem`, `pkcs12`, `jks`) yield `Contents`, from which `keys`
//! takes the private keys with their chains, and `trusted` the certificates to trust.

mod cipher;
mod contents;
mod encryption;
mod jks;
mod keys;
mod pem;
mod pkcs12;
mod source;
mod trusted;

pub use keys::private_key;
pub(crate) use keys::{Identity, KeyStore};
pub(crate) use trusted::TrustStore;
pub use trusted::trusted_certificates;
