//! Compares the passwords with which a new node logs in with the SCRAM users that a restore gives its cluster.

use client::protocol::records::metadata::MetadataRecord;
use metadata::configs::StaticConfig;
use metadata::controller::ScramMechanism;
use sasl::{ScramCredential, ScramHash};

/// Of several records for a user, the last one counts.
pub fn warnings(config: &StaticConfig, records: &[&MetadataRecord]) -> Vec<String> {
    let mut all = config.given.clone();
    // The start of the node reports a JAAS file that cannot be read.
    all.extend(sasl::java_options_from_environment().unwrap_or_default());
    let logins = [
        (
            config.roles.broker.then_some(&config.inter_broker_listener),
            "sasl.mechanism.inter.broker.protocol",
        ),
        (config.controller_listener_names.first(), "sasl.mechanism.controller.protocol"),
    ];
    let mut warnings = Vec::new();
    for (listener, key) in logins {
        if let (Some(listener), Some(mechanism)) = (listener, all.get(key).map(|name| name.trim()))
            && config.listener_security.get(listener).is_some_and(|protocol| protocol.has_sasl())
            && let Ok(login) = sasl::user_info(&sasl::listener_properties(&all, listener, mechanism))
        {
            warnings.extend(mismatch(mechanism, &login, records));
        }
    }
    warnings.dedup();
    warnings
}

fn mismatch(mechanism: &str, login: &str, records: &[&MetadataRecord]) -> Option<String> {
    let hash = ScramHash::of_mechanism(mechanism)?;
    let (user, password) = login.split_once(':')?;
    let credential = records.iter().rev().find_map(|record| match record {
        MetadataRecord::UserScramCredential(stored)
            if stored.name.as_str() == user
                && ScramMechanism::from_wire(stored.mechanism) == ScramMechanism::from_name(mechanism) =>
        {
            Some(ScramCredential {
                salt: stored.salt.to_vec(),
                stored_key: stored.stored_key.to_vec(),
                server_key: stored.server_key.to_vec(),
                iterations: stored.iterations.unsigned_abs(),
            })
        }
        _ => None,
    });
    let problem = match credential {
        Some(credential) if hash.is_password(&credential, password.as_bytes()) => return None,
        Some(_) => "has another password",
        None => "does not exist",
    };
    Some(format!(
        "this node cannot log in to the restored cluster, where its user {user} {problem}. Give the nodes the original's \
         login, or restore all of them into empty directories with --add-scram '{mechanism}=[name={user},password=PASSWORD]'. \
         Other users, such as admin, also have their old passwords"
    ))
}

#[cfg(test)]
mod tests {
    use client::protocol::records::metadata::UserScramCredentialRecord;

    use super::*;

    #[test]
    fn only_the_last_password_of_the_user_and_the_mechanism_matches() {
        let [old, new] = [b"old", b"new"].map(|password| {
            let credential = ScramHash::Sha256.credential(password, b"salt", 1);
            MetadataRecord::UserScramCredential(UserScramCredentialRecord {
                name: "node".into(),
                mechanism: 1,
                salt: credential.salt.into(),
                stored_key: credential.stored_key.into(),
                server_key: credential.server_key.into(),
                iterations: 1,
            })
        });
        for (mechanism, login, warns) in [
            ("SCRAM-SHA-256", "node:new", false),
            ("SCRAM-SHA-256", "node:old", true),
            ("SCRAM-SHA-256", "other:new", true),
            ("SCRAM-SHA-512", "node:new", true),
            ("PLAIN", "node:old", false),
        ] {
            assert_eq!(mismatch(mechanism, login, &[&old, &new]).is_some(), warns, "{mechanism} {login}");
        }
    }
}
