//! Metadata shows a topic as soon as its creation was acknowledged. A deleted topic never returns under its id, and a
//! topic never loses partitions.

use std::collections::BTreeMap;

use protocol::messages::MetadataResponse;
use types::Uuid;

use crate::model::{Model, Stage};
use crate::world::MachineIndex;

/// The topics whose state was known when a request was sent. Only these are checked against its answer.
#[derive(Clone, Debug, Default)]
pub struct Settled {
    live: BTreeMap<Uuid, i32>,
    deleted: Vec<Uuid>,
}

/// The topics whose state is known now.
pub fn settled(model: &Model) -> Settled {
    let of = |stage: Stage| model.topics.iter().filter(move |topic| topic.stage == stage);
    Settled {
        live: of(Stage::Live).map(|topic| (topic.id, topic.partitions)).collect(),
        deleted: of(Stage::Deleted).map(|topic| topic.id).collect(),
    }
}

/// Checks an answer to Metadata for all topics. `machine` answered the request, which was sent at `sent_at`.
pub fn check(
    model: &mut Model,
    settled: &Settled,
    response: &MetadataResponse,
    machine: Option<MachineIndex>,
    sent_at: u64,
) {
    let shown: BTreeMap<Uuid, (usize, i16)> = response
        .topics
        .iter()
        .map(|topic| (topic.topic_id, (topic.partitions.len(), topic.error_code)))
        .collect();
    // in a cluster a node may not know yet what another one has acknowledged
    let is_current = model.images.is_single_node || model.producing_ended;
    for (id, partitions) in &settled.live {
        let told = machine.map_or(0, |machine| model.confirmed_topics.known(machine, *id, sent_at));
        let partitions = if is_current { *partitions } else { told };
        if partitions == 0 {
            continue;
        }
        // the topic may have been deleted since the request was sent
        if !model.is_live(*id) {
            continue;
        }
        match shown.get(id) {
            Some((count, 0)) if *count >= partitions as usize => {}
            other => {
                let name = model.topic(*id).map(|topic| topic.name.clone()).unwrap_or_default();
                model.violation(format!(
                    "topic {name} was acknowledged with {partitions} partitions, but Metadata shows {other:?}"
                ));
            }
        }
    }
    if !is_current {
        return;
    }
    for id in settled.deleted.iter().filter(|id| shown.contains_key(*id)) {
        let name = model.topic(*id).map(|topic| topic.name.clone()).unwrap_or_default();
        model.violation(format!("topic {name} ({id}) was deleted, but Metadata shows it again"));
    }
}
