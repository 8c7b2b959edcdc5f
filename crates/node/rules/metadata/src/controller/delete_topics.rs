//! DeleteTopics: writes one RemoveTopic record for each topic. That record also removes its partitions and configs.

use std::collections::BTreeSet;

use protocol::messages::delete_topics_response::DeletableTopicResult;
use protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse};
use protocol::records::metadata::{MetadataRecord, RemoveTopicRecord};
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::{ApiError, Controller, Mutations, Outcome};
use crate::configs::topic::reason_to_keep;

/// One topic to delete, identified by name or by id. Older request versions only support names.
struct Wanted {
    name: Option<Str>,
    id: Uuid,
}

/// Tells whether the authorizer allows the client to describe or delete a given topic.
pub struct TopicPermissions<'a> {
    pub describe: &'a dyn Fn(&str) -> bool,
    pub delete: &'a dyn Fn(&str) -> bool,
}

impl Controller {
    pub fn delete_topics(
        &self,
        request: &DeleteTopicsRequest,
        version: i16,
        permissions: &TopicPermissions<'_>,
        mutations: &mut Mutations,
    ) -> Outcome<DeleteTopicsResponse> {
        let wanted = wanted(request);
        let mut response = DeleteTopicsResponse::default();
        if !self.config.file.bool("delete.topic.enable") {
            let code = if version < 3 { ErrorCode::InvalidRequest } else { ErrorCode::TopicDeletionDisabled };
            let error = ApiError::plain(code);
            response.responses = wanted.iter().map(|one| failed(one.name.clone(), one.id, &error)).collect();
            return Outcome::without_records(response);
        }
        let mut records = Vec::new();
        let mut deleted = BTreeSet::new();
        let duplicates = self.find_duplicates(&wanted);
        for (position, one) in wanted.iter().enumerate() {
            match self.delete_topic(one, duplicates.contains(&position), permissions, mutations) {
                Ok((id, name)) => {
                    deleted.insert(id);
                    records.push(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: id }));
                    response.responses.push(DeletableTopicResult {
                        name: Some(name),
                        topic_id: id,
                        error_message: None,
                        ..DeletableTopicResult::default()
                    });
                }
                Err(refused) => response.responses.push(refused),
            }
        }
        Outcome::atomic(records, response)
    }

    /// The indexes of the entries in `wanted` that refer to the same topic as another entry.
    fn find_duplicates(&self, wanted: &[Wanted]) -> BTreeSet<usize> {
        let topics = &self.image().topics;
        let key = |one: &Wanted| -> (Option<Uuid>, Option<Str>) {
            match &one.name {
                Some(name) => (topics.id(name), Some(name.clone())),
                None => (Some(one.id), None),
            }
        };
        let same = |a: &(Option<Uuid>, Option<Str>), b: &(Option<Uuid>, Option<Str>)| {
            (a.0.is_some() && a.0 == b.0) || (a.1.is_some() && a.1 == b.1)
        };
        let keys: Vec<_> = wanted.iter().map(key).collect();
        let repeats = |i: &usize| keys.iter().enumerate().any(|(j, other)| j != *i && same(&keys[*i], other));
        (0..keys.len()).filter(repeats).collect()
    }

    fn delete_topic(
        &self,
        one: &Wanted,
        is_duplicate: bool,
        permissions: &TopicPermissions<'_>,
        mutations: &mut Mutations,
    ) -> Result<(Uuid, Str), DeletableTopicResult> {
        let refuse = |name: Option<Str>, code: ErrorCode, message: &str| {
            Err(failed(name, one.id, &ApiError::new(code, message)))
        };
        match (&one.name, one.id.is_zero()) {
            (None, true) => {
                return refuse(None, ErrorCode::InvalidRequest, "Neither topic name nor id were specified.");
            }
            (Some(name), false) => {
                let message = "You may not specify both topic name and topic id.";
                return refuse(Some(name.clone()), ErrorCode::InvalidRequest, message);
            }
            _ => {}
        }
        let topics = &self.image().topics;
        let topic = match &one.name {
            Some(name) => topics.by_name(name),
            None => topics.by_id(one.id),
        };
        let name = one.name.clone().or_else(|| topic.map(|topic| topic.name.clone()));
        // Authorize first, because even the error for a duplicate reveals that a name and an id belong together.
        if let Some(name) = &name {
            let (is_visible, is_by_name) = ((permissions.describe)(name), one.name.is_some());
            let is_refused = match topic {
                _ if is_by_name && !is_visible => true,
                Some(_) => !(permissions.delete)(name),
                None => false,
            };
            if is_refused {
                let code = ErrorCode::TopicAuthorizationFailed;
                return refuse((is_by_name || is_visible).then(|| name.clone()), code, code.message());
            }
        }
        if is_duplicate {
            let message = if one.name.is_some() { "Duplicate topic name." } else { "Duplicate topic id." };
            return refuse(one.name.clone(), ErrorCode::InvalidRequest, message);
        }
        match topic {
            Some(topic) => {
                let refused = |error| failed(name.clone(), topic.id, &error);
                self.check_tiered_deletion(&topic.name).map_err(refused)?;
                self.check_service_deletion(topic.id, &topic.name).map_err(refused)?;
                mutations.admit(topic.partitions.len()).map_err(refused)?;
                Ok((topic.id, topic.name.clone()))
            }
            None => {
                let by_name = one.name.is_some();
                let code =
                    if by_name { ErrorCode::UnknownTopicOrPartition } else { ErrorCode::UnknownTopicId };
                refuse(one.name.clone(), code, code.message())
            }
        }
    }

    fn check_service_deletion(&self, id: Uuid, topic: &str) -> Result<(), ApiError> {
        // Deleting a mirror's copy is the way to repair it.
        let is_copy = self.image().mirrors().read_only_phase(id).is_some();
        if !is_copy && let Some(reason) = reason_to_keep(topic, &self.config.file.given) {
            let message = format!("{topic} cannot be deleted while {reason}.");
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        Ok(())
    }
}

fn wanted(request: &DeleteTopicsRequest) -> Vec<Wanted> {
    let names = request.topic_names.iter().map(|name| Wanted { name: Some(name.clone()), id: Uuid::ZERO });
    let states = request.topics.iter().map(|topic| Wanted { name: topic.name.clone(), id: topic.topic_id });
    names.chain(states).collect()
}

fn failed(name: Option<Str>, id: Uuid, error: &ApiError) -> DeletableTopicResult {
    DeletableTopicResult { name, topic_id: id, error_code: error.code.code(), error_message: error.text() }
}
