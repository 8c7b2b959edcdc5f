//! Reads PEM text. It does not depend on lines, because properties files and environment variables turn line ends into
//! spaces, into `\n`, or into nothing.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rustls::pki_types::PrivateKeyDer;

use super::cipher::Cipher;
use super::contents::{Contents, Fault, Secret, StoredKey};

pub(super) const DSA_REFUSAL: &str = "a private key is a DSA key, which TLSv1.3 and Barnabas do not support. Make a \
                                      new key with keytool's -keyalg RSA or -keyalg EC";

pub(super) fn read(text: &str) -> Result<Contents, Fault> {
    let text = text.replace("\\r", " ").replace("\\n", " ");
    let mut contents = Contents::default();
    let mut secrets = Vec::new();
    for block in text.split("-BEGIN").skip(1) {
        let (label, body) = split(block)?;
        match label.as_str() {
            "CERTIFICATE" | "X509CERTIFICATE" | "TRUSTEDCERTIFICATE" => {
                let position = contents.add_certificate(&decode(body)?)?;
                contents.trusted.push(position);
            }
            "ENCRYPTEDPRIVATEKEY" => secrets.push(Secret::Encrypted(decode(body)?)),
            "PRIVATEKEY" | "RSAPRIVATEKEY" | "ECPRIVATEKEY" => secrets.push(secret(body)?),
            "DSAPRIVATEKEY" => return Err(Fault::Other(DSA_REFUSAL.into())),
            _ => {}
        }
    }
    let candidates = 0..contents.certificates.len();
    let stored = |secret| StoredKey { secret, leaf: None, candidates: candidates.clone() };
    contents.keys = secrets.into_iter().map(stored).collect();
    Ok(contents)
}

/// Takes the keys of one text and the certificates of the other. Both may be the same file.
pub(super) fn read_pair(key: &str, chain: &str) -> Result<Contents, Fault> {
    let mut contents = read(chain)?;
    contents.keys = read(key)?.keys;
    for key in &mut contents.keys {
        key.candidates = 0..contents.certificates.len();
    }
    Ok(contents)
}

/// Splits what follows `BEGIN` into the label without spaces, and the body.
fn split(block: &str) -> Result<(String, &str), Fault> {
    let parts = block.split_once('-').and_then(|(label, rest)| Some((label, rest.split_once("-END")?.0)));
    let incomplete = || {
        Fault::Other(
            "the PEM text has a BEGIN line without an END line. In a properties file, end each \
                                      line of the value but the last with a backslash"
                .into(),
        )
    };
    let (label, body) = parts.ok_or_else(incomplete)?;
    Ok((label.split_whitespace().collect(), body.trim_matches('-')))
}

fn decode(body: &str) -> Result<Vec<u8>, Fault> {
    let compact: String = body.split_whitespace().map(text::trim).collect();
    STANDARD_NO_PAD.decode(compact.trim_end_matches('=')).map_err(|_| {
        Fault::Other("the PEM text is damaged: it is not Base64 between BEGIN and END. Copy it again".into())
    })
}

fn secret(body: &str) -> Result<Secret, Fault> {
    let Some((_, header)) = body.split_once("DEK-Info:") else {
        return PrivateKeyDer::try_from(decode(body)?).map(Secret::Plain).map_err(|_| Fault::Damaged);
    };
    let (name, rest) = header.split_once(',').ok_or(Fault::Damaged)?;
    let cipher = match name.trim() {
        "AES-128-CBC" => Cipher::Aes { key_bytes: 16 },
        "AES-192-CBC" => Cipher::Aes { key_bytes: 24 },
        "AES-256-CBC" => Cipher::Aes { key_bytes: 32 },
        "DES-EDE3-CBC" => Cipher::TripleDes,
        _ => return Err(super::encryption::unsupported("the cipher in DEK-Info")),
    };
    let (hex, data) = rest.split_at_checked(2 * cipher.iv_bytes()).ok_or(Fault::Damaged)?;
    let byte = |at: usize| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
    let iv = (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>().ok_or(Fault::Damaged)?;
    Ok(Secret::Traditional { cipher, iv, data: decode(data)? })
}
