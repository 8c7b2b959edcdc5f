//! The fields of an X.509 certificate that this crate uses. Unlike webpki it reads version 1 too.

use std::sync::OnceLock;
use std::time::{SystemTime, UNIX_EPOCH};

use rustls::pki_types::CertificateDer;
use x509_parser::extensions::{ParsedExtension, PolicyInformation, X509Extension};
use x509_parser::prelude::{ASN1Time, X509Version};

use crate::name::{Constraints, Name};
use crate::suites::Side;
use crate::{Error, subject};

pub(crate) const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A certificate that ends within this time gets a warning.
const EXPIRY_NOTICE_MS: i64 = 30 * DAY_MS;

/// What logs and metrics tell about a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFacts {
    /// As Java's `X500Principal.getName()` prints it.
    pub subject: String,
    pub not_after_ms: i64,
    /// True for a certificate of the trust store, false for one of the key store.
    pub is_trust_anchor: bool,
}

impl CertificateFacts {
    /// Reads a certificate that a peer has presented.
    pub fn of(der: &CertificateDer<'_>) -> Result<CertificateFacts, Error> {
        let certificate =
            Certificate::parse(der).ok_or_else(|| Error("the certificate is damaged".into()))?;
        Ok(certificate.facts(false))
    }
}

/// The four extensions about certificate policies. A policy is the content of its object identifier.
#[derive(Clone, Debug, Default)]
pub(crate) struct Policies {
    pub asserted: Vec<Vec<u8>>,
    /// A policy of the issuer, and an equivalent policy of the subject.
    pub mappings: Vec<(Vec<u8>, Vec<u8>)>,
    pub require_explicit_policy: Option<u32>,
    pub inhibit_policy_mapping: Option<u32>,
    pub inhibit_any_policy: Option<u32>,
}

/// The extension "extended key usage".
#[derive(Clone, Copy, Debug)]
pub(crate) struct Purposes {
    pub any: bool,
    pub server: bool,
    pub client: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Extensions {
    pub is_authority: bool,
    pub path_length_max: Option<u32>,
    pub forbids_signatures: bool,
    pub forbids_issuing: bool,
    pub purposes: Option<Purposes>,
    pub names: Vec<Name>,
    pub constraints: Option<Constraints>,
    pub policies: Policies,
    pub has_unknown_critical: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Certificate {
    pub der: CertificateDer<'static>,
    /// Versions 1 and 2 have no extensions.
    pub is_version_3: bool,
    pub subject: String,
    pub subject_der: Vec<u8>,
    pub issuer_der: Vec<u8>,
    /// The most specific one, if the subject has several.
    pub common_name: Option<String>,
    /// The whole SubjectPublicKeyInfo.
    pub public_key: Vec<u8>,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
    pub extensions: Extensions,
    /// Of the subject and the issuer. An ordinary handshake does not need them.
    canonical_names: OnceLock<Option<[subject::Canonical; 2]>>,
}

impl Certificate {
    /// Ignores bytes after the certificate, where OpenSSL keeps its notes.
    pub fn parse(bytes: &[u8]) -> Option<Certificate> {
        let (rest, parsed) = x509_parser::parse_x509_certificate(bytes).ok()?;
        let is_version_3 = parsed.version() == X509Version::V3;
        if !is_version_3 && !parsed.extensions().is_empty() {
            return None;
        }
        // This fails if an extension occurs twice.
        parsed.extensions_map().ok()?;
        let mut extensions = Extensions::default();
        for extension in parsed.extensions() {
            extensions.add(extension)?;
        }
        let common_name = parsed.subject().iter_common_name().last().and_then(|name| name.as_str().ok());
        Some(Certificate {
            der: bytes.get(..bytes.len() - rest.len())?.to_vec().into(),
            is_version_3,
            subject: subject::print(parsed.subject().as_raw()).ok()?,
            subject_der: parsed.subject().as_raw().to_vec(),
            issuer_der: parsed.issuer().as_raw().to_vec(),
            common_name: common_name.map(str::to_ascii_lowercase),
            public_key: parsed.public_key().raw.to_vec(),
            not_before_ms: parsed.validity().not_before.timestamp().saturating_mul(1000),
            not_after_ms: parsed.validity().not_after.timestamp().saturating_mul(1000),
            extensions,
            canonical_names: OnceLock::new(),
        })
    }

    pub fn is_valid_at(&self, now_ms: i64) -> bool {
        (self.not_before_ms..=self.not_after_ms).contains(&now_ms)
    }

    /// Whether the extensions let this certificate sign other certificates.
    pub fn may_issue(&self) -> bool {
        self.extensions.is_authority && !self.extensions.forbids_issuing
    }

    /// Whether the extended key usage, if there is one, allows this side of a connection.
    pub fn allows_purpose(&self, side: Side) -> bool {
        self.extensions.purposes.is_none_or(|purposes| {
            purposes.any || if side == Side::Server { purposes.server } else { purposes.client }
        })
    }

    /// True for a root, and for the certificate with which an authority signs its own next key.
    pub fn is_self_issued(&self) -> bool {
        self.has_issuer_name_of(self)
    }

    /// Whether the subject of `issuer` is this certificate's issuer, in any spelling. It checks no signature.
    pub fn has_issuer_name_of(&self, issuer: &Certificate) -> bool {
        if self.issuer_der == issuer.subject_der {
            return true;
        }
        match (self.canonical_names(), issuer.canonical_names()) {
            (Some([_, own_issuer]), Some([subject, _])) => own_issuer == subject,
            _ => false,
        }
    }

    /// Whether `name` is the subject or the issuer.
    pub fn has_name(&self, name: &subject::Canonical) -> bool {
        self.canonical_names().is_some_and(|own| own.contains(name))
    }

    fn canonical_names(&self) -> Option<&[subject::Canonical; 2]> {
        let compute = || {
            Some([subject::canonical(&self.subject_der).ok()?, subject::canonical(&self.issuer_der).ok()?])
        };
        self.canonical_names.get_or_init(compute).as_ref()
    }

    pub fn facts(&self, is_trust_anchor: bool) -> CertificateFacts {
        CertificateFacts { subject: self.subject.clone(), not_after_ms: self.not_after_ms, is_trust_anchor }
    }

    /// A warning if the certificate is not valid now, or ends soon. `place` names the setting and the file.
    pub fn validity_warning(&self, place: &str, now_ms: i64) -> Option<String> {
        let (start, end) = (date(self.not_before_ms), date(self.not_after_ms));
        let problem = if now_ms > self.not_after_ms {
            format!("expired on {end}. Renew it")
        } else if now_ms < self.not_before_ms {
            format!("is not valid before {start}. Check this machine's clock")
        } else if self.not_after_ms - now_ms < EXPIRY_NOTICE_MS {
            format!("expires on {end}. Renew it before then")
        } else {
            return None;
        };
        Some(format!("{place}: the certificate '{}' {problem}", self.subject))
    }
}

impl Extensions {
    /// Returns `None` if an extension that restricts the certificate cannot be read.
    fn add(&mut self, extension: &X509Extension<'_>) -> Option<()> {
        match extension.parsed_extension() {
            ParsedExtension::BasicConstraints(basic) => {
                self.is_authority = basic.ca;
                self.path_length_max = basic.path_len_constraint;
            }
            ParsedExtension::KeyUsage(usage) => {
                self.forbids_signatures = !usage.digital_signature();
                self.forbids_issuing = !usage.key_cert_sign();
            }
            ParsedExtension::ExtendedKeyUsage(usage) => {
                self.purposes =
                    Some(Purposes { any: usage.any, server: usage.server_auth, client: usage.client_auth });
            }
            ParsedExtension::SubjectAlternativeName(names) => {
                self.names = names.general_names.iter().map(Name::new).collect();
            }
            ParsedExtension::NameConstraints(_) => {
                self.constraints = Some(Constraints::parse(extension.value))
            }
            ParsedExtension::CertificatePolicies(policies) => {
                self.policies.asserted =
                    policies.iter().map(|policy| policy.policy_id.as_bytes().to_vec()).collect();
                self.has_unknown_critical |= extension.critical && policies.iter().any(has_unknown_qualifier);
            }
            ParsedExtension::PolicyMappings(all) => {
                for mapping in &all.mappings {
                    let from = mapping.issuer_domain_policy.as_bytes().to_vec();
                    self.policies.mappings.push((from, mapping.subject_domain_policy.as_bytes().to_vec()));
                }
            }
            ParsedExtension::PolicyConstraints(constraints) => {
                self.policies.require_explicit_policy = constraints.require_explicit_policy;
                self.policies.inhibit_policy_mapping = constraints.inhibit_policy_mapping;
            }
            ParsedExtension::InhibitAnyPolicy(inhibit) => {
                self.policies.inhibit_any_policy = Some(inhibit.skip_certs)
            }
            // 2.5.29.x of the first five cases.
            _ if matches!(extension.oid.as_bytes(), [0x55, 0x1d, 15 | 17 | 19 | 30 | 37]) => return None,
            _ => self.has_unknown_critical |= extension.critical,
        }
        Some(())
    }
}

/// RFC 5280 defines two qualifiers, 1.3.6.1.5.5.7.2.x: a link and a notice for people. Neither restricts a path.
fn has_unknown_qualifier(policy: &PolicyInformation<'_>) -> bool {
    let mut qualifiers = policy.policy_qualifiers.iter().flatten();
    qualifiers
        .any(|qualifier| !matches!(qualifier.policy_qualifier_id.as_bytes(), [0x2b, 6, 1, 5, 5, 7, 2, 1 | 2]))
}

pub(crate) fn now_ms() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX)
}

/// For example `2027-03-01 12:00 UTC`.
pub(crate) fn date(ms: i64) -> String {
    let Ok(time) = ASN1Time::from_timestamp(ms / 1000).map(|time| time.to_datetime()) else {
        return "an impossible date".into();
    };
    format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute())
}
