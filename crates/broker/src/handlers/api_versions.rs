//! ApiVersions: the served APIs and versions, and the features that this broker supports.

use actor::call::Call;
use actor::served_apis::ListedFeatures;
use metadata::features::supported_features;
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::{ApiKey, Response, Str};

use crate::dispatch::served_with;
use crate::shard::{Answer, Shard};

/// The client's software name and version are not stored if either is longer than this.
const SOFTWARE_BYTES_MAX: usize = 256;

pub(crate) fn handle(shard: &mut Shard, call: &Call, request: &ApiVersionsRequest) -> Answer {
    let (name, version) = (&request.client_software_name, &request.client_software_version);
    if [name, version].iter().all(|text| (1..=SOFTWARE_BYTES_MAX).contains(&text.len()))
        && let Some(connection) = shard.requests.connections.get_mut(&call.connection)
    {
        connection.software = Some(Box::new((name.detached(), version.detached())));
    }
    let mut response =
        served_with(&shard.node.settings).answer(request, call.api_version, || features(shard));
    // Hide the telemetry APIs unless the operator collects client metrics, as Kafka does.
    if !shard.node.settings.offers_telemetry
        && let Response::ApiVersions(listed) = &mut response
    {
        let hidden = [ApiKey::GetTelemetrySubscriptions.code(), ApiKey::PushTelemetry.code()];
        listed.api_keys.retain(|api| !hidden.contains(&api.api_key));
    }
    Answer::Response(response)
}

fn features(shard: &Shard) -> ListedFeatures {
    let supported = supported_features(shard.node.settings.unstable_feature_versions_enable);
    let level_of = shard.cluster.finalized_features();
    let finalized =
        supported.iter().filter_map(|&(name, ..)| Some((Str::from_static(name), level_of(name)?))).collect();
    ListedFeatures { supported, finalized, finalized_epoch: shard.cluster.offset() }
}
