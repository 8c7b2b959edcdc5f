//! Sends the changes of many topics, groups, quotas or users in few requests, because each request waits for a write to
//! the metadata log. Each function returns an outcome for each item, in their order. A refusal does not stop the others.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use client::{Admin, Error, ErrorCode};
use protocol::messages::alter_client_quotas_request::EntryData;
use protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteTopicsRequest, IncrementalAlterConfigsRequest,
};
use protocol::{ApiKey, Str};

/// The resource types in requests for configs.
pub const TOPIC: i8 = 2;
pub const GROUP: i8 = 32;

const ITEMS_MAX: usize = 250;
const TIMEOUT_MS: i32 = 30_000;
/// How often in a row a batch may be throttled without any progress.
const THROTTLED_ATTEMPTS: usize = 120;
const THROTTLE_BACKOFF: Duration = Duration::from_secs(1);

pub type Outcome = Result<(), Error>;

/// The name of a topic or group, and each key with its new value, or with `None` if it gets its default.
pub type ConfigChanges<'a> = (String, Vec<(&'a str, Option<&'a str>)>);

#[derive(Clone)]
pub enum CredentialChange {
    Set(ScramCredentialUpsertion),
    Delete(ScramCredentialDeletion),
}

pub async fn create_topics(admin: &Admin, topics: &[CreatableTopic], validate_only: bool) -> Vec<Outcome> {
    let call = async |topics: Vec<CreatableTopic>| {
        let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only };
        let results = admin.call(&request).await?.topics.into_iter();
        Ok(results.map(|topic| (topic.name, check(topic.error_code, topic.error_message))).collect())
    };
    send(topics, |topic| topic.name.clone(), call).await
}

pub async fn create_partitions(
    admin: &Admin,
    topics: &[CreatePartitionsTopic],
    validate_only: bool,
) -> Vec<Outcome> {
    let call = async |topics: Vec<CreatePartitionsTopic>| {
        let request = CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only };
        let results = admin.call(&request).await?.results.into_iter();
        Ok(results.map(|topic| (topic.name, check(topic.error_code, topic.error_message))).collect())
    };
    send(topics, |topic| topic.name.clone(), call).await
}

pub async fn delete_topics(admin: &Admin, names: &[String]) -> Vec<Outcome> {
    let call = async |names: Vec<String>| {
        let connection = admin.cluster.any().await?;
        let names = names.iter().map(Str::from);
        let mut request = DeleteTopicsRequest { timeout_ms: TIMEOUT_MS, ..Default::default() };
        if connection.version(ApiKey::DeleteTopics)? >= 6 {
            let state = |name| DeleteTopicState { name: Some(name), ..Default::default() };
            request.topics = names.map(state).collect();
        } else {
            request.topic_names = names.collect();
        }
        let results = connection.call(&request).await?.responses.into_iter();
        Ok(results.map(|topic| (topic.name, check(topic.error_code, topic.error_message))).collect())
    };
    send(names, |name| Some(Str::from(name)), call).await
}

pub async fn alter_configs(
    admin: &Admin,
    resource_type: i8,
    changes: &[ConfigChanges<'_>],
    validate_only: bool,
) -> Vec<Outcome> {
    let mut resources = Vec::new();
    for (name, fields) in changes {
        let configs = fields.iter().map(|&(key, value)| AlterableConfig {
            name: key.into(),
            // 0 sets a value, and 1 deletes it.
            config_operation: i8::from(value.is_none()),
            value: value.map(Str::from),
        });
        let resource_name = Str::from(name);
        resources.push(AlterConfigsResource { resource_type, resource_name, configs: configs.collect() });
    }
    let call = async |resources: Vec<AlterConfigsResource>| {
        let request = IncrementalAlterConfigsRequest { resources, validate_only };
        let results = admin.call(&request).await?.responses.into_iter();
        Ok(results
            .map(|result| (result.resource_name, check(result.error_code, result.error_message)))
            .collect())
    };
    send(&resources, |resource| resource.resource_name.clone(), call).await
}

pub async fn alter_quotas(admin: &Admin, entries: &[EntryData], validate_only: bool) -> Vec<Outcome> {
    let call = async |entries: Vec<EntryData>| {
        let mut outcomes = BTreeMap::new();
        for entry in admin.call(&AlterClientQuotasRequest { entries, validate_only }).await?.entries {
            let parts = entry.entity.into_iter().map(|part| (part.entity_type, part.entity_name));
            outcomes.insert(BTreeMap::from_iter(parts), check(entry.error_code, entry.error_message));
        }
        Ok(outcomes)
    };
    // Kafka returns the parts of an entity in any order.
    let entity = |entry: &EntryData| -> BTreeMap<Str, Option<Str>> {
        entry.entity.iter().map(|part| (part.entity_type.clone(), part.entity_name.clone())).collect()
    };
    send(entries, entity, call).await
}

/// A request can change only one credential of a user, so no user may appear twice.
pub async fn alter_credentials(admin: &Admin, changes: &[CredentialChange]) -> Vec<Outcome> {
    let call = async |changes: Vec<CredentialChange>| {
        let mut request = AlterUserScramCredentialsRequest::default();
        for change in changes {
            match change {
                CredentialChange::Set(upsertion) => request.upsertions.push(upsertion),
                CredentialChange::Delete(deletion) => request.deletions.push(deletion),
            }
        }
        let results = admin.call(&request).await?.results.into_iter();
        Ok(results.map(|result| (result.user, check(result.error_code, result.error_message))).collect())
    };
    let user = |change: &CredentialChange| match change {
        CredentialChange::Set(upsertion) => upsertion.name.clone(),
        CredentialChange::Delete(deletion) => deletion.name.clone(),
    };
    send(changes, user, call).await
}

fn check(code: i16, message: Option<Str>) -> Outcome {
    Error::check(code, message.as_ref())
}

/// `call` sends one request, and returns its outcomes by the `key` of their items. If a request fails as a whole, nothing
/// more is sent, and all items that are left get its error.
async fn send<T: Clone, K: Ord>(
    items: &[T],
    key: impl Fn(&T) -> K,
    call: impl AsyncFn(Vec<T>) -> Result<BTreeMap<K, Outcome>, Error>,
) -> Vec<Outcome> {
    let mut outcomes = vec![Err(Error::Malformed("the response leaves it out".to_owned())); items.len()];
    let indexes = Vec::from_iter(0..items.len());
    let mut queue = VecDeque::from_iter(indexes.chunks(ITEMS_MAX).map(<[usize]>::to_vec));
    let mut attempts = 0;
    while let Some(batch) = queue.pop_front() {
        let mut results = match call(batch.iter().map(|&index| items[index].clone()).collect()).await {
            Ok(results) => results,
            Err(error) => {
                for index in batch.into_iter().chain(queue.into_iter().flatten()) {
                    outcomes[index] = Err(error.clone());
                }
                break;
            }
        };
        for &index in &batch {
            if let Some(outcome) = results.remove(&key(&items[index])) {
                outcomes[index] = outcome;
            }
        }
        let failed_with = |test: fn(&Error) -> bool| {
            Vec::from_iter(batch.iter().copied().filter(|&index| outcomes[index].as_ref().is_err_and(test)))
        };
        let too_large = failed_with(is_too_large);
        if batch.len() > 1 && !too_large.is_empty() {
            queue.extend(too_large.chunks(too_large.len().div_ceil(2)).map(<[usize]>::to_vec));
        }
        let throttled = failed_with(|error| error.code() == Some(ErrorCode::ThrottlingQuotaExceeded));
        attempts = if throttled.len() == batch.len() { attempts + 1 } else { 0 };
        if !throttled.is_empty() && attempts < THROTTLED_ATTEMPTS {
            tokio::time::sleep(THROTTLE_BACKOFF).await;
            queue.push_front(throttled);
        }
    }
    outcomes
}

/// A controller writes at most 10,000 records for a request, and only it knows how many partitions a topic gets by default.
fn is_too_large(error: &Error) -> bool {
    error.code() == Some(ErrorCode::PolicyViolation)
        && error.to_string().to_lowercase().contains("excessively large")
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// Sends the numbers below `count`. `respond` gets the number of earlier requests, the batch, and an item. Returns the
    /// size of each request, and the items that have failed.
    fn run(count: usize, respond: fn(usize, &[usize], usize) -> Outcome) -> (Vec<usize>, Vec<usize>) {
        let sizes = RefCell::new(Vec::new());
        let call = async |batch: Vec<usize>| {
            let earlier = sizes.borrow().len();
            sizes.borrow_mut().push(batch.len());
            if let Err(error @ Error::Malformed(_)) = respond(earlier, &batch, batch[0]) {
                return Err(error);
            }
            Ok(batch.iter().map(|&item| (item, respond(earlier, &batch, item))).collect())
        };
        let items = Vec::from_iter(0..count);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let outcomes = runtime.block_on(send(&items, |item| *item, call));
        (sizes.take(), items.into_iter().filter(|&item| outcomes[item].is_err()).collect())
    }

    fn refuse_if(condition: bool, code: ErrorCode) -> Outcome {
        let text = "Excessively large number of partitions per request.";
        if condition { Err(Error::Broker(code, Some(text.to_owned()))) } else { Ok(()) }
    }

    #[test]
    fn a_refusal_stops_no_other_item() {
        let outcome = run(600, |_, _, item| refuse_if(item == 7, ErrorCode::InvalidConfig));
        assert_eq!(outcome, (vec![250, 250, 100], vec![7]));
    }

    #[test]
    fn a_batch_that_is_too_large_is_halved() {
        let outcome = run(4, |_, batch, _| refuse_if(batch.contains(&3), ErrorCode::PolicyViolation));
        assert_eq!(outcome, (vec![4, 2, 2, 1, 1], vec![3]));
    }

    #[test]
    fn only_throttled_items_are_sent_again() {
        let outcome = run(5, |earlier, _, item| {
            refuse_if(earlier == 0 && item > 2, ErrorCode::ThrottlingQuotaExceeded)
        });
        assert_eq!(outcome, (vec![5, 2], vec![]));
    }

    #[test]
    fn nothing_is_sent_after_a_request_has_failed() {
        let outcome = run(
            600,
            |earlier, _, _| if earlier == 1 { Err(Error::Malformed(String::new())) } else { Ok(()) },
        );
        assert_eq!(outcome, (vec![250, 250], Vec::from_iter(250..600)));
    }
}
