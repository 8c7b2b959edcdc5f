//! kafka-client-metrics: manages the subscriptions that ask clients to push their metrics (KIP-714).

use std::collections::BTreeMap;
use std::process::ExitCode;

use metadata::image::ConfigResource;
use serde_json::json;
use types::Uuid;

use crate::ToolExit;
use crate::admin::Admin;
use crate::configs::{Change, resources};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "client-metrics",
    about: "This tool helps to manipulate and describe client metrics configurations.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --alter --name producers --metrics org.apache.kafka.producer. --interval 10000",
        "--bootstrap-server localhost:9092 --alter --name billing --metrics '*' --match 'client_id=billing-.*'",
        "--bootstrap-server localhost:9092 --describe",
        "--bootstrap-server localhost:9092 --delete --name billing",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "The brokers to connect to."),
    text("command-config", "file", "Properties of the client."),
    flag("alter", "Creates or changes a subscription. An empty value resets a config."),
    flag("delete", "Deletes a subscription."),
    flag("describe", "Shows the configs of one subscription, or of all."),
    flag("list", "Lists the subscriptions."),
    text("name", "name", "The name of the subscription."),
    flag("generate-name", "With --alter: uses a random id as the name."),
    text("interval", "ms", "The time between two pushes of a client."),
    text(
        "match",
        "k1=v1,k2=v2",
        "Regular expressions that a client must match. The keys are client_id, client_instance_id, \
         client_software_name, client_software_version, client_source_address and client_source_port.",
    ),
    text("metrics", "m1,m2", "Prefixes of the names of metrics, or * for all."),
    flag("json", "With --list and --describe: prints JSON."),
];

/// The configs of a subscription, as (command-line option, config name).
const CONFIGS: [(&str, &str); 3] = [("interval", "interval.ms"), ("match", "match"), ("metrics", "metrics")];
const RESOURCE: i8 = ConfigResource::CLIENT_METRICS;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    check(parsed)?;
    let name = match parsed.has("generate-name") {
        true => Some(random_name()?),
        false => parsed.value("name")?.map(str::to_owned),
    };
    let outcome = block_on(async {
        let admin = crate::admin::connect(parsed, "listConfigResources").await?;
        match name {
            Some(name) if !parsed.has("describe") => {
                let resource = client::ConfigResource::ClientMetrics(name.clone());
                admin.alter_configs(&resource, &change(parsed).operations()).await?;
                let done = if parsed.has("delete") { "Deleted" } else { "Altered" };
                say!("{done} client metrics config for {name}.");
                Ok(())
            }
            name => show(&admin, parsed, name).await,
        }
    });
    let Err(ToolExit::Error(text)) = outcome else { return outcome };
    say!("Error while executing client metrics command : {text}");
    Err(ToolExit::Code(1))
}

fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    if ["alter", "delete", "describe", "list"].iter().filter(|action| parsed.has(action)).count() != 1 {
        return Err(ToolExit::usage(
            "Command must include exactly one action: --alter, --delete, --describe or --list.",
        ));
    }
    if !parsed.has("bootstrap-server") {
        return Err(ToolExit::error("--bootstrap-server must be specified."));
    }
    parsed.check_invalid("list", &["name"])?;
    parsed.check_invalid("json", &["alter", "delete"])?;
    for action in ["delete", "describe", "list"] {
        parsed.check_invalid(action, &["generate-name", "interval", "match", "metrics"])?;
    }
    if parsed.has("alter") && parsed.has("name") == parsed.has("generate-name") {
        return Err(ToolExit::error("One of --name or --generate-name must be specified with --alter."));
    }
    if parsed.value("interval")?.is_some_and(|ms| !ms.is_empty() && ms.parse::<i32>().is_err()) {
        return Err(ToolExit::error("Invalid interval value. Enter an integer, or leave empty to reset."));
    }
    if parsed.has("delete") && !parsed.has("name") {
        return Err(ToolExit::error("A client metrics resource name must be specified with --delete."));
    }
    Ok(())
}

fn random_name() -> Result<String, ToolExit> {
    loop {
        let mut bytes = [0; 16];
        platform::fill_random(&mut bytes)
            .map_err(|error| ToolExit::error(format!("Cannot generate a name: {error}")))?;
        if let Some(id) = Uuid::from_random(bytes) {
            return Ok(id.to_string());
        }
    }
}

/// Builds the config change for `--alter` or `--delete`. A subscription is deleted by deleting all its configs.
fn change(parsed: &Parsed) -> Change {
    let mut change = Change::default();
    for (option, config) in CONFIGS {
        let value = parsed.values(option).join(",");
        if !value.is_empty() {
            change.set.insert(config.to_owned(), value);
        } else if parsed.has(option) || parsed.has("delete") {
            change.delete.push(config.to_owned());
        }
    }
    change
}

/// Carries out `--list` or `--describe`.
async fn show(admin: &Admin, parsed: &Parsed, wanted: Option<String>) -> Result<(), ToolExit> {
    let mut names = resources(admin, RESOURCE).await?;
    names.retain(|name| wanted.as_ref().is_none_or(|wanted| wanted == name));
    if parsed.has("list") {
        say!("{}", if parsed.has("json") { json!(names).to_string() } else { names.join("\n") });
        return Ok(());
    }
    let mut subscriptions = BTreeMap::new();
    for result in admin.configs(RESOURCE, &names, false).await? {
        let configs = result
            .configs
            .into_iter()
            .map(|one| (one.name.to_string(), one.value.unwrap_or_default().to_string()));
        subscriptions.insert(result.resource_name.to_string(), configs.collect::<BTreeMap<_, _>>());
    }
    if parsed.has("json") {
        say!("{:#}", json!(subscriptions));
        return Ok(());
    }
    if let Some(name) = wanted.filter(|_| names.is_empty()) {
        say!("The client metric resource {name} doesn't exist and doesn't have dynamic config.");
    }
    for (name, configs) in subscriptions {
        say!("Client metrics configs for {name} are:");
        for (config, value) in configs {
            say!("  {config}={value}");
        }
    }
    Ok(())
}
