//! Writes when the certificates of the listeners expire.

use std::collections::BTreeMap;
use std::io;

use super::text::Exposition;
use crate::network::transport::Certificate;

pub fn write(certificates: &[Certificate], out: &mut Exposition<'_>) -> io::Result<()> {
    // A trust store holds a renewed authority beside the old one, with the same subject. The later one counts.
    let mut latest = BTreeMap::new();
    for Certificate { listener, subject, not_after_ms } in certificates {
        let known = latest.entry((listener, subject)).or_insert(*not_after_ms);
        *known = (*known).max(*not_after_ms);
    }
    let help = "When a certificate in a listener's key store or trust store expires.";
    out.family("barnabas_tls_certificate_expiry_timestamp_seconds", "gauge", help)?;
    for ((listener, subject), not_after_ms) in latest {
        out.sample(&[("listener", listener), ("subject", subject)], not_after_ms / 1000)?;
    }
    Ok(())
}
