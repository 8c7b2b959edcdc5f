//! Sends requests to the coordinator of one transactional id or group, and looks the coordinator up again when it
//! moves.

use std::time::Duration;

use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use protocol::{ApiRequest, ErrorCode, Str};
use tokio::sync::Mutex;

use crate::boxed::BoxFuture;
use crate::raw::{Connection, CoordinatorKind};
use crate::{Cluster, Error, retry};

/// Stop at version 5, because version 6 is for two-phase commit (KIP-939), which is not finished in Kafka.
const INIT_PRODUCER_ID_VERSION_MAX: i16 = 5;

pub struct Coordinator {
    cluster: Cluster,
    kind: CoordinatorKind,
    pub key: Str,
    /// The time limit for one request, including all of its retries.
    time_limit: Duration,
    connection: Mutex<Option<Connection>>,
}

impl Coordinator {
    pub fn new(cluster: &Cluster, kind: CoordinatorKind, key: &str, time_limit: Duration) -> Coordinator {
        Coordinator {
            cluster: cluster.clone(),
            kind,
            key: key.into(),
            time_limit,
            connection: Mutex::default(),
        }
    }

    /// Sends the request, retrying until it succeeds or fails permanently. `error_code` extracts the error from a
    /// response. Returns the response and the connection on which it arrived.
    pub async fn call<R: ApiRequest>(
        &self,
        request: &R,
        version_max: i16,
        error_code: fn(&R::Response) -> i16,
    ) -> Result<(R::Response, Connection), Error> {
        let attempt = || async {
            let mut known = self.connection.lock().await;
            let connection = match known.take().filter(|connection| !connection.is_closed()) {
                Some(open) => open,
                None => self.cluster.coordinator(self.kind, &self.key).await?,
            };
            let response = connection.call_at_most(request, version_max).await?;
            let code = error_code(&response);
            if !matches!(code.into(), ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) {
                *known = Some(connection.clone());
            }
            Error::check(code, None).map(|()| (response, connection))
        };
        retry::within(self.cluster.config(), self.time_limit, attempt).await
    }

    /// Bumps the producer epoch of the transactional id, which ends any open transaction. If the `current` producer id
    /// and epoch are given, the coordinator rejects the request when a newer producer has already taken over.
    pub fn init_producer_id(
        &self,
        transaction_timeout: Duration,
        current: Option<(i64, i16)>,
    ) -> BoxFuture<'_, Result<(InitProducerIdResponse, Connection), Error>> {
        Box::pin(async move {
            let (producer_id, producer_epoch) = current.unwrap_or((-1, -1));
            let request = InitProducerIdRequest {
                transactional_id: Some(self.key.clone()),
                transaction_timeout_ms: i32::try_from(transaction_timeout.as_millis()).unwrap_or(i32::MAX),
                producer_id,
                producer_epoch,
                ..Default::default()
            };
            self.call(&request, INIT_PRODUCER_ID_VERSION_MAX, |response| response.error_code).await
        })
    }
}
