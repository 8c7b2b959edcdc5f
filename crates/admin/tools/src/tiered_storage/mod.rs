//! `barnabas tiered-storage`: shows the state of tiered topics, and checks the object store against
//! `__remote_log_metadata`. Only `clean` changes anything. It needs nothing that Apache Kafka lacks.

mod catalog;
mod clean;
mod findings;
mod inspection;
mod objects;
mod partitions;
mod status;
#[cfg(test)]
mod tests;
mod verify;

use std::process::ExitCode;

use object_stores::{Location, SUB_KEYS, Store, TIERING_PREFIX};

use crate::jobs::refuse_options;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::{ToolExit, connecting};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "tiered-storage",
    about: "Shows the state of tiered topics, and checks the object store against the list of remote segments.",
    options: &[
        flag("status", "Shows the local and remote sizes and the upload lag of tiered topics."),
        flag("verify", "Checks the object store against the list of remote segments."),
        flag("clean", "Lists the objects that deleted topics have left in the store."),
        text("topic", "name", "Only this topic."),
        text("config", "file", "The properties file of a broker, for the store's URL and credentials."),
        text("url", "url", "The store, as in barnabas.remote.url."),
        text(
            "override",
            "key=value",
            "A setting of the store, such as barnabas.remote.region=eu-west-1. Can be repeated.",
        ),
        flag("deep", "Also downloads every segment, and checks its CRCs and offsets."),
        flag("execute", "Deletes the objects. Without it, clean is a dry run."),
        text(
            "confirm-deleted",
            "topic-id",
            "A deleted topic whose deletion no broker has recorded. Can be repeated.",
        ),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "status",
        "status orders --json",
        "verify --config config/server.properties",
        "verify orders --url s3://my-bucket/cluster-a --deep",
        "clean --config config/server.properties",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("clean") {
        refuse_options(parsed, &["status", "verify", "deep"], "with clean")?;
    } else {
        refuse_options(parsed, &["execute", "confirm-deleted"], "without clean")?;
    }
    if parsed.has("status") {
        refuse_options(parsed, &["verify", "config", "url", "override", "deep"], "with status")?;
    }
    let topic = parsed.value("topic")?;
    let properties = connecting::record_client_properties(parsed)?;
    connecting::block_on(async {
        let store =
            if parsed.has("verify") || parsed.has("clean") { Some(open_store(parsed)?) } else { None };
        let admin = crate::admin::connect_to(connecting::admin_cluster(&properties)?, "metadata").await?;
        let reader = catalog::CatalogReader::new(&admin, properties, topic);
        match store {
            Some(store) if parsed.has("clean") => clean::run(&admin, reader, &store, parsed).await,
            Some(store) => verify::run(&admin, reader, &store, parsed).await,
            None => status::run(&admin, reader, parsed).await,
        }
    })
}

fn open_store(parsed: &Parsed) -> Result<Store, ToolExit> {
    let file = parsed.value("config")?.map(connecting::properties_file).transpose();
    let mut properties = file.map_err(connecting::without_java_class)?.unwrap_or_default();
    let overrides = connecting::key_values(&parsed.values("override"), false)?;
    let is_of_store = |key: &str| match key.strip_prefix(TIERING_PREFIX) {
        Some(sub_key) => SUB_KEYS.contains(&sub_key),
        None => ["remote.log.", "rsm.config.", "config.providers"].iter().any(|start| key.starts_with(start)),
    };
    if let Some(key) = overrides.keys().find(|key| !is_of_store(key)) {
        return Err(ToolExit::error(format!(
            "{key} is no setting of the store. These are {TIERING_PREFIX} and one of: {}",
            SUB_KEYS.join(", ")
        )));
    }
    properties.extend(overrides);
    if let Some(url) = parsed.value("url")? {
        properties.insert(format!("{TIERING_PREFIX}url"), url.to_owned());
    }
    let (properties, warnings) = client::resolve_properties(&properties)?;
    let Some(location) = Location::of_tiering(&properties)? else {
        return Err(ToolExit::error(
            "Name the store: --config FILE with a broker's properties that have barnabas.remote.url, or --url URL.",
        ));
    };
    for warning in warnings {
        eprintln!("WARN {warning}");
    }
    if let Some(warning) = location.endpoint_warning() {
        eprintln!("WARN {warning}");
    }
    Ok(Store::open(&location)?)
}

impl From<object_stores::Error> for ToolExit {
    fn from(error: object_stores::Error) -> ToolExit {
        ToolExit::error(error.to_string())
    }
}
