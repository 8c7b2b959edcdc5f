//! Errors for records that contradict the image. A node that finds one stops, as in Kafka, because its view of the
//! cluster is wrong.

use types::Uuid;

#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ApplyError {
    #[error("topic {name} already exists")]
    TopicExists { name: String },
    #[error("unknown topic id {topic_id}")]
    UnknownTopicId { topic_id: Uuid },
    #[error("unknown partition {topic_id}:{partition}")]
    UnknownPartition { topic_id: Uuid, partition: i32 },
    #[error("broker {broker_id} is not registered")]
    UnknownBroker { broker_id: i32 },
    #[error("broker {broker_id} is registered with epoch {registered}, not {epoch}")]
    WrongBrokerEpoch { broker_id: i32, epoch: i64, registered: i64 },
    #[error("directory {directory} of broker {broker_id} belongs to broker {owner}")]
    DirectoryTaken { directory: Uuid, broker_id: i32, owner: i32 },
    #[error("partition {topic_id}:{partition} has {replicas} replicas and {directories} directories")]
    DirectoryCount { topic_id: Uuid, partition: i32, replicas: usize, directories: usize },
    #[error("feature {name} cannot have level {level}")]
    FeatureLevel { name: String, level: i16 },
    #[error("the next producer id cannot decrease from {present} to {next}")]
    ProducerIdsGoBack { present: i64, next: i64 },
    #[error("cannot remove the SCRAM credential of {name}: it does not exist")]
    UnknownScramCredential { name: String },
    #[error("cannot remove the access control entry {id}: it does not exist")]
    UnknownAcl { id: Uuid },
    #[error("controller {controller_id} is not registered")]
    UnknownController { controller_id: i32 },
    #[error("invalid metadata transaction: {0}")]
    Transaction(&'static str),
    #[error("unknown leader recovery state {0}")]
    LeaderRecoveryState(i8),
    #[error("unknown value {0} in a broker registration change")]
    RegistrationChange(i8),
}
