//! The sizes of this shard's replicas, which the controller's balancer asks for with a survey in the metadata.

use actor::message::Message;
use metadata::controller::{DirectorySizes, SizeReport};
use metadata::image::MetadataImage;

use super::LogDirectories;
use crate::runtime::Turn;

impl LogDirectories<'_> {
    pub(super) fn send_sizes(&self, turn: &mut Turn, old: &MetadataImage) {
        let survey = |image: &MetadataImage| image.balancer_state().survey();
        let Some(survey) = survey(&self.cluster.image).filter(|new| Some(*new) != survey(old)) else {
            return;
        };
        let mut directories = Vec::new();
        for index in self.logs.directories.indexes().filter(|index| !self.logs.disk.failed.contains(index)) {
            let (Some(started), Some(known)) = (
                self.logs.directories.get(index),
                self.cluster.node.log_directories.get(usize::from(index.0)),
            ) else {
                continue;
            };
            let (capacity_bytes, free_bytes) = started.directory.space().unwrap_or_default();
            let partitions = self.partitions.iter().filter(|partition| partition.directory == index);
            let replicas = partitions.map(|partition| (partition.id, partition.log.stored.size())).collect();
            directories.push(DirectorySizes { id: known.id, capacity_bytes, free_bytes, replicas });
        }
        turn.send_quorum(Message::Sizes(SizeReport { survey, directories }));
    }
}
