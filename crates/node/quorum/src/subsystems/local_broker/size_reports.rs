//! Collects the sizes of this broker's replicas from its shards, and takes them to the active controller in the header
//! of a heartbeat. The report is repeated for as long as the survey is in the metadata.

use std::sync::Arc;

use actor::peers::HeaderTags;
use actor::turn::Turn;
use metadata::controller::Controller;
use protocol::extensions::heartbeat::sizes::{SizeReport, TAG, encode};

use super::LocalBroker;
use crate::subsystems::images::Images;

const REPEAT_US: u64 = 1_000_000;

#[derive(Debug, Default)]
pub(super) struct SizeReports {
    report: SizeReport,
    /// The number of shards whose sizes are in `report`.
    shards: usize,
    send_at_us: u64,
}

impl LocalBroker {
    pub fn on_shard_sizes(&mut self, part: SizeReport, shards: usize, active: Option<&mut Controller>) {
        let own = &mut self.size_reports;
        if part.survey < own.report.survey {
            return;
        }
        if part.survey > own.report.survey {
            *own = SizeReports::default();
            own.report.survey = part.survey;
        }
        for mut directory in part.directories {
            match own.report.directories.iter_mut().find(|known| known.id == directory.id) {
                Some(known) => known.replicas.append(&mut directory.replicas),
                None => own.report.directories.push(directory),
            }
        }
        own.shards += 1;
        if own.shards < shards {
            return;
        }
        match active {
            Some(controller) => {
                let report = Arc::new(std::mem::take(own).report);
                controller.on_size_report(self.node.node_id.0, report);
            }
            None => self.send_soon(),
        }
    }

    pub(super) fn add_size_report(&mut self, tags: &mut HeaderTags, images: &Images, turn: &Turn<'_>) {
        let own = &mut self.size_reports;
        if own.shards < images.shards().max(1) {
            return;
        }
        if images.head().balancer_state().survey() != Some(own.report.survey) {
            *own = SizeReports::default();
        } else if own.send_at_us <= turn.now.monotonic_us {
            own.send_at_us = turn.now.monotonic_us.saturating_add(REPEAT_US);
            tags.insert(TAG, encode(&own.report));
        }
    }
}
