//! Reads the file of a store. The content tells the format, whatever the type setting says.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use super::contents::{Contents, Fault};
use super::encryption::Budget;
use super::{jks, pem, pkcs12};
use crate::certificate::Certificate;
use crate::error::refuse;
use crate::settings::{is_one_of, value};
use crate::{Error, Properties};

const FILE_BYTES_MAX: u64 = 16 << 20;

/// Refuses types that are not files of a known format, such as PKCS11. `prefix` is `ssl.keystore` or `ssl.truststore`.
pub(super) fn check_type(properties: &Properties, prefix: &str) -> Result<(), Error> {
    match value(properties, &format!("{prefix}.type")) {
        Some(name) if !is_one_of(name, &["JKS", "PKCS12", "PEM", "JCEKS"]) => {
            refuse!(
                "{prefix}.type is '{name}'. Barnabas reads stores of the types PKCS12, JKS, JCEKS and PEM"
            )
        }
        _ => Ok(()),
    }
}

pub(super) fn read_file(path: &Path, password: Option<&str>, budget: &mut Budget) -> Result<Contents, Fault> {
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)).map_err(
        |error| {
            Fault::Other(format!("cannot read the file: {error}. Check the path and the file's permissions"))
        },
    )?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(Fault::Other("the file has more than 16 MiB, which no store has. Check the path".into()));
    }
    parse(&bytes, password, budget)
}

fn parse(bytes: &[u8], password: Option<&str>, budget: &mut Budget) -> Result<Contents, Fault> {
    if jks::has_magic(bytes) {
        return jks::read(bytes, password);
    }
    // An ASN.1 sequence with a long or indefinite length. No text starts like that.
    if let [0x30, 0x80..=0x84, ..] = bytes {
        return match Certificate::parse(bytes) {
            Some(only) => Ok(Contents { certificates: vec![only], trusted: vec![0], keys: Vec::new() }),
            None => pkcs12::read(bytes, password, budget),
        };
    }
    // Comments between certificates may be in any encoding.
    let text = text::decode(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned());
    if text::trim(&text).is_empty() {
        return Err(Fault::Other("the file is empty".into()));
    }
    if !text.contains("-BEGIN") {
        return Err(Fault::Other(
            "the file is not a store in the format PKCS12, JKS or PEM. Check the path".into(),
        ));
    }
    pem::read(&text)
}

/// Names the setting of a file, and the file. People also paste PEM text there, which must not reach a log.
pub(super) fn place(key: &str, location: &str) -> Result<String, Error> {
    if location.contains("-BEGIN") {
        refuse!(
            "{key} must be the path of a file. PEM text belongs in ssl.keystore.key, ssl.keystore.certificate.chain \
             or ssl.truststore.certificates"
        );
    }
    Ok(format!("{key} ({location})"))
}

/// `password_key` names the setting with the password that was tried, or that is missing.
pub(super) fn describe(fault: Fault, place: &str, properties: &Properties, password_key: &str) -> Error {
    Error(match fault {
        Fault::Damaged => format!("{place}: the store is damaged or incomplete. Copy or export it again"),
        Fault::WrongPassword if value(properties, password_key).is_some() => {
            format!("{place}: {password_key} is wrong, or the store is damaged")
        }
        Fault::WrongPassword => format!("{place}: a password is needed. Set {password_key}"),
        Fault::Other(reason) => format!("{place}: {reason}"),
    })
}
