//! Reads the answers: whether their error is only temporary, and what a probe has found.

use protocol::{ApiKey, ErrorCode, Response};

use super::configs::COMPANION_VALUE;
use super::row::{Call, Target};

/// Whether the error says that this node could not judge the request at this time.
pub fn is_temporary(call: &Call, expected: ErrorCode, error: ErrorCode) -> bool {
    match error {
        ErrorCode::NotLeaderOrFollower
        | ErrorCode::OffsetNotAvailable
        | ErrorCode::KafkaStorageError
        | ErrorCode::NotController
        | ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::RequestTimedOut => true,
        // The node's metadata may be older than the topic.
        ErrorCode::UnknownTopicOrPartition => !matches!(call.target, Target::AnyBroker | Target::Controller),
        // The cache of share sessions may be full, and a change of `share.version` empties it.
        ErrorCode::ShareSessionNotFound => call.preceded_by.is_some(),
        // The controller places a new topic before it applies the policy, and all brokers may be fenced.
        ErrorCode::InvalidReplicationFactor => expected == ErrorCode::PolicyViolation,
        ErrorCode::ShareSessionLimitReached => true,
        ErrorCode::UnsupportedVersion => needs_feature(call.request.api_key()),
        _ => false,
    }
}

/// Whether a feature level of 0 switches the API off.
fn needs_feature(api_key: ApiKey) -> bool {
    ["ConsumerGroup", "StreamsGroup", "Share"].iter().any(|part| api_key.name().contains(part))
}

/// What a probe without an error shows that only a refused request can have created.
pub fn leftover(response: &Response) -> Option<String> {
    match response {
        Response::DescribeConfigs(answer) => {
            let mut configs = answer.results.iter().flat_map(|result| &result.configs);
            let companion = configs.find(|config| config.value.as_deref() == Some(COMPANION_VALUE))?;
            Some(format!("the config {}={COMPANION_VALUE}", companion.name))
        }
        Response::DescribeClientQuotas(answer) => {
            answer.entries.iter().flatten().next().map(|entry| format!("the quota {:?}", entry.values))
        }
        Response::DescribeAcls(answer) => answer.resources.first().map(|acls| format!("the ACLs {acls:?}")),
        _ => None,
    }
}
