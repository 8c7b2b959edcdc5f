//! The metrics of logins, for each listener and thread.

use std::io;

use actor::authentication::LoginCounts;
use actor::event::ListenerId;

use super::Scrape;
use super::text::Exposition;

/// The end of a metric's name, its help text, and its value.
type Counter = (&'static str, &'static str, fn(&LoginCounts) -> u64);

const COUNTERS: [Counter; 5] = [
    ("successful_authentication_total", "Successful authentications.", |counts| counts.successful),
    ("failed_authentication_total", "Failed authentications and TLS handshakes.", |counts| counts.failed),
    ("successful_reauthentication_total", "Renewed SASL sessions.", |counts| {
        counts.successful_reauthentications
    }),
    ("failed_reauthentication_total", "Failed renewals of SASL sessions.", |counts| {
        counts.failed_reauthentications
    }),
    ("expired_connections_killed_count", "Connections closed after their SASL session.", |counts| {
        counts.expired
    }),
];

pub fn write(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in COUNTERS {
        out.family(&format!("kafka_server_socket_server_metrics_{name}"), "counter", help)?;
        for (id, listener) in (0..=u16::MAX).map(ListenerId).zip(scrape.listeners.iter()) {
            for (thread, (_, traffic)) in scrape.traffic.iter().enumerate() {
                let count = traffic.logins.get(&id).map_or(0, value);
                out.sample(&[("listener", listener), ("networkProcessor", &thread)], count)?;
            }
        }
    }
    Ok(())
}
