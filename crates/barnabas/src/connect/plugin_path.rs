//! `connect-plugin-path`: lists the built-in plugins, in the columns of Kafka's tool.

use std::ffi::OsString;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use connect::api::{Plugin, Plugins};
use serde_json::json;

const COLUMNS: &str =
    "pluginName\tfirstAlias\tsecondAlias\tpluginVersion\tpluginType\tisLoadable\thasManifest\tpluginLocation";

/// Lists the connectors, converters, transforms and predicates that are built in.
#[derive(Parser)]
#[command(
    bin_name = "barnabas connect-plugin-path",
    after_help = "Examples:
  barnabas connect-plugin-path list
  barnabas connect-plugin-path list --json"
)]
pub struct Arguments {
    verb: Verb,
    /// Prints JSON, for programs
    #[arg(long)]
    json: bool,
    /// Has no effect, because Barnabas loads no Java; nor have --plugin-location and --worker-config
    #[arg(long, value_name = "PATH", aliases = ["plugin-location", "worker-config"])]
    plugin_path: Vec<String>,
    #[arg(long, hide = true)]
    dry_run: bool,
    #[arg(long, hide = true)]
    keep_not_found: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Verb {
    /// Prints each plugin with the short names that configs may use
    List,
    /// Does nothing, because built-in plugins need no manifests
    SyncManifests,
}

pub fn run(arguments: Vec<OsString>) -> Result<()> {
    let arguments: Arguments = crate::arguments::parse(arguments);
    if !arguments.plugin_path.is_empty() {
        server::node::warn("the paths have no effect: all plugins are built in, and Barnabas loads no Java");
    }
    let plugins = connect::built_in_plugins();
    if arguments.verb == Verb::SyncManifests {
        println!("No changes required.");
    } else if arguments.json {
        let row = |it: &Plugin| json!({"class": &*it.class, "aliases": aliases(&plugins, it), "version": it.version, "type": it.kind().name()});
        println!("{:#}", plugins.iter().map(row).collect::<serde_json::Value>());
    } else {
        print_table(&plugins);
    }
    Ok(())
}

fn aliases<'a>(plugins: &Plugins, plugin: &'a Plugin) -> Vec<&'a str> {
    let mut names = vec![plugin.simple_name(), plugin.short_name()];
    names.dedup();
    names.retain(|name| plugins.resolve(name) == Some(&plugin.class));
    names
}

fn print_table(plugins: &Plugins) {
    println!("{COLUMNS}");
    for plugin in plugins.iter() {
        let names = aliases(plugins, plugin);
        let [first, second] = [0, 1].map(|at| names.get(at).copied().unwrap_or("N/A"));
        println!(
            "{}\t{first}\t{second}\t{}\t{}\ttrue\ttrue\tbuilt-in",
            plugin.class,
            plugin.version,
            plugin.kind().name()
        );
    }
    let count = plugins.iter().count();
    println!("\nTotal plugins:      \t{count}\nLoadable plugins:   \t{count}\nCompatible plugins: \t{count}");
}
