//! The SCRAM credentials of a controller that has just started. It applies its log only when a leader has told it what
//! is committed, but the controllers have to log in at each other to elect that leader. Until then it uses the
//! credentials at the end of its own log, or those of the bootstrap checkpoint if the cluster is new.

use actor::config::NodeConfig;
use metadata::image::{Delta, MetadataImage};
use protocol::records::metadata::MetadataRecord;
use raft::RaftLog;
use types::Offset;

use super::Listener;
use crate::log::batches::{self, LogRecord};
use crate::log::load::OpenError;
use crate::log::metadata_log::MetadataLog;
use crate::subsystems::images::Images;

const READ_BYTES: usize = 8 << 20;

/// Returns an image with the credentials, or `None` if no controller listener uses SASL. `snapshot` is the state before
/// `offset`.
pub(crate) fn read(
    node: &NodeConfig,
    log: &mut MetadataLog,
    (snapshot, mut offset): (&MetadataImage, Offset),
    bootstrap: &[MetadataRecord],
) -> Result<Option<MetadataImage>, OpenError> {
    if !node.listeners.iter().any(|listener| listener.is_controller && listener.requires_login()) {
        return Ok(None);
    }
    let (features, scram) = (snapshot.features.clone(), snapshot.scram.clone());
    let mut image = MetadataImage { features, scram, ..MetadataImage::default() };
    while offset < log.end_offset() {
        let bytes = log.read(offset, READ_BYTES)?;
        let read = batches::read_all(&bytes, |_, record| {
            if let LogRecord::Data(record) = record {
                apply(&mut image, &record);
            }
            Ok(())
        });
        read.map_err(|error| OpenError::Content(error.to_string()))?;
        let next = records::Batches::new(&bytes).flatten().last().map(|batch| batch.next_offset());
        let Some(next) = next.filter(|next| *next > offset) else { break };
        offset = next;
    }
    if image.finalized_metadata_version().is_none() {
        bootstrap.iter().for_each(|record| apply(&mut image, record));
    }
    Ok(Some(image))
}

fn apply(image: &mut MetadataImage, record: &MetadataRecord) {
    if let MetadataRecord::FeatureLevel(_)
    | MetadataRecord::UserScramCredential(_)
    | MetadataRecord::RemoveUserScramCredential(_) = record
    {
        // An invalid record stops the node when it is committed and applied.
        let _ = image.apply(record, 0, &mut Delta::default());
    }
}

impl Listener {
    /// Switches to the credentials of the committed metadata as soon as this node has applied it.
    pub fn drop_early_credentials(&mut self, images: &Images, high_watermark: Offset) {
        if self.early_credentials.is_some()
            && high_watermark > Offset(0)
            && images.applied() >= high_watermark
            && images.head().finalized_metadata_version().is_some()
        {
            self.early_credentials = None;
        }
    }
}
