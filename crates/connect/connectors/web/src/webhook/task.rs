//! The task: it runs the server, hands the requests to the worker, and passes each acknowledgement back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use barnabas_http::{Certificates, Limits, Security, Service};
use connect_api::{
    Acknowledgement, Config, ConfigError, Error, Record, Result, SourceContext, SourceOffset,
    SourcePartition, SourceRecord, SourceTask,
};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::handler::{Inbox, PARSED_BYTES_MAX, Rules, Waiter, handle};
use crate::keys::{count, tls_settings};

/// The offset only pairs an acknowledgement with its request. A task never resumes from it.
const NUMBER: &str = "request";
/// Connections beside those that wait for Kafka. They are idle, or are told to come again.
const SPARE_CONNECTIONS: usize = 128;
/// The time for the last answers to leave.
const LAST_ANSWERS: Duration = Duration::from_millis(100);

pub struct WebhookTask {
    queue: mpsc::UnboundedReceiver<(Record, Waiter)>,
    waiters: BTreeMap<i64, Waiter>,
    last_number: i64,
    partition: SourcePartition,
    server: JoinSet<()>,
}

impl SourceTask for WebhookTask {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<WebhookTask> {
        let ((sender, queue), pending) =
            (mpsc::unbounded_channel(), count(&config, "webhook.max.pending.requests"));
        let inbox = Inbox {
            rules: Rules::new(&config)?,
            places: Arc::new(Semaphore::new(pending)),
            memory: Arc::new(Semaphore::new(PARSED_BYTES_MAX)),
            queue: sender,
            health: context.health().clone(),
        };
        let limits = Limits {
            connections: pending + SPARE_CONNECTIONS,
            body_bytes: count(&config, "webhook.max.body.bytes"),
            idle_time: Duration::from_secs(30),
            ..Limits::default()
        };
        let router = Router::new().fallback(handle).with_state(Arc::new(inbox));
        let (service, security) = (Service { router, is_public: |_| false, limits }, security(&config)?);
        let address @ (host, port) =
            (config.string("webhook.listen.address"), config.integer("webhook.port") as u16);
        let listener = TcpListener::bind(address).await;
        let listener = listener
            .map_err(|error| Error::failed(format_args!("Cannot listen on {host}:{port}: {error}")))?;
        let mut server = JoinSet::new();
        server.spawn_local(barnabas_http::serve(listener, service, security));
        let partition = SourcePartition::new([("webhook", config.string("topic"))]);
        Ok(WebhookTask { queue, waiters: BTreeMap::new(), last_number: 0, partition, server })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        // Acknowledgements come only between two polls.
        let wait = Duration::from_millis(if self.waiters.is_empty() { 1000 } else { 1 });
        let mut requests = Vec::new();
        let _ = timeout(wait, self.queue.recv_many(&mut requests, 1000)).await;
        // A sender that has got 503 sends its request again.
        requests.retain(|(_, waiter)| !waiter.answer.is_closed());
        let number = |(record, waiter): (Record, Waiter)| {
            self.last_number += 1;
            self.waiters.insert(self.last_number, waiter);
            record.at(&self.partition, SourceOffset::number(NUMBER, self.last_number))
        };
        Ok(requests.into_iter().map(number).collect())
    }

    fn acknowledged(&mut self, Acknowledgement { position, metadata }: Acknowledgement<'_>) {
        let number = position.and_then(|position| position.offset.get_i64(NUMBER));
        if let Some(waiter) = number.and_then(|number| self.waiters.remove(&number)) {
            // The sender may have gone.
            let _ = waiter.answer.send(metadata);
        }
    }

    async fn stop(&mut self) {
        self.queue.close();
        while self.queue.try_recv().is_ok() {}
        self.waiters.clear();
        sleep(LAST_ANSWERS).await;
        self.server.shutdown().await;
    }
}

/// `None` without any `webhook.ssl.*` key.
pub fn security(config: &Config) -> Result<Option<Security>, ConfigError> {
    let settings = tls_settings(config, "webhook.");
    if settings.values().all(|value| value.trim().is_empty()) {
        return Ok(None);
    }
    let certificates = Certificates::load(settings)
        .map_err(|error| ConfigError::about("webhook.ssl.keystore.location", error.to_string()))?;
    Ok(Some(Security::https(certificates)))
}
