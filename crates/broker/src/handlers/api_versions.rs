//! ApiVersions: the served APIs and versions, and the features that this broker supports.

use actor::call::Call;
use actor::served_apis::ListedFeatures;
use metadata::features::{
    ELIGIBLE_LEADER_REPLICAS_VERSION, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION, STREAMS_VERSION,
    TRANSACTION_VERSION, supported_features,
};
use protocol::Str;
use protocol::messages::api_versions_request::ApiVersionsRequest;

use crate::dispatch::served_with;
use crate::shard::{Answer, Shard};

/// The features whose APIs are all served (KIP-584). In a data directory of Kafka, other features may be finalized too.
/// They are not listed, because clients would call APIs that this broker does not serve.
const FEATURES: [&str; 6] = [
    ELIGIBLE_LEADER_REPLICAS_VERSION,
    GROUP_VERSION,
    KRAFT_VERSION,
    METADATA_VERSION,
    STREAMS_VERSION,
    TRANSACTION_VERSION,
];

pub(crate) fn handle(shard: &Shard, call: &Call, request: &ApiVersionsRequest) -> Answer {
    Answer::Response(served_with(&shard.node.settings).answer(request, call.api_version, || features(shard)))
}

fn features(shard: &Shard) -> ListedFeatures {
    let mut supported = supported_features(shard.node.settings.unstable_feature_versions_enable);
    supported.retain(|(name, ..)| FEATURES.contains(name));
    let level_of = shard.cluster.finalized_features();
    let finalized = FEATURES.iter().filter_map(|&name| Some((Str::from_static(name), level_of(name)?)));
    ListedFeatures { supported, finalized: finalized.collect(), finalized_epoch: shard.cluster.offset() }
}
