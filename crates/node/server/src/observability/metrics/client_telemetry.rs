//! The metrics that clients have pushed, and the counts of their pushes.

use std::io;

use telemetry::Snapshot;

use super::text::{Exposition, Label};

pub fn write(snapshot: &Snapshot, out: &mut Exposition<'_>) -> io::Result<()> {
    let Snapshot { counts, bytes, instances } = snapshot;
    out.gauge(
        "kafka_server_client_metrics_instance_count",
        "Client instances that the broker knows.",
        instances.len(),
    )?;
    out.gauge("barnabas_client_metrics_bytes", "Memory of the metrics that clients have pushed.", bytes)?;
    for (name, help, value) in [
        ("kafka_server_client_metrics_plugin_export_count", "Pushes that were accepted.", counts.pushes),
        (
            "kafka_server_client_metrics_plugin_error_count",
            "Pushes that could not be decoded.",
            counts.malformed_pushes,
        ),
        (
            "kafka_server_client_metrics_throttle_count",
            "Telemetry requests that came before their interval had passed.",
            counts.early_requests,
        ),
        (
            "kafka_server_client_metrics_unknown_subscription_request_count",
            "Pushes for an outdated subscription.",
            counts.unknown_subscriptions,
        ),
        (
            "barnabas_client_metrics_dropped_points_total",
            "Data points that were beyond a limit, of an unsupported type, or not requested.",
            counts.dropped_points,
        ),
    ] {
        out.counter(name, help, value)?;
    }
    write_pushed(snapshot, out)
}

fn write_pushed(snapshot: &Snapshot, out: &mut Exposition<'_>) -> io::Result<()> {
    let mut samples = Vec::new();
    for pushed in &snapshot.instances {
        samples.extend(pushed.values.iter().map(|(series, value)| (series, &pushed.identity, *value)));
    }
    // Sort by name, because the Prometheus text format requires all samples of a metric to be adjacent.
    samples.sort_by_key(|&(series, ..)| &series.name);
    let mut family = "";
    for (series, identity, value) in samples {
        if series.name != family {
            family = &series.name;
            let kind = if family.ends_with("_total") { "counter" } else { "gauge" };
            out.family(family, kind, "Pushed by clients.")?;
        }
        let labels = identity.iter().chain(&series.labels);
        let labels: Vec<Label<'_>> = labels.map(|(name, text)| (name.as_str(), text as _)).collect();
        // Use `Debug`, which writes extreme values with an exponent. `Display` would write hundreds of digits.
        out.sample(&labels, format_args!("{value:?}"))?;
    }
    Ok(())
}
