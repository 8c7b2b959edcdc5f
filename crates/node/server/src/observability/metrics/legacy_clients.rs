//! The metric of clients that use request versions from before Kafka 4. It appears only while there are any.

use std::io;

use actor::legacy_clients::LegacyClients;

use super::text::Exposition;

pub fn write(clients: &LegacyClients, out: &mut Exposition<'_>) -> io::Result<()> {
    if clients.0.is_empty() {
        return Ok(());
    }
    let help = "Requests in versions that Kafka 4 has removed, by client.";
    out.family("kafka_network_requestmetrics_deprecatedrequests_total", "counter", help)?;
    for (request, usage) in &clients.0 {
        out.sample(
            &[
                ("request", &request.api_key),
                ("version", &request.version),
                ("client_id", &request.client_id),
                ("principal", &request.principal),
                ("client_host", &request.host),
            ],
            usage.count,
        )?;
    }
    Ok(())
}
