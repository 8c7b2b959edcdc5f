//! The producer's properties; names, defaults and limits are those of Kafka's Java client.

use std::time::Duration;

use records::{Codec, Compression};

use super::Partitioner;
use crate::Error;
use crate::cluster::TIMEOUT_MAX;
use crate::config::{RACK, RACK_AWARE, require_rack};
use crate::keys::{ClientKind, check};
use crate::properties::{Properties, PropertyReader, invalid, resolved};

/// How many replicas must have a record before it counts as sent.
///
/// ```
/// # use barnabas_client::*;
/// let config = ProducerConfig { acks: Acks::Leader, idempotence: false, ..Default::default() };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// `acks=0`: the broker does not answer, so records can be lost without an error.
    None,
    /// `acks=1`: the leader has written the records.
    Leader,
    /// `acks=all`: all in-sync replicas have the records.
    All,
}

/// How to choose the partition for a record that does not specify one.
///
/// ```
/// # use barnabas_client::*;
/// let config = ProducerConfig { partitioning: Partitioning::RoundRobin, ..Default::default() };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioning {
    /// By the murmur2 hash of the key. Records without a key go to one partition until a batch is full.
    Default,
    /// One partition after the other. Keys are ignored.
    RoundRobin,
}

/// The settings of a `Producer`. The defaults are those of Kafka's Java client.
///
/// ```
/// # use barnabas_client::*;
/// let config = ProducerConfig::from_properties(&parse_properties(b"batch.size=65536")?)?;
/// assert_eq!(config.batch_bytes, 65536);
/// # Ok::<(), Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct ProducerConfig {
    /// `acks`: when a record counts as delivered.
    pub acks: Acks,
    /// `batch.size`.
    pub batch_bytes: usize,
    /// `linger.ms`.
    pub linger: Duration,
    /// `buffer.memory`: the memory limit for records that are queued or in flight.
    pub buffer_bytes_max: usize,
    /// `max.block.ms`: how long `send` waits for metadata and memory.
    pub max_block: Duration,
    /// `max.request.size`: a larger record is refused.
    pub max_request_bytes: usize,
    /// `max.in.flight.requests.per.connection`: the maximum number of unanswered requests per broker. With
    /// idempotence it is at most 5.
    pub max_in_flight: usize,
    /// `retries`: how many times a batch is resent after retriable errors.
    pub retries: u32,
    /// `delivery.timeout.ms`: a record fails if it is not acknowledged within this time.
    pub delivery_timeout: Duration,
    /// `request.timeout.ms`: sent to the broker as the timeout of each Produce request.
    pub request_timeout: Duration,
    /// `compression.type`, with the level of the codec.
    pub compression: Compression,
    /// `enable.idempotence`: retries neither duplicate nor reorder records. It has no effect with `Acks::None`.
    pub idempotence: bool,
    /// `partitioner.class`: how a record without a partition gets one.
    pub partitioning: Partitioning,
    /// `partitioner.ignore.keys`.
    pub ignore_keys: bool,
    /// librdkafka's `partitioner`, or your own. With `None`, `ClientConfig::default_partitioner` counts, or else that
    /// of Kafka's Java client.
    pub partitioner: Option<Partitioner>,
}

impl Default for ProducerConfig {
    fn default() -> ProducerConfig {
        ProducerConfig {
            acks: Acks::All,
            batch_bytes: 16384,
            linger: Duration::from_millis(5),
            buffer_bytes_max: 32 << 20,
            max_block: Duration::from_secs(60),
            max_request_bytes: 1 << 20,
            max_in_flight: 5,
            retries: i32::MAX as u32,
            delivery_timeout: Duration::from_secs(120),
            request_timeout: Duration::from_secs(30),
            compression: Compression::NONE,
            idempotence: true,
            partitioning: Partitioning::Default,
            ignore_keys: false,
            partitioner: None,
        }
    }
}

/// A broker recognizes the repetition of only this many batches.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

const ACKS: &[(&str, Acks)] =
    &[("all", Acks::All), ("-1", Acks::All), ("0", Acks::None), ("1", Acks::Leader)];

impl ProducerConfig {
    /// Reads Kafka's producer properties. An invalid value gives `Error::Config`. The rack belongs to the
    /// `ClientConfig`.
    pub fn from_properties(properties: &Properties) -> Result<ProducerConfig, Error> {
        let config = ProducerConfig::read(properties)?;
        if properties.contains_key("transactional.id") {
            let text = "This producer does not use transactions: remove transactional.id. In a Rust program, use TransactionalConfig and TransactionalProducer.";
            return Err(Error::Config(text.to_owned()));
        }
        Ok(config)
    }

    /// Reads the properties that are common to transactional and non-transactional producers.
    pub(super) fn read(properties: &Properties) -> Result<ProducerConfig, Error> {
        let properties = &*resolved(properties)?;
        check(&[ClientKind::Producer], properties)?;
        let mut config = ProducerConfig::default();
        let reader = PropertyReader(properties);
        reader.choice("acks", ACKS, &mut config.acks)?;
        reader.size("batch.size", 0, &mut config.batch_bytes)?;
        reader.duration("linger.ms", &mut config.linger)?;
        reader.size("buffer.memory", 0, &mut config.buffer_bytes_max)?;
        reader.duration("max.block.ms", &mut config.max_block)?;
        reader.size("max.request.size", 0, &mut config.max_request_bytes)?;
        reader.size("max.in.flight.requests.per.connection", 1, &mut config.max_in_flight)?;
        let mut retries = config.retries as i32;
        reader.number("retries", 0, &mut retries)?;
        config.retries = retries.unsigned_abs();
        reader.duration("delivery.timeout.ms", &mut config.delivery_timeout)?;
        reader.duration("request.timeout.ms", &mut config.request_timeout)?;
        config.compression = compression(properties)?;
        reader.flag("enable.idempotence", &mut config.idempotence)?;
        reader.flag("partitioner.ignore.keys", &mut config.ignore_keys)?;
        match properties.get("partitioner.class").map(String::as_str) {
            None | Some("") => {}
            Some(class) if class.ends_with("RoundRobinPartitioner") => {
                config.partitioning = Partitioning::RoundRobin;
            }
            Some(class) => {
                return Err(invalid("partitioner.class", class, Some("Class could not be found.")));
            }
        }
        config.partitioner = Partitioner::from_properties(properties)?;
        let mut is_rack_aware = false;
        reader.flag(RACK_AWARE, &mut is_rack_aware)?;
        require_rack(is_rack_aware, properties.get(RACK).map_or("", |rack| rack.trim()))?;
        config.check_idempotence(properties)?;
        config.check_time(properties)?;
        Ok(config)
    }

    /// Disables idempotence if it conflicts with other settings. If the user explicitly set `enable.idempotence`,
    /// returns an error instead.
    fn check_idempotence(&mut self, properties: &Properties) -> Result<(), Error> {
        let wanted = properties.contains_key("enable.idempotence") && self.idempotence;
        let obstacles = [
            (
                self.acks != Acks::All,
                "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence.",
            ),
            (self.retries == 0, "Must set retries to non-zero when using the idempotent producer."),
            (
                self.max_in_flight > IDEMPOTENT_IN_FLIGHT_MAX,
                "Must set max.in.flight.requests.per.connection to at most 5 to use the idempotent producer.",
            ),
        ];
        for (_, text) in obstacles.iter().filter(|(applies, _)| *applies) {
            if wanted {
                return Err(Error::Config((*text).to_owned()));
            }
            self.idempotence = false;
        }
        Ok(())
    }

    /// As in librdkafka, a record may expire before its request does.
    fn check_time(&mut self, properties: &Properties) -> Result<(), Error> {
        let min = self.linger.saturating_add(self.request_timeout);
        if !properties.contains_key("delivery.timeout.ms") {
            self.delivery_timeout = self.delivery_timeout.max(min);
        } else if self.delivery_timeout <= self.linger && self.delivery_timeout < min {
            let text = "delivery.timeout.ms (message.timeout.ms) must be larger than linger.ms.";
            return Err(Error::Config(text.to_owned()));
        }
        Ok(())
    }

    pub(crate) fn check_time_as_in_java(properties: &Properties) -> Result<(), Error> {
        let ProducerConfig { mut linger, mut request_timeout, .. } = ProducerConfig::default();
        let mut delivery_timeout = Duration::MAX;
        let reader = PropertyReader(properties);
        reader.duration("linger.ms", &mut linger)?;
        reader.duration("request.timeout.ms", &mut request_timeout)?;
        reader.duration("delivery.timeout.ms", &mut delivery_timeout)?;
        if properties.contains_key("delivery.timeout.ms") && delivery_timeout < linger + request_timeout {
            let text = "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms";
            return Err(Error::Config(text.to_owned()));
        }
        Ok(())
    }

    /// Replaces values with which a producer cannot work. A program may have set the fields itself.
    pub(super) fn workable(mut self) -> ProducerConfig {
        // Without responses, one lost batch would make the broker refuse all later sequence numbers unnoticed.
        self.idempotence &= self.acks != Acks::None;
        let in_flight_max = if self.idempotence { IDEMPOTENT_IN_FLIGHT_MAX } else { usize::MAX };
        self.max_in_flight = self.max_in_flight.clamp(1, in_flight_max);
        for time in [&mut self.linger, &mut self.max_block, &mut self.delivery_timeout] {
            *time = TIMEOUT_MAX.min(*time);
        }
        self
    }

    pub(crate) fn acks_number(&self) -> i16 {
        match self.acks {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

fn compression(properties: &Properties) -> Result<Compression, Error> {
    let Some(name) = properties.get("compression.type") else { return Ok(Compression::NONE) };
    let codec: Codec = name.parse().map_err(|_| {
        invalid("compression.type", name, Some("String must be one of: none, gzip, snappy, lz4, zstd"))
    })?;
    let key = format!("compression.{name}.level");
    let Some(level) = properties.get(&key) else { return Ok(Compression::new(codec)) };
    let number = level.trim().parse().ok().and_then(|level| Compression::with_level(codec, level));
    number.ok_or_else(|| invalid(&key, level, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<ProducerConfig, Error> {
        ProducerConfig::from_properties(&crate::parse_properties(text.as_bytes()).unwrap())
    }

    #[test]
    fn idempotence_is_turned_off_or_refused() {
        assert!(read("").unwrap().idempotence);
        assert!(!read("acks=1").unwrap().idempotence);
        assert!(!read("retries=0").unwrap().idempotence);
        assert!(read("acks=1\nenable.idempotence=true").is_err());
        assert!(read("max.in.flight.requests.per.connection=6\nenable.idempotence=true").is_err());
    }

    #[test]
    fn values_are_typed() {
        let config = read("acks=0\nlinger.ms=7\ncompression.type=lz4\nbatch.size=1\n").unwrap();
        assert_eq!((config.acks, config.batch_bytes), (Acks::None, 1));
        assert_eq!(config.linger, Duration::from_millis(7));
        assert_eq!(config.compression.codec(), Codec::Lz4);
        assert!(read("compression.type=rar").is_err());
        assert!(read("delivery.timeout.ms=1").is_err());
    }
}
