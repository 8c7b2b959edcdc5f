//! All configs of brokers, topics, groups and client metrics: their definitions, parsing, effective values and typed
//! forms. Error messages are Kafka's, because tools and users rely on them.

pub mod authorizer;
pub mod broker;
pub mod describe;
pub mod dynamic;
mod entry;
pub mod group;
mod listener;
pub mod registry;
pub mod resource;
pub mod safe_defaults;
mod schema_validation;
mod static_config;
mod static_rules;
pub mod synonyms;
mod tables;
pub(crate) mod tiered_topic;
pub mod topic;
mod topic_config;
mod topic_policy;
mod topic_validation;
pub mod unsupported;

pub use entry::{ConfigLayers, ConfigSource, Entry, Properties, Synonym};
pub use listener::{Listener, ListenerSecurity, SecurityProtocol, Voter};
pub use registry::{Scope, lookup};
pub use schema_validation::{NO_REGISTRY_ADVICE, SubjectStrategy};
pub use settings::{ConfigError, Definition, Importance, Kind, UpdateMode, Value, definition, did_you_mean};
pub(crate) use settings::{error, suggestion, value};
pub use static_config::{Roles, StaticConfig, unknown_names};
pub use topic_config::{CleanupPolicy, CompressionType, TimestampType, TopicConfig};
pub use topic_policy::{TopicPolicy, is_match};
