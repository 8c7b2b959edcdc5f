//! ApiVersions: the served APIs and versions, and the features that this broker supports.

use actor::call::Call;
use actor::served_apis::ListedFeatures;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{ApiKey, ErrorCode, Response, Str};

use super::Broker;
use super::dispatch::served_with;
use crate::runtime::Answer;

/// The client's software name and version are not stored if either is longer than this.
const SOFTWARE_BYTES_MAX: usize = 256;

pub(crate) fn handle(broker: &mut Broker, call: &Call, request: &ApiVersionsRequest) -> Answer {
    let (name, version) = (&request.client_software_name, &request.client_software_version);
    if [name, version].iter().all(|text| (1..=SOFTWARE_BYTES_MAX).contains(&text.len()))
        && let Some(connection) = broker.requests.connections.get_mut(&call.connection)
    {
        connection.software = Some(Box::new((name.detached(), version.detached())));
    }
    // The client's metadata names another node for this address (KIP-1242).
    if let Some(cluster_id) = request.cluster_id.as_deref().filter(|_| request.node_id != -1)
        && (cluster_id, request.node_id) != (&*broker.cluster.node.cluster_id, broker.cluster.node.node_id.0)
    {
        let error_code = ErrorCode::RebootstrapRequired.code();
        return Response::ApiVersions(ApiVersionsResponse { error_code, ..Default::default() }).into();
    }
    let mut response = served_with(&broker.cluster.node.settings, broker.cluster.release).answer(
        request,
        call.api_version,
        || features(broker),
    );
    // Hide the telemetry APIs unless the operator collects client metrics, as Kafka does.
    if !broker.cluster.node.settings.offers_telemetry
        && let Response::ApiVersions(listed) = &mut response
    {
        let hidden = [ApiKey::GetTelemetrySubscriptions.code(), ApiKey::PushTelemetry.code()];
        listed.api_keys.retain(|api| !hidden.contains(&api.api_key));
    }
    Answer::Response(response)
}

fn features(broker: &Broker) -> ListedFeatures {
    let supported = broker.cluster.release.features();
    let level_of = broker.cluster.finalized_features();
    let finalized =
        supported.iter().filter_map(|&(name, ..)| Some((Str::from_static(name), level_of(name)?))).collect();
    ListedFeatures { finalized, finalized_epoch: broker.cluster.offset() }
}
