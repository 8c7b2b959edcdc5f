//! Metrics of transactions: of their coordinators, and of the partitions that they write to.

use std::io;

use super::Scrape;
use super::text::Exposition;

pub fn write(scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    let counts = &scrape.metrics.transactions;
    for (name, help, value) in [
        (
            "kafka_server_replicamanager_partitionswithlatetransactionscount",
            "Partitions with a transaction that has been idle for longer than transaction.max.timeout.ms.",
            counts.partitions_with_late_transactions,
        ),
        (
            "kafka_server_replicamanager_produceridcount",
            "Producers that the logs of this broker know.",
            counts.producer_ids,
        ),
        (
            "kafka_coordinator_transaction_transactionmarkerchannelmanager_unknowndestinationqueuesize",
            "Markers that have not reached a leader and will be sent again.",
            counts.marker_retries,
        ),
        (
            "kafka_coordinator_transaction_transactionmarkerchannelmanager_logappendretryqueuesize",
            "Transactions whose last record could not be written yet.",
            counts.completion_retries,
        ),
        (
            "kafka_server_transaction_coordinator_metrics_partition_load_time_max",
            "The longest time that a transaction coordinator took to load, in milliseconds.",
            counts.load_ms_max,
        ),
        (
            "barnabas_transactional_ids",
            "Transactional ids that this broker coordinates.",
            counts.transactional_ids,
        ),
    ] {
        out.gauge(name, help, value)?;
    }
    out.counter(
        "kafka_server_addpartitionstotxnmanager_verificationfailurerate_total",
        "Partitions that a coordinator did not confirm as a part of a transaction.",
        counts.verification_failures,
    )?;
    out.family(
        "kafka_server_addpartitionstotxnmanager_verificationtimems",
        "summary",
        "Milliseconds that the first batch of a transaction waited for its coordinator.",
    )?;
    out.sample_of("_sum", &[], counts.verification_us as f64 / 1000.0)?;
    out.sample_of("_count", &[], counts.verifications)
}
