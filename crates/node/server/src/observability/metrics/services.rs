//! Metrics of the processes in which the node's services run.

use std::collections::BTreeMap;
use std::io;

use super::ServiceStatus;
use super::process::Stat;
use super::text::Exposition;

/// The name, the type, the help text and the value of a metric.
type Family = (&'static str, &'static str, &'static str, fn(&ServiceStatus) -> f64);

const FAMILIES: [Family; 5] = [
    ("barnabas_service_running", "gauge", "Whether the service has a process.", |status| {
        u8::from(status.pid.is_some()).into()
    }),
    ("barnabas_service_failures_total", "counter", "Processes that have failed.", |status| {
        status.failures as f64
    }),
    ("barnabas_service_cpu_seconds_total", "counter", "Processor time of the current process.", |status| {
        status.pid.map_or(0.0, |pid| Stat::of(pid).cpu_seconds())
    }),
    ("barnabas_service_memory_bytes", "gauge", "The memory that counts towards the limit.", |status| {
        status.memory_bytes as f64
    }),
    (
        "barnabas_service_memory_limit_bytes",
        "gauge",
        "The memory at which the process is killed.",
        |status| status.memory_bytes_max as f64,
    ),
];

pub fn write(services: &BTreeMap<&'static str, ServiceStatus>, out: &mut Exposition<'_>) -> io::Result<()> {
    if services.is_empty() {
        return Ok(());
    }
    for (name, kind, help, value) in FAMILIES {
        out.family(name, kind, help)?;
        for (service, status) in services {
            out.sample(&[("service", service)], value(status))?;
        }
    }
    Ok(())
}
