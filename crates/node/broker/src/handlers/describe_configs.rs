//! DescribeConfigs: the configs in force, as of the metadata image that this shard has applied.

use std::collections::{BTreeMap, BTreeSet};

use actor::authorizer::{Operation, Resource, owner_of_configs};
use actor::call::Call;
use actor::findings::{Report, Subject};
use actor::requests::describe_configs::{Known, describe, refuse};
use metadata::controller::{BalancerSettings, Link};
use metadata::image::ConfigResource;
use protocol::Response;
use protocol::extensions::status::{self, ProcessUsage};
use protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};

use super::{Broker, recent_events, shard_status, share_activity};
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: DescribeConfigsRequest,
) -> Answer {
    if let Some(resource) = shard_status::asked_for(&request) {
        return shard_status::handle(broker, turn, call, resource);
    }
    if let Some(answer) = super::diagnostics::handle(broker, turn, call, &request) {
        return answer;
    }
    let asks_for_events = request.resources.extract_if(.., |resource| recent_events::is_asked_for(resource));
    let events = asks_for_events
        .last()
        .map(|resource| recent_events::describe(broker, &call, resource, turn.now.wall_ms));
    let mut refused = Vec::new();
    request.resources.retain(|resource| {
        if status_key(resource) == Some(status::SERVICE_ADDRESSES) {
            return true;
        }
        let owner = owner_of_configs(resource.resource_type, &resource.resource_name);
        // Monitoring needs only Describe.
        let operation =
            if status_key(resource).is_some() { Operation::Describe } else { Operation::DescribeConfigs };
        let authorized = broker.authorize(&call, operation, owner);
        refused.extend(authorized.err().map(|error| refuse(resource, error)));
        authorized.is_ok()
    });
    let active = request.resources.extract_if(.., |resource| share_activity::is_asked_for(resource));
    let groups: BTreeSet<_> = active.map(|resource| resource.resource_name).collect();
    let asks_for_status = request.resources.extract_if(.., |resource| status_key(resource).is_some());
    // Each is computed once, however often a request names it.
    let statuses: BTreeMap<_, _> =
        asks_for_status.filter_map(|resource| Some((status_key(&resource)?, resource))).collect();
    let asks_for_state =
        request.resources.extract_if(.., |resource| config_resource(resource).is_balancer_state());
    let balancer = asks_for_state.last().map(|resource| balancer_state(broker, resource));
    let asks_for_mirrors =
        request.resources.extract_if(.., |resource| config_resource(resource).is_mirrors());
    let mirrors = asks_for_mirrors.last().map(|resource| mirror_state(broker, resource));
    let (image, dynamic) = (&broker.cluster.image, &broker.cluster.dynamic);
    let known = Known { image, dynamic, node: &broker.cluster.node, loggers: &broker.loggers };
    let mut response = describe(known, &request);
    response.results.extend(refused);
    response
        .results
        .extend(statuses.into_iter().map(|(key, resource)| status(broker, turn, &call, key, resource)));
    response.results.extend(events);
    response.results.extend(mirrors);
    response.results.extend(balancer);
    if !groups.is_empty() {
        return broker.gather_share_activity(turn, call, response, groups);
    }
    Answer::Response(Response::DescribeConfigs(response))
}

fn status_key(resource: &DescribeConfigsResource) -> Option<&'static str> {
    let name = status::only_key(resource, ConfigResource::BROKER)?;
    status::ANSWERED_BY_ONE_SHARD.into_iter().find(|key| name == *key)
}

fn status(
    broker: &Broker,
    turn: &Turn,
    call: &Call,
    key: &'static str,
    resource: DescribeConfigsResource,
) -> DescribeConfigsResult {
    let values: Vec<String> = if key == status::PROCESS_USAGE {
        let usage = (broker.cluster.node.settings.process_usage)();
        let usage = usage.map(|(cpu_ms, resident_bytes)| ProcessUsage { cpu_ms, resident_bytes });
        usage.into_iter().map(ProcessUsage::encode).collect()
    } else if key == status::UNREACHABLE_PEERS {
        let failures = broker.replication.links().iter().filter_map(|((id, _), link)| match link {
            Link::Down(cause) => Some(status::failure(id, cause)),
            Link::Unconfirmed => Some(status::failure(id, "")),
            Link::Up => None,
        });
        failures.collect()
    } else if key == status::FINDINGS {
        visible_findings(broker, call)
    } else if key == status::EXPIRY_TIME {
        vec![broker.cluster.clock.expiry_ms(turn.now).to_string()]
    } else if key == status::SERVICE_ADDRESSES {
        vec![broker.service_addresses.to_string()]
    } else if key == status::BACKUPS {
        broker.backup_report.iter().map(ToString::to_string).collect()
    } else if key == status::MIRRORS {
        let fresh = broker.mirror_report.iter().filter(|(until_us, _)| turn.now.monotonic_us < *until_us);
        // A string of the protocol has at most 32 KiB, so each line is a value.
        fresh.flat_map(|(_, report)| report.lines()).map(str::to_owned).collect()
    } else {
        broker.service_failures.iter().map(|(service, reason)| status::failure(service, reason)).collect()
    };
    let mut configs: Vec<_> = values.into_iter().map(|value| status::config(key, value)).collect();
    if key == status::SERVICE_FAILURES {
        let findings = visible_findings(broker, call).into_iter();
        configs.extend(findings.map(|value| status::config(status::FINDINGS, value)));
        configs.push(status::config(status::RELEASE, env!("CARGO_PKG_VERSION").to_owned()));
    }
    result(resource, configs)
}

fn visible_findings(broker: &Broker, call: &Call) -> Vec<String> {
    let Some(access) = broker.permissions().access(call) else { return Vec::new() };
    let is_visible = |report: &&Report| match &report.finding.subject {
        Subject::Cluster | Subject::Node(_) => true,
        Subject::Topic(name) => access.allows(Operation::Describe, Resource::Topic(name)),
        Subject::Group(name) => access.allows(Operation::Describe, Resource::Group(name)),
        Subject::TransactionalId(name) => access.allows(Operation::Describe, Resource::TransactionalId(name)),
        Subject::Unknown(_) => false,
    };
    let all = broker.findings.iter().chain(broker.controller_findings.iter());
    all.filter(is_visible).map(Report::encode).collect()
}

fn config_resource(resource: &DescribeConfigsResource) -> ConfigResource {
    ConfigResource::new(resource.resource_type, resource.resource_name.clone())
}

/// The balancer's state, with the settings that a dry run needs as this broker knows them.
fn balancer_state(broker: &Broker, resource: DescribeConfigsResource) -> DescribeConfigsResult {
    let image = &broker.cluster.image;
    let settings = BalancerSettings::read(image, &broker.cluster.node.properties);
    let mut values =
        image.balancer_state().describe(settings.mode, settings.disk_percent_max, settings.bytes_per_second);
    if let Some(names) = resource.configuration_keys.as_ref().filter(|names| !names.is_empty()) {
        let names: BTreeSet<&str> = names.iter().map(|name| name.as_str()).collect();
        values.retain(|name, _| names.contains(name.as_str()));
    }
    let configs = values.into_iter().map(|(name, value)| DescribeConfigsResourceResult {
        name: name.into(),
        value: Some(value.into()),
        ..Default::default()
    });
    result(resource, configs.collect())
}

/// The mirrors and their topics, without secrets.
fn mirror_state(broker: &Broker, resource: DescribeConfigsResource) -> DescribeConfigsResult {
    let configs =
        broker.cluster.image.mirrors().describe().map(|(name, value)| DescribeConfigsResourceResult {
            name: name.into(),
            value: value.map(Into::into),
            is_sensitive: value.is_none(),
            ..Default::default()
        });
    result(resource, configs.collect())
}

pub(super) fn result(
    resource: DescribeConfigsResource,
    configs: Vec<DescribeConfigsResourceResult>,
) -> DescribeConfigsResult {
    DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name,
        configs,
        ..Default::default()
    }
}
