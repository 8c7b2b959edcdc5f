//! The connection of a client to the active controller, for one request at a time. The client tries the controllers in
//! turn. A deposed controller may still answer from old metadata, so each request notes what its controller knew.

use std::sync::Arc;

use actor::response_error::first_error;
use metadata::image::MetadataImage;
use protocol::{ErrorCode, Request};

use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::world::MachineIndex;

/// A request that waits for its answer.
pub struct Asked<Q> {
    pub subject: Q,
    /// The newest image when the request was sent.
    pub image: Arc<MetadataImage>,
    /// Whether the controller had that image by then.
    is_informed: bool,
}

pub struct ControllerLink<Q> {
    machine: MachineIndex,
    exchange: Exchange<Asked<Q>>,
}

impl<Q> Default for ControllerLink<Q> {
    fn default() -> ControllerLink<Q> {
        ControllerLink { machine: 0, exchange: Exchange::default() }
    }
}

impl<Q> ControllerLink<Q> {
    /// Sends a request that was made from `Model::newest_image`.
    pub fn send(&mut self, api: &mut ClientContext<'_>, version: i16, request: Request, subject: Q) {
        if self.exchange.begin_connection() {
            api.connect_to(Some(self.machine));
        }
        let (offset, image) = api.model.newest_image.clone().expect("the request was made from it");
        let is_informed = api.model.images.shown().get(&self.machine).is_some_and(|shown| *shown >= offset);
        self.exchange.send(api, version, request, Asked { subject, image, is_informed });
    }

    /// Returns the request and the first error of its answer, unless the controller may have decided from older metadata
    /// than the request's.
    pub fn on_reply(
        &mut self,
        api: &mut ClientContext<'_>,
        reply: &Reply,
        client: &str,
    ) -> Option<(Asked<Q>, ErrorCode)> {
        let asked = self.exchange.answered(api, reply, client)?;
        let error = first_error(&reply.response);
        api.count_error(reply.response.api_key(), error.code());
        if error == ErrorCode::NotController {
            api.close();
            self.on_closed(api);
        }
        asked.is_informed.then_some((asked, error))
    }

    pub fn on_closed(&mut self, api: &ClientContext<'_>) {
        self.exchange.on_closed();
        self.machine = (self.machine + 1) % api.model.nodes;
    }
}
