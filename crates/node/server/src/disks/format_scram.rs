//! `kafka-storage format --add-scram`: the SCRAM users with which a new cluster starts. Nodes that log in at each other
//! with SCRAM need them. No error repeats a value, because a misplaced comma could make it a part of the password.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use metadata::controller::{SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN, ScramMechanism};
use metadata::features::MetadataVersion;
use protocol::Str;
use protocol::records::metadata::{MetadataRecord, UserScramCredentialRecord};
use sasl::ScramHash;

const KEYS: [&str; 5] = ["name", "password", "saltedpassword", "salt", "iterations"];
const EXAMPLE: &str = "SCRAM-SHA-256=[name=NAME,password=PASSWORD]";

/// One record for each argument.
pub fn records(arguments: &[String], version: MetadataVersion) -> Result<Vec<MetadataRecord>, String> {
    if !arguments.is_empty() && !version.supports_scram() {
        return Err("SCRAM is only supported in metadata.version 3.5-IV2 or later.".to_owned());
    }
    arguments.iter().map(|argument| record(argument).map(MetadataRecord::UserScramCredential)).collect()
}

/// The argument for a user. It has the salted password, because a password may contain commas.
pub fn argument(mechanism: &str, user: &str, password: &str) -> Result<String, String> {
    let hash = ScramHash::of_mechanism(mechanism).ok_or_else(|| format!("{mechanism} is not supported"))?;
    if user.contains(',') {
        return Err(format!("Rename the SCRAM user {user}: the name of a first user cannot contain a comma"));
    }
    let salt = random_salt()?;
    let salted = hash.salted_password(password.as_bytes(), &salt, SCRAM_ITERATIONS_MIN.unsigned_abs());
    let salted = BASE64_STANDARD_NO_PAD.encode(salted);
    let salt = BASE64_STANDARD_NO_PAD.encode(salt);
    Ok(format!("{mechanism}=[name=\"{user}\",salt={salt},saltedpassword={salted}]"))
}

fn record(argument: &str) -> Result<UserScramCredentialRecord, String> {
    let parts =
        argument.trim().split_once("=[").and_then(|(name, rest)| Some((name, rest.strip_suffix(']')?)));
    let (name, list) =
        parts.ok_or_else(|| format!("--add-scram needs the form '{EXAMPLE}', with the quotes"))?;
    let (Some(mechanism), Some(hash)) = (ScramMechanism::from_name(name), ScramHash::of_mechanism(name))
    else {
        return Err(format!("The add-scram mechanism {name} is not supported."));
    };
    let values = values(list)?;
    let user =
        values.get("name").filter(|user| !user.is_empty()).ok_or("You must supply 'name' to add-scram")?;
    let iterations = iterations(values.get("iterations").copied(), name)?;
    let decoded = |key: &str| values.get(key).map(|text| decode(key, text)).transpose();
    let (salt, salted_password) = match (values.get("password"), decoded("salt")?, decoded("saltedpassword")?)
    {
        (Some(&""), ..) => return Err("The 'password' of add-scram is empty".to_owned()),
        (Some(password), salt, _) => {
            let salt = salt.map_or_else(random_salt, Ok)?;
            let salted_password = hash.salted_password(password.as_bytes(), &salt, iterations.unsigned_abs());
            (salt, salted_password)
        }
        (None, Some(salt), Some(salted_password)) => (salt, salted_password),
        (None, None, Some(_)) => {
            return Err("You must supply 'salt' with 'saltedpassword' to add-scram".to_owned());
        }
        (None, _, None) => {
            return Err("You must supply one of 'password' or 'saltedpassword' to add-scram".to_owned());
        }
    };
    Ok(UserScramCredentialRecord {
        name: Str::from(*user),
        mechanism: mechanism as i8,
        salt: salt.into(),
        stored_key: hash.stored_key(&salted_password).into(),
        server_key: hash.server_key(&salted_password).into(),
        iterations,
    })
}

/// Splits `key=value,…`. A value may be in double quotes.
fn values(list: &str) -> Result<BTreeMap<&str, &str>, String> {
    let mut values = BTreeMap::new();
    for item in list.split_terminator(',') {
        let pair = item.split_once('=').map(|(key, value)| (key.trim(), value));
        let Some((key, value)) = pair.filter(|(key, _)| KEYS.contains(key)) else {
            return Err(format!(
                "--add-scram takes key=value for these keys: {}. A value cannot contain a comma",
                KEYS.join(", ")
            ));
        };
        values.insert(key, value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value));
    }
    Ok(values)
}

fn iterations(text: Option<&str>, mechanism: &str) -> Result<i32, String> {
    let bound = |bound: String| {
        Err(format!("The 'iterations' value must be {bound} for add-scram using {mechanism}"))
    };
    match text.map_or(Ok(SCRAM_ITERATIONS_MIN), |text| text.trim().parse()) {
        Err(_) => bound("a number".to_owned()),
        Ok(..SCRAM_ITERATIONS_MIN) => bound(format!(">= {SCRAM_ITERATIONS_MIN}")),
        Ok(iterations @ ..=SCRAM_ITERATIONS_MAX) => Ok(iterations),
        Ok(_) => bound(format!("<= {SCRAM_ITERATIONS_MAX}")),
    }
}

fn decode(key: &str, text: &str) -> Result<Vec<u8>, String> {
    let bytes = BASE64_STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')).ok();
    bytes.filter(|bytes| !bytes.is_empty()).ok_or_else(|| format!("The '{key}' of add-scram is not base64"))
}

/// A salt of letters and digits, like those of Kafka's clients.
fn random_salt() -> Result<Vec<u8>, String> {
    let mut bytes = [0; 25];
    platform::fill_random(&mut bytes).map_err(|error| format!("Cannot generate a salt: {error}"))?;
    Ok(bytes
        .iter()
        .filter_map(|byte| char::from_digit(u32::from(*byte) % 36, 36))
        .map(|one| one as u8)
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The salt is that of RFC 7677, whose password is `pencil`.
    #[test]
    fn a_password_and_its_salted_form_give_the_same_record() {
        let salt = "salt=\"W22ZaJ0SNY7soEsUEjb6gQ==\"";
        let salted = "saltedpassword=xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=";
        let plain = record(&format!("SCRAM-SHA-256=[name=user, password=pencil,{salt}]")).unwrap();
        assert_eq!(plain, record(&format!(" SCRAM-SHA-256=[name=\"user\",{salt},{salted}]")).unwrap());
        assert_eq!((&*plain.name, plain.mechanism, plain.iterations), ("user", 1, 4096));
        assert_eq!(plain.stored_key[..4], [0x58, 0x6e, 0x5d, 0xf2]);
    }

    #[test]
    fn errors_say_what_is_wrong_without_the_password() {
        for (argument, part) in [
            ("SCRAM-SHA-256", "needs the form"),
            ("SCRAM-SHA-256=[name=a,password=hunter", "needs the form"),
            ("SCRAM-SHA-1=[name=a,password=hunter]", "SCRAM-SHA-1 is not supported"),
            ("SCRAM-SHA-256=[password=hunter]", "must supply 'name'"),
            ("SCRAM-SHA-256=[name=a]", "one of 'password' or 'saltedpassword'"),
            ("SCRAM-SHA-256=[name=a,password=]", "is empty"),
            ("SCRAM-SHA-256=[name=a,password=x,hunter]", "cannot contain a comma"),
            ("SCRAM-SHA-256=[name=a,saltedpassword=YQ==]", "must supply 'salt'"),
            (
                "SCRAM-SHA-256=[name=a,salt=YQ,saltedpassword=hunter!]",
                "'saltedpassword' of add-scram is not base64",
            ),
            ("SCRAM-SHA-512=[name=a,password=hunter,iterations=4095]", ">= 4096"),
            ("SCRAM-SHA-512=[name=a,password=hunter,iterations=16385]", "<= 16384"),
        ] {
            let error = record(argument).unwrap_err();
            assert!(error.contains(part) && !error.contains("hunter"), "{argument}: {error}");
        }
    }
}
