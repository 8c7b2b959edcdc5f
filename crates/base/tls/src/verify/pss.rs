//! RSA-PSS signatures of certificates (RFC 4055). webpki knows only salts as long as the hash, but OpenSSL 3.0 signs with
//! the longest salt that fits. This file reads the parameters, and aws-lc checks the signature.

use aws_lc_rs::rsa::{RsaParameters, RsaPssSaltLength};
use aws_lc_rs::signature::{
    RSA_PSS_2048_8192_SHA256, RSA_PSS_2048_8192_SHA384, RSA_PSS_2048_8192_SHA512, VerificationAlgorithm,
};
use rustls::CertificateError;

use super::refusal::Refusal;
use crate::ber::{Malformed, Value};

const RSASSA_PSS: &str = "1.2.840.113549.1.1.10";
const MGF1: &str = "1.2.840.113549.1.1.8";

const HASH: u8 = 0xa0;
const MASK: u8 = 0xa1;
const SALT_LENGTH: u8 = 0xa2;
const TRAILER: u8 = 0xa3;
const SALT_BYTES_DEFAULT: u16 = 20;

pub(super) fn is_pss(algorithm: Value<'_>) -> bool {
    identifier(algorithm).is_ok_and(|oid| oid == RSASSA_PSS)
}

/// `public_key` is a SubjectPublicKeyInfo, of an RSA key or of one that is restricted to PSS.
pub(super) fn verify(
    public_key: &[u8],
    algorithm: Value<'_>,
    message: &[u8],
    signature: &[u8],
) -> Result<(), CertificateError> {
    let parameters = parameters(algorithm).map_err(|Malformed| Refusal::PssParameters)?;
    parameters.verify_sig(public_key, message, signature).map_err(|_| CertificateError::BadSignature)
}

fn parameters(algorithm: Value<'_>) -> Result<RsaParameters, Malformed> {
    let ([_, parameters], _) = algorithm.fields()?;
    // The default of both fields is SHA-1, so they must be present.
    let ([hash, mask], optional) = parameters.fields()?;
    let hash = identifier(hash.explicit(HASH)?)?;
    let ([mask_function, mask_hash], _) = mask.explicit(MASK)?.fields()?;
    if mask_function.oid()? != MGF1 || identifier(mask_hash)? != hash {
        return Err(Malformed);
    }
    let mut optional = optional.into_iter().peekable();
    let salt_bytes = match optional.next_if(|field| field.tag == SALT_LENGTH) {
        Some(field) => u16::try_from(field.explicit(SALT_LENGTH)?.number()?).map_err(|_| Malformed)?,
        None => SALT_BYTES_DEFAULT,
    };
    for field in optional {
        if field.explicit(TRAILER)?.number()? != 1 {
            return Err(Malformed);
        }
    }
    let standard = match hash.as_str() {
        "2.16.840.1.101.3.4.2.1" => RSA_PSS_2048_8192_SHA256,
        "2.16.840.1.101.3.4.2.2" => RSA_PSS_2048_8192_SHA384,
        "2.16.840.1.101.3.4.2.3" => RSA_PSS_2048_8192_SHA512,
        _ => return Err(Malformed),
    };
    Ok(standard.copy_with_pss_salt_length(RsaPssSaltLength::Custom(salt_bytes)))
}

fn identifier(algorithm: Value<'_>) -> Result<String, Malformed> {
    let ([oid], _) = algorithm.fields()?;
    oid.oid()
}
