//! The APIs that a listener serves and advertises in ApiVersions. Brokers and controllers each have a table of APIs. An
//! API that is not in the table is not advertised, and a request for it closes the connection. The versions are those of
//! Kafka 4.3, or of Kafka 4.4 in a cluster that has feature levels of that release, and the older ones of Kafka 3.9.

use metadata::features::Release;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{ApiKey, ErrorCode, Listener, Response, Str, Versions, api_versions};

/// The APIs that one kind of listener serves.
#[derive(Clone, Copy, Debug)]
pub struct ServedApis {
    listener: Listener,
    api_keys: &'static [ApiKey],
    serves_unstable: bool,
    release: Release,
}

/// The features of a node that ApiVersions responses list.
pub struct ListedFeatures {
    pub finalized: Vec<(Str, i16)>,
    /// The metadata log offset as of which the levels in `finalized` apply.
    pub finalized_epoch: i64,
}

impl ServedApis {
    /// `api_keys` must be in ascending order.
    pub const fn new(listener: Listener, api_keys: &'static [ApiKey]) -> ServedApis {
        let mut index = 1;
        while index < api_keys.len() {
            assert!((api_keys[index - 1] as i16) < api_keys[index] as i16, "the keys are not in order");
            index += 1;
        }
        ServedApis { listener, api_keys, serves_unstable: false, release: Release::Kafka44 }
    }

    /// Applies `unstable.api.versions.enable`. When it is set, the newest version of InitProducerId is served as well.
    pub const fn with_unstable(self, serves_unstable: bool) -> ServedApis {
        ServedApis { serves_unstable, ..self }
    }

    /// Restricts the APIs, their versions and the listed features to those of a release.
    pub const fn in_release(self, release: Release) -> ServedApis {
        ServedApis { release, ..self }
    }

    pub fn versions_of(self, api_key: ApiKey) -> Versions {
        let current = match api_key {
            ApiKey::InitProducerId if self.serves_unstable => api_key.versions(),
            _ if self.release == Release::Kafka44 => api_key.stable_versions(),
            _ => served_versions(api_key),
        };
        // A Kafka broker offers its clients only those versions of a forwarded request that the controller lists.
        match self.listener == Listener::Broker || api_key.is_forwarded() {
            true => Versions { min: api_key.oldest_version(), ..current },
            false => current,
        }
    }

    pub fn contains(self, api_key: &ApiKey) -> bool {
        self.api_keys.binary_search(api_key).is_ok() && self.versions_of(*api_key).max >= 0
    }

    /// The served APIs with their versions, ordered by API key.
    pub fn versions(self) -> impl Iterator<Item = (ApiKey, Versions)> {
        self.api_keys
            .iter()
            .filter(move |key| self.contains(key))
            .map(move |&key| (key, self.versions_of(key)))
    }

    /// Answers an ApiVersions request of an unsupported version. The response has to be encoded in version 0.
    pub(crate) fn unsupported_api_versions(self) -> Response {
        Response::ApiVersions(api_versions::unsupported_version(self.versions_of(ApiKey::ApiVersions)))
    }

    /// Answers an ApiVersions request of a supported version.
    pub fn answer(
        self,
        request: &ApiVersionsRequest,
        api_version: i16,
        features: impl FnOnce() -> ListedFeatures,
    ) -> Response {
        if !is_valid_api_versions(request, api_version) {
            let error_code = ErrorCode::InvalidRequest.code();
            return Response::ApiVersions(ApiVersionsResponse { error_code, ..Default::default() });
        }
        let ListedFeatures { finalized, finalized_epoch } = features();
        let supported = self.release.features().into_iter().map(|(name, min, max)| {
            api_versions::SupportedFeature { name: Str::from_static(name), levels: Versions::new(min, max) }
        });
        let listed = |(api_key, versions)| api_versions::listed(api_key, versions, self.listener);
        Response::ApiVersions(ApiVersionsResponse {
            api_keys: self.versions().map(listed).collect(),
            supported_features: api_versions::supported_features(&supported.collect::<Vec<_>>(), api_version),
            finalized_features_epoch: finalized_epoch,
            finalized_features: api_versions::finalized_features(
                finalized.iter().map(|(name, level)| (name, *level)),
            ),
            ..Default::default()
        })
    }
}

/// The versions that every cluster serves, whatever its feature levels are: those of Kafka 4.3.
pub const fn served_versions(api_key: ApiKey) -> Versions {
    api_key.previous_stable_versions()
}

/// From version 3 on, the request has to name the client's software. It may name the cluster and the node that the
/// client expects (KIP-1242), but not only one of them.
pub(crate) fn is_valid_api_versions(request: &ApiVersionsRequest, api_version: i16) -> bool {
    let names = [&request.client_software_name, &request.client_software_version];
    request.cluster_id.is_some() == (request.node_id != -1)
        && (api_version < 3 || names.into_iter().all(|name| api_versions::is_software_name(name)))
}
