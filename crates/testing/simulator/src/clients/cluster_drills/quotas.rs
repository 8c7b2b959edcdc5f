//! Scripts in which the client gives itself a quota that one request exceeds, and removes it again.

use protocol::ErrorCode::{self, InvalidReplicaAssignment, ThrottlingQuotaExceeded, UnknownTopicOrPartition};
use protocol::Response;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::*;

use super::requests::{TIMEOUT_MS, create, describe, topic};
use super::step::{Answer, Step, Target, Verdict};
use crate::commands::ClientContext;

/// The drill deletes this topic at its end.
pub const ADMITTED: &str = "quota.admitted";
const REFUSED: &str = "quota.refused";

/// `controller_mutation_rate` admits the topic that exceeds it, and then refuses every change, without an effect.
pub fn mutations(api: &mut ClientContext<'_>) -> Vec<Step> {
    const QUOTA: &str = "controller_mutation_rate";
    let machine = api.random.below(api.model.nodes as u64) as usize;
    let broker = Target::Broker(machine);
    let creation = create(vec![topic(ADMITTED, &[machine]), topic(REFUSED, &[machine])]);
    let topics = vec![CreatePartitionsTopic { name: ADMITTED.into(), count: 2, assignments: None }];
    let growth = CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
    let topics = vec![DeleteTopicState { name: Some(ADMITTED.into()), ..Default::default() }];
    let deletion = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
    let mut steps = change_quota(api, broker, QUOTA, Some(0.001));
    steps.extend([
        // An operator may have cordoned all log directories of the broker.
        Step::new("two topics", broker, creation).judged(admits_only_first).unless(InvalidReplicaAssignment),
        Step::new("another partition", broker, growth).refused(&[ThrottlingQuotaExceeded]),
        Step::new("deletion", broker, deletion.clone()).refused(&[ThrottlingQuotaExceeded]),
        Step::new("the refused topic", broker, describe(REFUSED)).refused(&[UnknownTopicOrPartition]),
        Step::new("the admitted topic", broker, describe(ADMITTED)).judged(has_one_partition),
    ]);
    steps.extend(change_quota(api, broker, QUOTA, None));
    steps.push(Step::new("deletion without a quota", broker, deletion));
    steps
}

/// `request_percentage` throttles any request, until it is removed.
pub fn request_time(api: &mut ClientContext<'_>) -> Vec<Step> {
    const QUOTA: &str = "request_percentage";
    let broker = Target::Broker(api.random.below(api.model.nodes as u64) as usize);
    let request = |what, is_throttled: bool| {
        Step::new(what, broker, describe(REFUSED)).judged(move |answer| match answer.response {
            Response::Metadata(response) if (response.throttle_time_ms > 0) != is_throttled => {
                Verdict::Failed(format!("it is throttled for {} ms", response.throttle_time_ms))
            }
            _ => Verdict::Passed,
        })
    };
    // The fixed cost of one request is more than this quota allows in all its windows.
    let mut steps = change_quota(api, broker, QUOTA, Some(0.00001));
    steps.push(request("a request over the quota", true));
    steps.extend(change_quota(api, broker, QUOTA, None));
    steps.push(request("a request without a quota", false));
    steps
}

/// Sets or removes a quota of the client's id, and waits until the broker knows that.
fn change_quota(api: &mut ClientContext<'_>, broker: Target, key: &str, value: Option<f64>) -> Vec<Step> {
    api.model.quotas.metered_clients.insert(api.client);
    let name = Some(api.client_id());
    let entity = vec![EntityData { entity_type: "client-id".into(), entity_name: name.clone() }];
    let ops = vec![OpData { key: key.into(), value: value.unwrap_or(0.0), remove: value.is_none() }];
    let change = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false };
    let components = vec![ComponentData { entity_type: "client-id".into(), match_type: 0, r#match: name }];
    let description = DescribeClientQuotasRequest { components, strict: true };
    let is_known = move |answer: &mut Answer<'_>| match answer.response {
        Response::DescribeClientQuotas(response)
            if response.entries.iter().flatten().next().is_some() == value.is_some() =>
        {
            Verdict::Passed
        }
        _ => Verdict::NotYet,
    };
    vec![
        Step::new("the change of the quota", broker, change),
        Step::new("the broker knows the change", broker, description).judged(is_known),
    ]
}

fn admits_only_first(answer: &mut Answer<'_>) -> Verdict {
    let Response::CreateTopics(response) = answer.response else { return Verdict::Abandoned };
    let error = |name: &str| {
        response
            .topics
            .iter()
            .find(|topic| *topic.name == *name)
            .map(|topic| ErrorCode::from(topic.error_code))
    };
    match (error(ADMITTED), error(REFUSED), response.throttle_time_ms) {
        (Some(ErrorCode::None), Some(ThrottlingQuotaExceeded), 1..) => Verdict::Passed,
        other => Verdict::Failed(format!("the errors and the throttle time are {other:?}")),
    }
}

fn has_one_partition(answer: &mut Answer<'_>) -> Verdict {
    let Response::Metadata(response) = answer.response else { return Verdict::Abandoned };
    match response.topics.iter().map(|topic| topic.partitions.len()).sum::<usize>() {
        1 => Verdict::Passed,
        count => Verdict::Failed(format!("it has {count} partitions after refused changes")),
    }
}
