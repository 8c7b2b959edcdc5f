//! The timeout of a call, which starts again whenever the call moves data. No rate is assumed, because any number of
//! calls can share a link.

use std::time::Duration;

use http_client::streaming::Progress;

use crate::cloud::with_failure_record;
use crate::{Error, Location, Result};

tokio::task_local! {
    static PROGRESS: Progress;
}

/// That of the current call.
pub fn progress() -> Progress {
    PROGRESS.try_with(Progress::clone).unwrap_or_default()
}

pub async fn within<T>(
    location: &Location,
    timeout: Duration,
    call: impl Future<Output = Result<T>>,
    explain: impl FnOnce() -> String,
) -> Result<T> {
    // Each layer around the call would hold a copy of its large future.
    let call = Box::pin(call);
    let limited = async {
        progress().timeout(timeout, call).await.unwrap_or_else(|| {
            let millis = timeout.as_millis();
            let cause = explain();
            Err(Error::Timeout(format!("a call to {location} has made no progress for {millis} ms. {cause}")))
        })
    };
    PROGRESS.scope(Progress::default(), with_failure_record(limited)).await
}
