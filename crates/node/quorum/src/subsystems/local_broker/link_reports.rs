//! Takes the results of this broker's probes to the active controller, in the header of each heartbeat.

use std::sync::Arc;

use actor::peers::HeaderTags;
use metadata::controller::Controller;
use protocol::extensions::heartbeat::links::{LinkReport, TAG, encode};

use super::LocalBroker;

impl LocalBroker {
    pub fn on_own_links(&mut self, links: Arc<LinkReport>, active: Option<&mut Controller>) {
        self.links = links;
        self.send_soon();
        self.report_links_locally(active);
    }

    pub fn report_links_locally(&self, active: Option<&mut Controller>) {
        if let Some(controller) = active
            && let Some(epoch) = self.epoch()
        {
            controller.links.on_report(self.node.node_id.0, epoch, LinkReport::clone(&self.links));
        }
    }

    pub(super) fn add_link_report(&self, tags: &mut HeaderTags) {
        tags.insert(TAG, encode(&self.links));
    }
}
