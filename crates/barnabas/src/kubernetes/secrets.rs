//! Generates the passwords and certificates of a release. An existing secret is never changed. Helm's templates cannot
//! promise that, because tools such as Argo CD render them without access to the cluster.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use tls::{Authority, Validity};

use super::api::Api;
use crate::secure::{CERTIFICATE_DAYS, NODE_USER, password};

const KEY: &str = "ca.key";
/// The random part of the authority's name.
const ID: &str = "id";

pub fn create_password(api: &Api, name: &str) -> Result<String> {
    if api.secret(name)?.is_some() {
        return Ok(format!("The secret {name} exists."));
    }
    api.create_secret(name, &json!({ "password": password()? }))?;
    Ok(format!("Created the secret {name}."))
}

/// The certificate has a secret of its own, so that clients can mount it without the key.
pub fn create_authority(api: &Api, name: &str, key_name: &str) -> Result<String> {
    let key_secret = api.secret(key_name)?;
    if api.secret(name)?.is_some() {
        ensure!(
            key_secret.is_some(),
            "the secret {key_name} is missing. Restore it, or delete the secret {name} too for a new CA"
        );
        return Ok(format!("The secret {name} exists."));
    }
    let authority = if let Some(secret) = key_secret {
        let read = |key| entry(&secret, key).with_context(|| format!("the secret {key_name} lacks {key}"));
        Authority::of_cluster(&read(ID)?, Some(&read(KEY)?))?
    } else {
        let id = server::format::random_id();
        let authority = Authority::of_cluster(&id, None)?;
        api.create_secret(key_name, &json!({ ID: id, KEY: authority.key_pem() }))?;
        authority
    };
    api.create_secret(name, &json!({ "ca.crt": authority.certificate_pem() }))?;
    Ok(format!("Created the secret {name}."))
}

pub fn issue(directory: &Path, hosts: &[String]) -> Result<String> {
    let read = |name: &str| {
        let path = directory.join(name);
        std::fs::read_to_string(&path).with_context(|| path.display().to_string())
    };
    let authority = Authority::of_cluster(&read(ID)?, Some(&read(KEY)?))?;
    let hosts = Vec::from_iter(hosts.iter().map(String::as_str));
    Ok(authority.issue(NODE_USER, &hosts, Validity::days(CERTIFICATE_DAYS))?.key_store_pem())
}

fn entry(secret: &Value, key: &str) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(secret["data"][key].as_str()?).ok()?).ok()
}
