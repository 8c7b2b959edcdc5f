//! What the herder needs from the process around it: an HTTP client and the log levels.

use std::pin::Pin;

use crate::Error;

/// The header with the signature of a request between workers.
pub const SIGNATURE_HEADER: &str = "X-Connect-Authorization";
/// The header with the algorithm of that signature.
pub const SIGNATURE_ALGORITHM_HEADER: &str = "X-Connect-Request-Signature-Algorithm";

/// The values of the two headers that sign a request between workers (KIP-507).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The value of `SIGNATURE_ALGORITHM_HEADER`.
    pub algorithm: String,
    /// The value of `SIGNATURE_HEADER`, in base64.
    pub value: String,
}

/// A request to the leader: `POST connectors/{name}/tasks` or `PUT connectors/{name}/fence`.
#[derive(Clone, PartialEq, Eq)]
pub struct InternalRequest {
    /// `POST` or `PUT`.
    pub method: &'static str,
    /// The URL that the leader advertises, such as `http://10.0.0.1:8083/`.
    pub worker_url: String,
    /// The path below that URL, percent-encoded and without a leading slash. MirrorMaker's dedicated mode puts
    /// `{source}/{target}/` in front of it.
    pub path: String,
    /// JSON, or empty. The signature covers exactly these bytes.
    pub body: Vec<u8>,
    /// `None` if the group has no session key.
    pub signature: Option<Signature>,
}

/// The outcome of an `InternalRequest`.
pub type InternalAnswer = Pin<Box<dyn Future<Output = Result<(), Error>> + Send>>;

/// The services of the process that runs a distributed worker.
pub trait Surroundings: Send + Sync {
    /// Sends the request once. An answer other than 2xx is an `Error::Failed` with its status and message, and a worker
    /// that cannot be reached is one with status 500.
    fn send(&self, request: InternalRequest) -> InternalAnswer;

    /// Sets a log level of this process, because a worker has received the request with `scope=cluster`. The level
    /// comes from the config topic and may be invalid.
    fn set_log_level(&self, logger: &str, level: &str);
}
