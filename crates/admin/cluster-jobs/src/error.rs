//! Why a job was not started or changed, by what the caller can do about it.

#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The job is impossible or unsafe. The text says what to change.
    #[error("{0}")]
    Refused(String),
    /// Another job is in the way. The same call may succeed when that has ended.
    #[error("{0}")]
    Conflict(String),
    /// The controllers or the brokers are Apache Kafka, or an older release.
    #[error("This cluster has no balancer, because it runs Apache Kafka or an older release of Barnabas.")]
    NoBalancer,
    #[error(transparent)]
    Request(#[from] client::Error),
}
