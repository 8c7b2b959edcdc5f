//! DescribeClientQuotas: the quotas in the metadata image whose entities match a filter.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use metadata::controller::ApiError;
use metadata::image::QuotaEntity;
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use protocol::{ErrorCode, Response, Str};
use quota::{CLIENT_ID, IP, StoredQuotas, USER};

use super::Broker;
use crate::runtime::Answer;

// The match types of a filter component: one exact name, the default entity of its type, or any entity of that type,
// including the default.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

pub(crate) fn handle(broker: &Broker, call: &Call, request: &DescribeClientQuotasRequest) -> Answer {
    let authorized = broker.authorize(call, Operation::DescribeConfigs, Resource::Cluster);
    let response = match authorized.map_err(ApiError::plain).and_then(|()| check(&request.components)) {
        Ok(()) => DescribeClientQuotasResponse {
            entries: Some(entries(&broker.cluster.image.client_quotas, request)),
            ..Default::default()
        },
        Err(error) => DescribeClientQuotasResponse {
            error_code: error.code.code(),
            error_message: error.message.map(Str::from),
            entries: None,
            ..Default::default()
        },
    };
    Answer::Response(Response::DescribeClientQuotas(response))
}

fn entries(quotas: &StoredQuotas, request: &DescribeClientQuotasRequest) -> Vec<EntryData> {
    let part = |(entity_type, entity_name)| EntityData { entity_type, entity_name };
    let matching = quotas.iter().filter(|(entity, _)| matches(entity, request));
    let entries = matching.map(|(entity, values)| EntryData {
        entity: entity.iter().cloned().map(part).collect(),
        values: values.iter().map(|(key, &value)| ValueData { key: key.clone(), value }).collect(),
    });
    entries.collect()
}

fn matches(entity: &QuotaEntity, request: &DescribeClientQuotasRequest) -> bool {
    let has = |wanted: &ComponentData| {
        let part = entity.iter().find(|(entity_type, _)| *entity_type == wanted.entity_type);
        part.is_some_and(|(_, name)| wanted.match_type == ANY || *name == wanted.r#match)
    };
    request.components.iter().all(has) && (!request.strict || entity.len() == request.components.len())
}

/// Refuses an invalid filter with Kafka's error.
fn check(components: &[ComponentData]) -> Result<(), ApiError> {
    let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut seen = Vec::new();
    for component in components {
        match component.entity_type.as_str() {
            "" => return invalid("Invalid empty entity type."),
            name if seen.contains(&name) => {
                return invalid(&format!("Entity type {name} cannot appear more than once in the filter."));
            }
            name @ (USER | CLIENT_ID | IP) => seen.push(name),
            name => {
                return Err(ApiError::new(
                    ErrorCode::UnsupportedVersion,
                    format!("Unsupported entity type {name}"),
                ));
            }
        }
        let mistake = match (component.match_type, &component.r#match) {
            (EXACT, Some(_)) | (DEFAULT | ANY, None) => continue,
            (EXACT, None) => "MATCH_TYPE_EXACT, but set match string to null",
            (DEFAULT, Some(_)) => "MATCH_TYPE_DEFAULT, but also specified a match string",
            (ANY, Some(_)) => "MATCH_TYPE_SPECIFIED, but also specified a match string",
            (other, _) => return invalid(&format!("Unknown match type {other}")),
        };
        return invalid(&format!("Request specified {mistake}."));
    }
    if seen.len() > 1 && seen.contains(&IP) {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or \
             clientId filter component.",
        );
    }
    Ok(())
}
