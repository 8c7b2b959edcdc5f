//! Mirrors: copies of another cluster's topics with the same offsets (decision 0031). Everything here is a client of the
//! two clusters. Each broker's service copies the partitions that it leads, one of them also copies everything else and
//! ends mirrors, and `operations` has what the tools do.

mod contents;
mod coordinator;
mod copier;
pub mod defects;
mod destination;
mod error;
pub mod operations;
mod plan;
mod report;
mod requests;
mod service;
mod settings;
mod source;
mod status;

pub use self::settings::{RESTORE_SOURCE, Settings};
pub use destination::{Destination, MirroredTopic, Mirrors};
pub use error::{Error, Result};
pub use mirror_rules::CLIENT_ID;
pub use plan::Plan;
pub use report::ReportLine;
pub use service::serve;
pub use source::Source;
pub use status::{MirrorStatus, TopicStatus};
