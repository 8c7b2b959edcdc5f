//! The signed requests that other workers send to the leader.

use serde_json::Value;

use super::Herder;
use crate::fencing::fence_round;
use crate::publisher::write_tasks;
use crate::rules::config_record::properties;
use crate::{Error, Signature};

impl Herder {
    /// `POST /connectors/{name}/tasks`, with the body as it has arrived.
    pub async fn put_task_configs(
        &self,
        name: &str,
        body: &[u8],
        signature: Option<Signature>,
    ) -> Result<(), Error> {
        self.verify(body, signature, "externally setting task configurations").await?;
        let tasks = serde_json::from_slice::<Vec<Value>>(body).ok();
        let tasks = tasks.and_then(|tasks| tasks.iter().map(properties).collect());
        let tasks = tasks.ok_or_else(|| Error::new(400, "The body must be a JSON array of task configs"))?;
        write_tasks(&self.shared, name, tasks).await
    }

    /// `PUT /connectors/{name}/fence`, with the body as it has arrived.
    pub async fn fence_zombies(
        &self,
        name: &str,
        body: &[u8],
        signature: Option<Signature>,
    ) -> Result<(), Error> {
        self.verify(body, signature, "exactly-once source connectors").await?;
        fence_round(&self.shared, name).await
    }

    async fn verify(&self, body: &[u8], signature: Option<Signature>, feature: &str) -> Result<(), Error> {
        let Some(distributed) = &self.shared.distributed else {
            return Err(Error::internal(format!(
                "Kafka Connect in standalone mode does not support {feature}."
            )));
        };
        self.started().await?;
        // Kafka skips this check unless all members allow the protocol `sessioned`. These requests need no login, so any
        // member could then open them to all callers. Kafka's workers sign under every protocol if there is a key.
        let rules = &distributed.config.keys;
        self.shared.read(|local| rules.verify(local.configs.session_key.as_ref(), body, signature.as_ref()))
    }
}
