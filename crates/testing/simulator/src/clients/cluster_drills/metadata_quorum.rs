//! A script of requests that the active controller refuses only if they have its epoch or its id, or because of the
//! features of its cluster. The requests that every controller refuses are in `invalid_requests`.

use metadata::features::{METADATA_VERSION, Release};
use metadata::image::ConfigResource;
use protocol::ErrorCode::{
    ControllerIdNotRegistered, DuplicateVoter, InvalidConfig, InvalidRequest, InvalidVoterKey,
    PositionOutOfRange, RequestTimedOut, SnapshotNotFound, UnsupportedVersion, VoterNotFound,
};
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response};

use super::requests::set_config;
use super::step::{Answer, Step, Target, Verdict};
use crate::clients::raft_requests::{
    STRANGE_DIRECTORY, STRANGER, add_voter, fetch, fetch_snapshot, remove_voter, update_voter, vote,
};
use crate::commands::ClientContext;
use crate::model::Model;
use crate::node::{CLUSTER, CONTROLLER_PORT, host};

/// The end offset and the epoch of the snapshot that formatting writes. It is never sent to another node.
const BOOTSTRAP_SNAPSHOT: (i64, i32) = (0, 0);

pub fn refusals(api: &mut ClientContext<'_>) -> Vec<Step> {
    let epoch = api.model.controller_epoch;
    let pre_vote = VoteRequest { voter_id: STRANGER, ..vote(epoch, |partition| partition.pre_vote = true) };
    let mut steps = vec![
        ask("a pre-vote for another voter", pre_vote).refused(&[InvalidVoterKey]),
        ask("an unknown snapshot", fetch_snapshot(epoch)).refused(&[SnapshotNotFound]),
    ];
    steps.extend(snapshots(epoch));
    if api.model.newest_image.as_ref().is_some_and(|(_, image)| image.eligible_leader_replicas_enabled()) {
        steps.extend(min_in_sync_replicas());
    }
    // A change of the voters that is still open makes these time out.
    steps.extend(voter_changes(api.model).into_iter().map(|step| step.unless(RequestTimedOut)));
    steps.push(
        ask("adding a node that has never fetched", idle_voter(api.model))
            .refused(&[RequestTimedOut, UnsupportedVersion]),
    );
    if has_optional_feature(api.model) {
        steps.push(ask("a broker without a feature", registration()).refused(&[UnsupportedVersion]));
    }
    // Otherwise the listeners do not serve these requests and close the connection.
    if api.model.newest_image.as_ref().is_some_and(|(_, image)| Release::of(image, false) == Release::Kafka44)
    {
        steps.extend(newest_requests(api.model));
    }
    steps
}

fn ask(what: &'static str, request: impl Into<Request>) -> Step {
    Step::new(what, Target::Controller, request)
}

/// Asks for the snapshot of the formatting, and for a position after the end of the snapshot with which the log begins.
fn snapshots(epoch: i32) -> Vec<Step> {
    let chunk = move |(end_offset, snapshot_epoch), position| {
        let mut request = fetch_snapshot(epoch);
        let partition = &mut request.topics[0].partitions[0];
        partition.snapshot_id = fetch_snapshot_request::SnapshotId { end_offset, epoch: snapshot_epoch };
        partition.position = position;
        request
    };
    let start = ask("the start of the log", fetch(epoch, 0, 0)).judged(|answer| {
        if let Response::Fetch(response) = answer.response
            && let Some(partition) = response.responses.iter().flat_map(|topic| &topic.partitions).next()
            && partition.snapshot_id.end_offset >= 0
        {
            answer.notes.snapshot = Some((partition.snapshot_id.end_offset, partition.snapshot_id.epoch));
        }
        answer.expect(&[ErrorCode::None])
    });
    let after_end = Step::built("a position after a snapshot", Target::Controller, move |_, notes| {
        vec![chunk(notes.snapshot.unwrap_or(BOOTSTRAP_SNAPSHOT), i64::MAX).into()]
    });
    vec![
        ask("the bootstrap snapshot", chunk(BOOTSTRAP_SNAPSHOT, 0)).refused(&[SnapshotNotFound]),
        start,
        // The log may have no snapshot, or a newer one by now.
        after_end.refused(&[PositionOutOfRange, SnapshotNotFound]),
    ]
}

/// With eligible leader replicas, `min.insync.replicas` must have one value for the whole cluster (KIP-966).
fn min_in_sync_replicas() -> Vec<Step> {
    const DELETE: i8 = 1;
    let change = |broker| IncrementalAlterConfigsRequest {
        validate_only: true,
        ..set_config(ConfigResource::BROKER, broker, "min.insync.replicas", "1")
    };
    let mut removal = change("");
    let config = &mut removal.resources[0].configs[0];
    config.config_operation = DELETE;
    config.value = None;
    let steps = [ask("a minimum for one broker", change("1")), ask("no minimum for the cluster", removal)];
    let judge = |answer: &mut Answer<'_>| {
        // A late request of `quorum_admin` may have switched the feature off.
        let image = answer.model.newest_image.as_ref();
        match image.is_some_and(|(_, image)| image.eligible_leader_replicas_enabled()) {
            true => answer.expect(&[InvalidConfig]),
            false => Verdict::Abandoned,
        }
    };
    steps.map(|step| step.judged(judge)).into()
}

/// Names the listener of another node, which answers the leader's probe. No node fetches with this id.
fn idle_voter(model: &Model) -> AddRaftVoterRequest {
    let mut request = add_voter(STRANGER - 1, STRANGE_DIRECTORY);
    request.listeners.push(add_raft_voter_request::Listener {
        name: "CONTROLLER".into(),
        host: host((model.controller + 1) % model.nodes).into(),
        port: CONTROLLER_PORT,
    });
    request
}

/// The requests that only Kafka 4.4 has. UnregisterController also needs a `metadata.version` that supports it.
fn newest_requests(model: &Model) -> Vec<Step> {
    let broker = Target::Broker(model.controller);
    let description =
        StreamsGroupTopologyDescriptionUpdateRequest { group_id: "undescribed".into(), ..Default::default() };
    let unregister =
        |what, controller_id| Step::new(what, broker, UnregisterControllerRequest { controller_id });
    vec![
        Step::new("the description of a topology", broker, description).refused(&[UnsupportedVersion]),
        unregister("unregistering itself", model.controller as i32 + 1).refused(&[InvalidRequest]),
        unregister("unregistering a stranger", STRANGER)
            .refused(&[ControllerIdNotRegistered, UnsupportedVersion]),
    ]
}

/// Static voters cannot be added or removed, which is the reason for UNSUPPORTED_VERSION.
fn voter_changes(model: &Model) -> Vec<Step> {
    let name = || "CONTROLLER".into();
    let host = || host(model.controller).into();
    let mut duplicate = add_voter(model.controller as i32 + 1, STRANGE_DIRECTORY);
    duplicate.listeners.push(add_raft_voter_request::Listener {
        name: name(),
        host: host(),
        port: CONTROLLER_PORT,
    });
    let mut update = update_voter(model.controller_epoch);
    update.listeners.push(update_raft_voter_request::Listener {
        name: name(),
        host: host(),
        port: CONTROLLER_PORT,
    });
    let mut too_new = update.clone();
    too_new.kraft_version_feature.min_supported_version = 9;
    too_new.kraft_version_feature.max_supported_version = 9;
    vec![
        ask("adding a voter twice", duplicate).refused(&[DuplicateVoter, UnsupportedVersion]),
        ask("removing a stranger", remove_voter(STRANGER, STRANGE_DIRECTORY))
            .refused(&[VoterNotFound, UnsupportedVersion]),
        ask("an update without a listener", update_voter(model.controller_epoch)).refused(&[InvalidRequest]),
        ask("an update without the kraft.version", too_new).refused(&[InvalidRequest]),
        ask("updating a stranger", update).refused(&[VoterNotFound]),
    ]
}

fn has_optional_feature(model: &Model) -> bool {
    let mut features = model.newest_image.iter().flat_map(|(_, image)| image.features.iter());
    features.any(|(name, level)| *level > 0 && **name != *METADATA_VERSION)
}

/// The registration of a broker that knows only `metadata.version`.
fn registration() -> BrokerRegistrationRequest {
    let levels = broker_registration_request::Feature {
        name: METADATA_VERSION.into(),
        min_supported_version: 1,
        max_supported_version: 999,
    };
    BrokerRegistrationRequest {
        broker_id: STRANGER,
        cluster_id: CLUSTER.into(),
        features: vec![levels],
        log_dirs: vec![STRANGE_DIRECTORY],
        ..Default::default()
    }
}
