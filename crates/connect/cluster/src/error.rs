//! Why the herder did not carry out a request. The messages are the ones that Kafka's REST API gives.

/// Why a request has failed, or at which worker it can succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request has failed.
    #[error("{message}")]
    Failed {
        /// The HTTP status, which is also the `error_code` of the answer.
        status: u16,
        /// The `message` of the answer.
        message: String,
    },
    /// Another worker must handle the request: the leader, or the owner of the connector or task. The value is that
    /// worker's URL, such as `http://10.0.0.1:8083/`, or `None` during a rebalance.
    #[error(
        "Cannot complete request momentarily due to no known leader URL, likely because a rebalance was underway."
    )]
    Forward(Option<String>),
}

impl Error {
    /// An error with this HTTP status.
    pub fn new(status: u16, message: impl Into<String>) -> Error {
        Error::Failed { status, message: message.into() }
    }

    /// The HTTP status of the answer. A request that is not forwarded gets 409.
    pub fn status(&self) -> u16 {
        match self {
            Error::Failed { status, .. } => *status,
            Error::Forward(_) => 409,
        }
    }

    pub(crate) fn internal(message: impl ToString) -> Error {
        Error::new(500, message.to_string())
    }

    pub(crate) fn connector_not_found(name: &str) -> Error {
        Error::new(404, format!("Connector {name} not found"))
    }
}

impl From<connect_worker::Error> for Error {
    fn from(error: connect_worker::Error) -> Error {
        let status = if matches!(error, connect_worker::Error::Invalid(_)) { 400 } else { 500 };
        Error::new(status, error.to_string())
    }
}
