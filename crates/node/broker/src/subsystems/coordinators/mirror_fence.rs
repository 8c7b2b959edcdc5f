//! Refuses the offsets that a mirror's service commits when it is no longer entitled to. It may have been frozen since it
//! read them, and would set a group back.

use actor::message::RequestContext;
use mirror_rules::copying::committer;
use mirror_rules::state::Phase;
use protocol::Request;
use types::Uuid;

use crate::cluster::Cluster;

pub(crate) fn is_fenced_mirror_commit(
    cluster: &Cluster,
    context: &RequestContext,
    request: &Request,
) -> bool {
    let Some(broker) = context.client_id.as_deref().and_then(committer) else { return false };
    let image = &cluster.image;
    let is_copying = |name: &str, id: Uuid| {
        image.mirrors().read_only_phase(image.topics.id(name).unwrap_or(id)).is_some_and(Phase::is_copying)
    };
    let are_all_copying = match request {
        Request::OffsetCommit(request) => {
            request.topics.iter().all(|topic| is_copying(&topic.name, topic.topic_id))
        }
        Request::AlterShareGroupOffsets(request) => {
            request.topics.iter().all(|topic| is_copying(&topic.topic_name, Uuid::ZERO))
        }
        _ => return false,
    };
    !are_all_copying || image.mirror_coordinator() != Some(broker)
}
