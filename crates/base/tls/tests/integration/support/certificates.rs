//! Makes certificates of any form, also those that no careful authority would sign.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::RsaPssSaltLength;
use aws_lc_rs::signature::{RsaKeyPair, RsaSignatureEncoding};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, DistinguishedName, DnType, DnValue, IsCa, Issuer,
    KeyPair, SigningKey,
};
use tls::Properties;

use super::extensions::{SEQUENCE, der};
use super::properties;

/// A certificate before it is signed. It is valid from 1975 to 4096 and has no extensions.
#[derive(Clone)]
pub struct Draft {
    parameters: CertificateParams,
    is_version_1: bool,
}

#[derive(Clone)]
pub struct Signed {
    parameters: CertificateParams,
    key_pem: String,
    /// This certificate, then all its issuers.
    pub chain: Vec<Vec<u8>>,
}

pub fn named(common_name: &str) -> Draft {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, common_name);
    Draft { parameters, is_version_1: false }
}

impl Draft {
    pub fn with(mut self, change: impl FnOnce(&mut CertificateParams)) -> Draft {
        change(&mut self.parameters);
        self
    }

    pub fn authority(self) -> Draft {
        self.with(|it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained))
    }

    pub fn hosts(self, hosts: &[&str]) -> Draft {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        self.with(|it| it.subject_alt_names = CertificateParams::new(hosts).unwrap().subject_alt_names)
    }

    pub fn extended(self, extensions: &[CustomExtension]) -> Draft {
        self.with(|it| it.custom_extensions.extend_from_slice(extensions))
    }

    pub fn expired(self) -> Draft {
        self.with(|it| it.not_after = rcgen::date_time_ymd(2020, 2, 3))
    }

    pub fn version_1(self) -> Draft {
        Draft { is_version_1: true, ..self }
    }

    pub fn self_signed(self) -> Signed {
        self.self_signed_with(KeyPair::generate().unwrap().serialize_pem())
    }

    /// The key has 2048 bits.
    pub fn self_signed_with_rsa(self) -> Signed {
        self.self_signed_with(include_str!("../../../testdata/openssl/rsa.key").into())
    }

    fn self_signed_with(self, key_pem: String) -> Signed {
        let issuer =
            Signed { parameters: self.parameters.clone(), key_pem: key_pem.clone(), chain: Vec::new() };
        self.sign(key_pem, &issuer)
    }

    pub fn signed_by(self, issuer: &Signed) -> Signed {
        self.sign(KeyPair::generate().unwrap().serialize_pem(), issuer)
    }

    fn sign(self, key_pem: String, issuer: &Signed) -> Signed {
        let signer = Issuer::from_params(&issuer.parameters, KeyPair::from_pem(&issuer.key_pem).unwrap());
        let der =
            self.parameters.signed_by(&KeyPair::from_pem(&key_pem).unwrap(), &signer).unwrap().der().to_vec();
        let der = if self.is_version_1 { to_version_1(&der, signer.key()) } else { der };
        Signed { parameters: self.parameters, key_pem, chain: [&[der], issuer.chain.as_slice()].concat() }
    }
}

/// Removes the version and the extensions, and signs again. Newer releases of OpenSSL write only version 3.
fn to_version_1(certificate: &[u8], key: &KeyPair) -> Vec<u8> {
    let outer = fields(certificate);
    let signed = der(SEQUENCE, &fields(&outer[0])[1..7]);
    let signature = key.sign(&signed).unwrap();
    der(SEQUENCE, &[signed, outer[1].clone(), bit_string(signature)])
}

fn fields(sequence: &[u8]) -> Vec<Vec<u8>> {
    yasna::parse_der(sequence, |all| all.collect_sequence_of(|field| field.read_der())).unwrap()
}

fn bit_string(bytes: Vec<u8>) -> Vec<u8> {
    der(3, &[vec![0], bytes])
}

pub fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}

impl Signed {
    /// The same authority, which writes another name into the certificates that it signs.
    pub fn signing_as(&self, common_name: &str) -> Signed {
        let mut changed = self.clone();
        let name = DnValue::PrintableString(common_name.try_into().unwrap());
        changed.parameters.distinguished_name.push(DnType::CommonName, name);
        changed
    }

    /// The certificate names the algorithm `declared`, whichever `hash` and `salt_bytes` its signature has.
    pub fn signed_again_with_pss(
        &self,
        issuer: &Signed,
        declared: &[u8],
        hash: &RsaSignatureEncoding,
        salt_bytes: u16,
    ) -> Signed {
        let mut signed = fields(&fields(&self.chain[0])[0]);
        signed[2] = declared.to_vec();
        let signed = der(SEQUENCE, &signed);
        let key =
            RsaKeyPair::from_pkcs8(&KeyPair::from_pem(&issuer.key_pem).unwrap().serialize_der()).unwrap();
        // aws-lc takes only a static reference.
        let encoding =
            Box::leak(Box::new(hash.copy_with_pss_salt_length(RsaPssSaltLength::Custom(salt_bytes))));
        let mut signature = vec![0; key.public_modulus_len()];
        key.sign(&*encoding, &SystemRandom::new(), &signed, &mut signature).unwrap();
        let mut changed = self.clone();
        changed.chain[0] = der(SEQUENCE, &[signed, declared.to_vec(), bit_string(signature)]);
        changed
    }

    pub fn key_store(&self) -> Properties {
        let chain: String = self.chain.iter().map(|der| pem("CERTIFICATE", der)).collect();
        properties(&[
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.key", &self.key_pem),
            ("ssl.keystore.certificate.chain", &chain),
        ])
    }

    /// A trust store with this certificate alone.
    pub fn trust_store(&self) -> Properties {
        let own = pem("CERTIFICATE", &self.chain[0]);
        properties(&[("ssl.truststore.type", "PEM"), ("ssl.truststore.certificates", &own)])
    }
}
