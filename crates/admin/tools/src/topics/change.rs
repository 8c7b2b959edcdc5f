//! `--alter`, which adds partitions, and `--delete`.

use std::collections::BTreeMap;

use cluster_jobs::topic_owners;
use protocol::Str;
use protocol::messages::MetadataResponse;
use protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};

use super::{create, existing, patterns, warnings};
use crate::admin::Admin;
use crate::batches::{self, Outcome};
use crate::options::Parsed;
use crate::{ToolExit, own_command};

pub async fn alter(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let metadata = admin.metadata(None).await?;
    let names = existing(&metadata, parsed)?;
    patterns::confirm(parsed, &names, "Add partitions?")?;
    add_partitions(admin, parsed, &metadata, &names).await
}

pub async fn add_partitions(
    admin: &Admin,
    parsed: &Parsed,
    metadata: &MetadataResponse,
    names: &[String],
) -> Result<(), ToolExit> {
    let count = parsed.number("partitions")?.unwrap_or(-1);
    let assignment = parsed.value("replica-assignment")?.map(create::assignment).transpose()?;
    let counts = BTreeMap::from_iter(
        metadata.topics.iter().map(|topic| (topic.name.as_deref(), topic.partitions.len())),
    );
    let topic = |name: &String| {
        let partition_count = counts.get(&Some(name.as_str())).copied().unwrap_or(0);
        // The assignment lists all partitions from 0 on. The existing ones keep their replicas, so their rows are
        // skipped.
        let added = assignment.as_ref().map(|rows| {
            let row = |ids: &Vec<i32>| CreatePartitionsAssignment { broker_ids: ids.clone() };
            rows.iter().skip(partition_count).map(row).collect()
        });
        CreatePartitionsTopic { name: Str::from(name.as_str()), count, assignments: added }
    };
    if names.is_empty() {
        return Ok(());
    }
    if !own_command::is_running() {
        return Ok(admin.create_partitions(names.iter().map(topic).collect()).await?);
    }
    for name in names {
        own_command::warn(topic_owners::warning(name));
    }
    let outcomes = batches::create_partitions(admin, &Vec::from_iter(names.iter().map(topic)), false).await;
    Ok(report(names, outcomes, |name| {
        eprintln!("Added partitions to topic {name}.");
        own_command::warn(Some(warnings::moved_keys(name)));
    })?)
}

pub async fn delete(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let names = existing(&admin.metadata(None).await?, parsed)?;
    if names.is_empty() {
        return Ok(());
    }
    if !own_command::is_running() {
        return Ok(admin.delete_topics(&names).await?);
    }
    for name in &names {
        own_command::warn(topic_owners::warning(name));
    }
    patterns::confirm(parsed, &names, "Delete all that match, with their records?")?;
    let outcomes = batches::delete_topics(admin, &names).await;
    Ok(report(&names, outcomes, |name| eprintln!("Deleted topic {name}."))?)
}

/// Calls `changed` for each topic that has changed, and names each that a broker has refused. Returns the error of a
/// request that has failed as a whole, or else the first refusal.
pub fn report(names: &[String], outcomes: Vec<Outcome>, changed: impl Fn(&str)) -> Outcome {
    let mut result = Ok(());
    for (name, outcome) in names.iter().zip(outcomes) {
        match outcome {
            Ok(()) => changed(name),
            Err(client::Error::Broker(..)) => {
                eprintln!("The request for topic {name} was refused.");
                result = result.and(outcome);
            }
            Err(_) => result = outcome,
        }
    }
    result
}
