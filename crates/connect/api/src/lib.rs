//! What a connector, a converter and a transform are written against. `docs/connect/write-a-connector.md` is the guide.
//!
//! A connector and each of its tasks run on a thread of their own, inside a tokio `LocalSet`. Their futures need not be
//! `Send`, they may call `spawn_local`, and a task that blocks holds up only itself.

// The futures of the traits never leave their thread, so they need no `Send` bound.
#![allow(async_fn_in_trait)]

mod config;
mod context;
mod converter;
mod data;
pub mod erased;
mod error;
pub mod exact;
mod health;
pub mod java;
mod loss;
mod metrics;
mod names;
mod plugins;
mod position;
mod record;
mod regex;
mod sink;
mod source;
pub mod testing;
#[cfg(test)]
mod tests;
mod transform;
pub mod values;
mod warning;

pub use bigdecimal::{self, BigDecimal};
pub use client::{Bytes, Properties, RecordMetadata, Str, TimestampType, TopicPartition};
pub use config::{CheckedKey, Config, ConfigDef, Key, Refusal, UnknownKey, Width};
pub use context::{
    ClusterView, ConnectorContext, OffsetReader, OffsetStore, SinkContext, SinkRequest, SourceContext,
};
pub use converter::{Converted, Converter, HeaderConverter, Role};
pub use data::{Data, Decimal, Field, Logical, Map, Schema, SchemaBuilder, Struct, Type, Value};
pub use error::{Error, ErrorKind, Result};
pub use health::{Health, HealthLog, Retry};
pub use loss::{ACCEPT_LOSSES, AcceptedLosses, Loss, refusal};
pub use metrics::{Gauge, Metrics, Sample};
pub use names::Names;
pub use plugins::{BARNABAS_VERSION, KAFKA_VERSION, Plugin, PluginKind, Plugins};
pub use position::{JsonMap, Position, SourceOffset, SourcePartition};
pub use record::{Header, Origin, Record, SinkRecord, SourceRecord, TransactionEnd};
pub use regex::Regex;
pub use settings::{ConfigError, Importance, Kind as ConfigType, Value as ConfigValue};
pub use sink::{SinkConnector, SinkOffsetChanges, SinkOffsets, SinkTask};
pub use source::{Acknowledgement, SourceConnector, SourceOffsetChanges, SourceTask};
pub use transform::{Outcome, Predicate, Transform};
pub use warning::{Warning, WarningKind, WarningOrigin};
