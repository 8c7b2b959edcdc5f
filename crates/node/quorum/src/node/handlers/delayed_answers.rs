//! Holds back a remote controller's response about new topics until this node has read those topics from the metadata
//! log. This ensures that a client that is told about a topic can find it on this node. After `DELAY_US_MAX` the
//! response is sent regardless, because this node may be unable to fetch the log.

use actor::turn::Turn;
use metadata::image::MetadataImage;
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::{Request, Response, Str};
use types::Uuid;

use crate::node::Quorum;
use crate::rpc::caller::Caller;

/// The longest time that a response is held back until this node knows its topics. Normally the metadata records arrive
/// within milliseconds of the controller's response.
const DELAY_US_MAX: u64 = 2_000_000;

/// A controller response that is held back until this node's metadata contains `topics`.
#[derive(Debug)]
pub(crate) struct DelayedAnswer {
    caller: Caller,
    response: Response,
    topics: Vec<AnnouncedTopic>,
    pub deadline_us: u64,
}

/// A topic that the controller's response reports as existing.
#[derive(Debug)]
struct AnnouncedTopic {
    name: Str,
    /// The topic id, or zero if the response does not include it. The id prevents confusing the new topic with a
    /// deleted topic of the same name that is still in the image.
    id: Uuid,
    /// The topic has at least this many partitions.
    partitions: usize,
}

impl AnnouncedTopic {
    fn is_applied(&self, image: &MetadataImage) -> bool {
        let topic = image.topics.by_name(&self.name);
        let topic = topic.filter(|topic| self.id.is_zero() || topic.id == self.id);
        topic.is_some_and(|topic| topic.partitions.len() >= self.partitions)
    }
}

impl DelayedAnswer {
    fn is_applied(&self, image: &MetadataImage) -> bool {
        self.topics.iter().all(|topic| topic.is_applied(image))
    }
}

/// Returns the topics that `response` reports as existing.
fn announced_topics(request: &Request, response: &Response) -> Vec<AnnouncedTopic> {
    match (request, response) {
        (Request::CreateTopics(asked), Response::CreateTopics(reply)) if !asked.validate_only => {
            let made = reply.topics.iter().filter(|topic| topic.error_code == 0);
            made.map(|topic| AnnouncedTopic {
                name: topic.name.detached(),
                id: topic.topic_id,
                partitions: 1,
            })
            .collect()
        }
        (Request::CreatePartitions(asked), Response::CreatePartitions(reply)) if !asked.validate_only => {
            let is_made =
                |name: &Str| reply.results.iter().any(|one| one.error_code == 0 && one.name == *name);
            let made = asked.topics.iter().filter(|topic| is_made(&topic.name));
            let announced = |topic: &CreatePartitionsTopic| AnnouncedTopic {
                name: topic.name.detached(),
                id: Uuid::ZERO,
                partitions: usize::try_from(topic.count).unwrap_or(0),
            };
            made.map(announced).collect()
        }
        _ => Vec::new(),
    }
}

impl Quorum {
    /// Sends `response` to a client of this node once the node's shards know the topics that the response mentions.
    pub(crate) fn answer_when_applied(
        &mut self,
        caller: Caller,
        request: &Request,
        response: Response,
        turn: &mut Turn<'_>,
    ) {
        let topics = announced_topics(request, &response);
        if topics.is_empty() {
            return self.answer(caller, response, turn);
        }
        let deadline_us = turn.now.monotonic_us.saturating_add(DELAY_US_MAX);
        self.delayed_answers.push(DelayedAnswer { caller, response, topics, deadline_us });
    }

    /// Sends the delayed responses whose topics this node now knows, as well as any that have timed out. Returns true
    /// if there were any.
    pub(crate) fn poll_delayed_answers(&mut self, turn: &mut Turn<'_>) -> bool {
        let before = self.delayed_answers.len();
        for one in std::mem::take(&mut self.delayed_answers) {
            if one.deadline_us <= turn.now.monotonic_us {
                self.answer(one.caller, one.response, turn);
            } else if one.is_applied(self.images.head()) {
                // The quorum has read the topics from the log, but some shards may not get them until the next image,
                // so wait for the shards as well.
                self.answer_after(self.images.applied().0 - 1, one.caller, one.response);
            } else {
                self.delayed_answers.push(one);
            }
        }
        self.delayed_answers.len() < before
    }
}
