//! Rewrites requests for a peer that supports only older versions, such as Kafka 3.9 during a migration. The encoder
//! refuses a request that sets a field which its version lacks, unless Kafka's schema marks the field as ignorable.

use protocol::messages::{AlterPartitionRequest, EnvelopeRequest};
use protocol::{ApiKey, Request, RequestHeader, Versions, Writer};

use super::frames::common_version;

/// From this version of Fetch on, the follower's id is in `replica_state` instead of `replica_id`.
const REPLICA_STATE_FROM: i16 = 15;
const CORDONED_DIRECTORIES_FROM: i16 = 2;
const BROKER_EPOCHS_IN_ISR_FROM: i16 = 3;

/// Moves values into the fields that `version` has for them, and drops those that such a peer has no use for.
pub(super) fn adapt(request: &mut Request, version: i16) {
    match request {
        Request::Fetch(fetch) if version < REPLICA_STATE_FROM => {
            fetch.replica_id = fetch.replica_state.replica_id;
            fetch.replica_state = Default::default();
        }
        // Such a controller does not support the `metadata.version` at which directories can be cordoned.
        Request::BrokerHeartbeat(heartbeat) if version < CORDONED_DIRECTORIES_FROM => {
            heartbeat.cordoned_log_dirs = None;
        }
        Request::AlterPartition(request) if version < BROKER_EPOCHS_IN_ISR_FROM => {
            drop_broker_epochs(request)
        }
        _ => {}
    }
}

fn drop_broker_epochs(request: &mut AlterPartitionRequest) {
    for partition in request.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        let members = std::mem::take(&mut partition.new_isr_with_epochs);
        partition.new_isr.extend(members.iter().map(|member| member.broker_id));
    }
}

/// Lowers the version of the request inside an envelope to one that the controller supports. The client chose its version
/// from this broker's list, and Kafka 3.9 would misread it. Returns the version that the request then has, or `None` if
/// the controller's versions cannot express it.
pub(super) fn adapt_envelope(envelope: &mut EnvelopeRequest, theirs: &[(i16, Versions)]) -> Option<i16> {
    let (mut header, mut reader) = RequestHeader::from_frame(envelope.request_data.clone()).ok()?;
    // An unlisted API is left to the controller, whose list may have grown with the feature levels since it was read.
    let listed = theirs.iter().find(|(key, _)| *key == header.api_key);
    if listed.is_none_or(|(_, versions)| header.api_version <= versions.max) {
        return Some(header.api_version);
    }
    let api_key = ApiKey::try_from(header.api_key).ok()?;
    let request = Request::decode(api_key, header.api_version, &mut reader).ok()?;
    header.api_version = common_version(api_key, theirs)?;
    let mut writer = Writer::new();
    header.encode(&mut writer).ok()?;
    request.encode(header.api_version, &mut writer).ok()?;
    envelope.request_data = writer.into_bytes().ok()?;
    Some(header.api_version)
}
