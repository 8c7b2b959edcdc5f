//! kafka-cluster: prints the cluster's id, endpoints and API versions, and unregisters nodes. `api-versions` and
//! `unregister-controller` come from Kafka 4.4.

use std::process::ExitCode;

use client::Error;
use protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, UnregisterBrokerRequest, UnregisterControllerRequest,
};
use types::NodeId;

use crate::ToolExit;
use crate::admin::java_text;
use crate::argparse::{ArgumentLine, Arguments, switch, value};
use crate::broker_api_versions::rows;
use crate::connecting::block_on;
use crate::output::say;
use crate::subcommands::{self, CONFIG, CONTROLLER, SERVER, Subcommand};

const OLD_CONFIG: crate::argparse::Argument =
    value("--config", "file", "Deprecated: use --command-config.").short("-c");
const SERVERS: crate::argparse::Argument = SERVER.short("-b");
const CONTROLLERS: crate::argparse::Argument = CONTROLLER.short("-C");

pub const COMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "cluster-id",
        line: &ArgumentLine {
            program: "kafka-cluster",
            about: "Prints the id of the cluster.",
            arguments: &[SERVERS, CONTROLLERS, CONFIG, OLD_CONFIG],
            examples: &["cluster-id --bootstrap-server localhost:9092"],
        },
        run: cluster_id,
    },
    Subcommand {
        name: "unregister",
        line: &ArgumentLine {
            program: "kafka-cluster",
            about: "Unregisters a broker that was removed from the cluster for good.",
            arguments: &[
                SERVERS,
                CONTROLLERS,
                CONFIG,
                OLD_CONFIG,
                value("--id", "ID", "The id of the broker.").short("-i").required(),
            ],
            examples: &["unregister --bootstrap-server localhost:9092 --id 3"],
        },
        run: unregister,
    },
    Subcommand {
        name: "list-endpoints",
        line: &ArgumentLine {
            program: "kafka-cluster",
            about: "Prints the endpoints of the brokers or controllers.",
            arguments: &[
                SERVERS,
                CONTROLLERS,
                CONFIG,
                OLD_CONFIG,
                switch("--include-fenced-brokers", "Also prints fenced brokers."),
            ],
            examples: &["list-endpoints --bootstrap-server localhost:9092"],
        },
        run: list_endpoints,
    },
    Subcommand {
        name: "unregister-controller",
        line: &ArgumentLine {
            program: "kafka-cluster",
            about: "Unregisters a controller that was removed from the quorum for good.",
            arguments: &[
                SERVERS,
                CONTROLLERS,
                CONFIG,
                OLD_CONFIG,
                value("--id", "ID", "The id of the controller.").short("-i").required(),
            ],
            examples: &["unregister-controller --bootstrap-server localhost:9092 --id 3"],
        },
        run: unregister_controller,
    },
    Subcommand {
        name: "api-versions",
        line: &ArgumentLine {
            program: "kafka-cluster",
            about: "Prints the versions of the APIs that each broker or controller serves.",
            arguments: &[SERVERS, CONTROLLERS, CONFIG, OLD_CONFIG],
            examples: &["api-versions --bootstrap-controller localhost:9093"],
        },
        run: api_versions,
    },
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    subcommands::main("kafka-cluster", COMMANDS, arguments)
}

fn describe_cluster(
    arguments: &Arguments,
    include_fenced_brokers: bool,
) -> Result<DescribeClusterResponse, ToolExit> {
    let cluster = subcommands::cluster(arguments)?;
    let endpoint_type = if arguments.has("--bootstrap-controller") { 2 } else { 1 };
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "describeCluster").await?;
        let request = DescribeClusterRequest { endpoint_type, include_fenced_brokers, ..Default::default() };
        let response = admin.call(&request).await?;
        Error::check(response.error_code, response.error_message.as_ref())?;
        Ok(response)
    })
}

fn cluster_id(arguments: &Arguments) -> Result<(), ToolExit> {
    let response = describe_cluster(arguments, false)?;
    match response.cluster_id.as_str() {
        "" => say!("No cluster ID found. The Kafka version is probably too old."),
        id => say!("Cluster ID: {id}"),
    }
    Ok(())
}

fn unregister(arguments: &Arguments) -> Result<(), ToolExit> {
    let cluster = subcommands::cluster(arguments)?;
    let id = arguments.integer("--id")?.ok_or_else(|| ToolExit::usage("argument --id/-i is required"))?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "unregisterBroker").await?;
        let response = admin.call(&UnregisterBrokerRequest { broker_id: id }).await?;
        Error::check(response.error_code, response.error_message.as_ref())
            .map_err(|error| ToolExit::error(java_text(&error)))?;
        say!("Broker {id} is no longer registered.");
        Ok(())
    })
}

fn unregister_controller(arguments: &Arguments) -> Result<(), ToolExit> {
    let cluster = subcommands::cluster(arguments)?;
    let id = arguments.integer("--id")?.ok_or_else(|| ToolExit::usage("argument --id/-i is required"))?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "unregisterController").await?;
        let response = match admin.call(&UnregisterControllerRequest { controller_id: id }).await {
            Err(Error::Unsupported(_)) => {
                return Err(ToolExit::error(
                    "The target cluster does not support the controller unregistration API.",
                ));
            }
            response => response?,
        };
        Error::check(response.error_code, response.error_message.as_ref())
            .map_err(|error| ToolExit::error(java_text(&error)))?;
        say!("Controller {id} is no longer registered.");
        Ok(())
    })
}

fn api_versions(arguments: &Arguments) -> Result<(), ToolExit> {
    let mut nodes = describe_cluster(arguments, false)?.brokers;
    nodes.sort_by_key(|node| node.broker_id);
    let cluster = subcommands::cluster(arguments)?;
    block_on(async {
        for node in nodes {
            let (id, rack) = (node.broker_id, node.rack.as_deref().unwrap_or("null"));
            let name =
                format!("{}:{} (id: {id} rack: {rack} isFenced: {})", node.host, node.port, node.is_fenced);
            match cluster.node(NodeId(id)).await {
                Ok(connection) => {
                    say!("{name} -> (\n{}\n)", rows(&connection.versions().api_keys).join(",\n"))
                }
                Err(error) => {
                    crate::tool_exit::note_failure();
                    say!("{name} -> ERROR: {}", java_text(&error));
                }
            }
        }
        Ok(())
    })
}

fn list_endpoints(arguments: &Arguments) -> Result<(), ToolExit> {
    let controllers = arguments.has("--bootstrap-controller");
    let fenced = arguments.has("--include-fenced-brokers");
    if controllers && fenced {
        return Err(ToolExit::error(
            "The option --include-fenced-brokers is only supported with --bootstrap-server option",
        ));
    }
    let mut nodes = describe_cluster(arguments, true)?.brokers;
    nodes.retain(|node| fenced || !node.is_fenced);
    nodes.sort_by_key(|node| node.broker_id);
    let kind = if controllers { "controller" } else { "broker" };
    let host_width = nodes.iter().map(|node| node.host.len()).max().unwrap_or(0).max(4);
    let rack_width =
        nodes.iter().filter_map(|node| Some(node.rack.as_ref()?.len())).max().unwrap_or(0).max(10);
    let line = |id: &str, host: &str, port: &str, rack: &str, state: &str, kind: &str| {
        let state = if controllers { String::new() } else { format!("{state:10} ") };
        say!("{id:10} {host:host_width$} {port:10} {rack:rack_width$} {state}{kind:15}");
    };
    line("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE");
    for node in nodes {
        let (id, port) = (node.broker_id.to_string(), node.port.to_string());
        let state = if node.is_fenced { "fenced" } else { "unfenced" };
        line(&id, &node.host, &port, node.rack.as_deref().unwrap_or("null"), state, kind);
    }
    Ok(())
}
