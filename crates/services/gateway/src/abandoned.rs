//! Gives up expensive work whose caller has gone.

use barnabas_http::Hangup;

use crate::ApiError;

/// Drops `work` when the client of the current request has closed its connection. Only for work that is safe to drop.
pub async fn unless_abandoned<T>(work: impl Future<Output = T>) -> Result<T, ApiError> {
    let text = "The work was stopped, because the client has closed its side of the connection.";
    tokio::select! {
        biased;
        result = work => Ok(result),
        () = Hangup::current().wait() => Err(ApiError::new(408, text)),
    }
}
