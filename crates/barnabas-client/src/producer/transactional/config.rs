//! The properties of a transactional producer.

use std::time::Duration;

use crate::config::{RACK, RACK_AWARE};
use crate::properties::{PropertyReader, resolved};
use crate::{Acks, ClientKind, Error, ProducerConfig, Properties, check_properties};

/// The settings of a `TransactionalProducer`.
///
/// ```
/// # use barnabas_client::*;
/// let mut config = TransactionalConfig::new("payments-1");
/// config.transaction_timeout = std::time::Duration::from_secs(10);
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TransactionalConfig {
    /// `transactional.id`: the name of the producer, which stays the same when the program restarts.
    pub transactional_id: String,
    /// `transaction.timeout.ms`: the coordinator aborts a transaction that is open for longer.
    pub transaction_timeout: Duration,
    /// The settings of the underlying producer. `max_block` also limits the time for each coordinator request,
    /// including its retries.
    pub producer: ProducerConfig,
    /// Warnings of `from_properties` about properties that have no effect. `TransactionalProducer::init` passes them to
    /// `ClientConfig::warn`.
    pub warnings: Vec<String>,
    /// The properties that override the rack of the `ClientConfig`.
    pub(super) rack: Properties,
}

impl TransactionalConfig {
    /// Kafka's defaults.
    pub fn new(transactional_id: impl Into<String>) -> TransactionalConfig {
        TransactionalConfig {
            transactional_id: transactional_id.into(),
            transaction_timeout: Duration::from_secs(60),
            producer: ProducerConfig::default(),
            warnings: Vec::new(),
            rack: Properties::new(),
        }
    }

    /// Reads Kafka's producer properties, which must include `transactional.id`.
    pub fn from_properties(properties: &Properties) -> Result<TransactionalConfig, Error> {
        let producer = ProducerConfig::read(properties)?;
        let warnings = check_properties(&[ClientKind::Producer], properties)?;
        let mut config = TransactionalConfig { producer, warnings, ..TransactionalConfig::new("") };
        let properties = resolved(properties)?;
        let reader = PropertyReader(&properties);
        reader.text("transactional.id", &mut config.transactional_id);
        reader.duration("transaction.timeout.ms", &mut config.transaction_timeout)?;
        for key in [RACK, RACK_AWARE] {
            config.rack.extend(properties.get(key).map(|value| (key.to_owned(), value.clone())));
        }
        config.check()?;
        Ok(config)
    }

    pub(super) fn check(&self) -> Result<(), Error> {
        let text = if self.transactional_id.is_empty() {
            "A transactional producer needs a transactional.id."
        } else if !self.producer.idempotence || self.producer.acks != Acks::All {
            "Cannot set a transactional.id without also enabling idempotence."
        } else {
            return Ok(());
        };
        Err(Error::Config(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_need_an_id_and_idempotence() {
        for (text, expected) in [
            ("transactional.id=a", Ok(60_000)),
            ("transactional.id=a\ntransaction.timeout.ms=7", Ok(7)),
            ("", Err("needs a transactional.id")),
            ("transactional.id=", Err("must be non-empty")),
            ("transactional.id=a\nacks=1", Err("idempotence")),
            ("transactional.id=a\nenable.idempotence=false", Err("idempotence")),
            ("transactional.id=a\ntransaction.timeout.ms=-1", Err("transaction.timeout.ms")),
        ] {
            let properties = crate::parse_properties(text.as_bytes()).unwrap();
            match (TransactionalConfig::from_properties(&properties), expected) {
                (Ok(config), Ok(ms)) => assert_eq!(config.transaction_timeout.as_millis(), ms),
                (Err(error), Err(part)) => assert!(error.to_string().contains(part), "{error}"),
                (outcome, _) => panic!("{text}: {outcome:?}"),
            }
        }
    }
}
