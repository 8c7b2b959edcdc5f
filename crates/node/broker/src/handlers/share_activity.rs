//! The status report on what the queues of a group are doing now.

use std::collections::BTreeSet;

use actor::call::Call;
use actor::event::ShardId;
use actor::message::{Part, RequestContext};
use metadata::image::ConfigResource;
use protocol::extensions::status::{self, NO_SHARE_ACTIVITY, SHARE_ACTIVITY};
use protocol::messages::DescribeConfigsResponse;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::{ApiKey, Response, Str};

use super::Broker;
use crate::runtime::{Answer, Turn};

pub(crate) fn is_asked_for(resource: &DescribeConfigsResource) -> bool {
    status::only_key(resource, ConfigResource::GROUP) == Some(SHARE_ACTIVITY)
}

/// Adds the answer of one shard.
pub(crate) fn merge(all: &mut DescribeConfigsResponse, part: DescribeConfigsResponse) {
    // The results of the groups are the last ones, in the same order.
    for (whole, one) in all.results.iter_mut().rev().zip(part.results.into_iter().rev()) {
        if !one.configs.is_empty() {
            whole.configs.retain(|config| config.value.as_deref() != Some(NO_SHARE_ACTIVITY));
            whole.configs.extend(one.configs);
        }
    }
}

impl Broker {
    /// Asks all shards for the activity of the groups, and answers with `response` and their results.
    pub(super) fn gather_share_activity(
        &mut self,
        turn: &mut Turn,
        call: Call,
        mut response: DescribeConfigsResponse,
        groups: BTreeSet<Str>,
    ) -> Answer {
        let Some(context) = self.requests.context(&call) else { return Answer::Close };
        let nothing = |group| result(group, vec![NO_SHARE_ACTIVITY.to_owned()]);
        response.results.extend(groups.iter().map(nothing));
        let id = self.requests.begin_gather(
            turn,
            call,
            Response::DescribeConfigs(response),
            self.cluster.node.shards.into(),
        );
        for shard in (0..self.cluster.node.shards).map(ShardId) {
            let part =
                Part::ShareActivity { context: context.clone(), groups: groups.iter().cloned().collect() };
            self.send_part(turn, shard, id, part);
        }
        Answer::Later
    }

    pub(super) fn share_activity(&self, context: &RequestContext, groups: &[Str], now_us: u64) -> Response {
        let access = self.cluster.access_of(context.client(), ApiKey::DescribeConfigs);
        let of_group =
            |group| result(group, self.shares.describe_queues(&self.partitions, group, &access, now_us));
        let results = groups.iter().map(of_group).collect();
        Response::DescribeConfigs(DescribeConfigsResponse { results, ..Default::default() })
    }
}

fn result(group: &Str, values: Vec<String>) -> DescribeConfigsResult {
    DescribeConfigsResult {
        resource_type: ConfigResource::GROUP,
        resource_name: group.clone(),
        configs: values.into_iter().map(|value| status::config(SHARE_ACTIVITY, value)).collect(),
        error_message: None,
        ..Default::default()
    }
}
