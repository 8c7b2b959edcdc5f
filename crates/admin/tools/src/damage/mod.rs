//! `barnabas topics verify` and `topics discard-damaged`. The brokers do the work, and these commands ask how far it is.

mod comparison;
mod discard;
mod requests;
mod verify;

use std::process::ExitCode;

use client::Cluster;
use client::messages::MetadataRequest;

use self::discard::discard;
use self::requests::Replica;
use self::verify::verify;
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::{ToolExit, connecting};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "topics",
    about: "Finds damaged records on the brokers' disks.",
    options: &[
        flag("verify", "Verifies the replicas, and compares them."),
        flag("discard-damaged", "Gives up damaged records."),
        text("topic", "name", "The topic."),
        integer("broker", "id", "Only the replicas of this broker."),
        integer("partition", "number", "Only this partition."),
        text("offsets", "first-last", "The offsets that may be lost, as barnabas cluster status names them."),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "verify orders",
        "verify --broker 2",
        "discard-damaged orders --partition 0 --offsets 700-719",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, |parsed| {
        connecting::block_on(async {
            let cluster = connecting::cluster(parsed)?;
            let replicas = selected_replicas(&cluster, parsed).await?;
            match parsed.has("discard-damaged") {
                true => discard(&cluster, parsed, replicas).await,
                false => verify(&cluster, parsed, replicas).await,
            }
        })
    })
}

async fn selected_replicas(cluster: &Cluster, parsed: &Parsed) -> Result<Vec<Replica>, ToolExit> {
    let wanted = parsed.value("topic")?;
    let broker: Option<i32> = parsed.number("broker")?;
    let partition: Option<i32> = parsed.number("partition")?;
    let metadata = cluster.any().await?.call(&MetadataRequest { topics: None, ..Default::default() }).await?;
    let mut replicas = Vec::new();
    for topic in &metadata.topics {
        let Some(name) =
            topic.name.as_ref().filter(|name| wanted.is_none_or(|wanted| wanted == name.as_str()))
        else {
            continue;
        };
        for state in
            topic.partitions.iter().filter(|it| partition.is_none_or(|wanted| wanted == it.partition_index))
        {
            let brokers = state.replica_nodes.iter().filter(|id| broker.is_none_or(|wanted| wanted == **id));
            replicas.extend(brokers.map(|id| Replica {
                topic: name.clone(),
                partition: state.partition_index,
                broker: *id,
            }));
        }
    }
    if replicas.is_empty() {
        return Err(ToolExit::error(
            "No replica has this topic, partition and broker, or the user may not describe its topic.",
        ));
    }
    Ok(replicas)
}
