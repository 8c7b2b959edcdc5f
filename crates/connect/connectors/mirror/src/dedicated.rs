//! Turns the file of `connect-mirror-maker.sh` into workers and connectors. Each flow from one cluster to another is a
//! group of distributed workers on the target cluster, which runs the three connectors.
//!
//! The configs of the connectors equal those of Java's MirrorMaker, so that both can take over each other's topics.

use client::Properties;
use settings::did_you_mean;

use crate::clients::is_connection_key;
use crate::keys;

const PACKAGE: &str = "org.apache.kafka.connect.mirror";
const CONNECTORS: [&str; 3] =
    ["MirrorSourceConnector", "MirrorHeartbeatConnector", "MirrorCheckpointConnector"];
const INTERNAL_REST: &str = "dedicated.mode.enable.internal.rest";
const EXACTLY_ONCE: &str = "exactly.once.source.support";
const HEARTBEATS: &str = "emit.heartbeats.enabled";
const BYTES: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";
const CLIENTS: [&str; 3] = ["consumer", "producer", "admin"];
/// Keys with these prefixes go to every worker.
const OF_WORKERS: [&str; 9] = [
    "offset.storage",
    "config.storage",
    "status.storage",
    "key.converter",
    "value.converter",
    "header.converter",
    "task.",
    "worker",
    "config.providers",
];
/// Keys with these prefixes go to every connector.
const OF_CONNECTORS: [&str; 2] = ["config.providers", "replication.policy"];
/// Keys with these prefixes configure the server between the nodes.
const OF_REST: [&str; 4] = ["listeners", "rest.", "access.control.", "response.http.headers.config"];
/// The keys of any source connector that need no prefix.
const OF_ANY_CONNECTOR: [&str; 11] = [
    "tasks.max",
    "tasks.max.enforce",
    "key.converter",
    "value.converter",
    "header.converter",
    "config.action.reload",
    "errors.retry.timeout",
    "errors.retry.delay.max.ms",
    "errors.tolerance",
    "errors.log.enable",
    "errors.log.include.messages",
];

/// What a node of MirrorMaker runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorPlan {
    /// At least one.
    pub flows: Vec<MirrorFlow>,
    /// The settings of the server by which several nodes pass task configs to their leader: `listeners`, `rest.*` and
    /// `ssl.*`. `None` unless `dedicated.mode.enable.internal.rest` is true. The paths of a flow start with
    /// `/<source>/<target>`.
    pub internal_rest: Option<Properties>,
    /// One for each key without effect. The caller shows them.
    pub warnings: Vec<String>,
}

/// One direction between two clusters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorFlow {
    /// The alias of the cluster that is read.
    pub source: String,
    /// The alias of the cluster that is written.
    pub target: String,
    /// The config of a distributed worker. Variables of config providers are not yet replaced.
    pub worker: Properties,
    /// The name and the config of each connector. The leader of the workers stores those that differ from the stored
    /// ones. Variables stay in them.
    pub connectors: Vec<(String, Properties)>,
}

/// Reads the properties of an `mm2.properties`. `targets` are the aliases of the option `--clusters`: unless it is empty,
/// only the flows into these clusters run. The error says what to change.
pub fn plan_mirroring(file: &Properties, targets: &[String]) -> Result<MirrorPlan, String> {
    let file = File::new(file)?;
    if let Some(unknown) = targets.iter().find(|alias| !file.clusters.contains(&alias.as_str())) {
        return Err(format!(
            "--clusters names '{unknown}'. The file has the clusters {}.",
            file.clusters.join(", ")
        ));
    }
    let mut flows = Vec::new();
    for (source, target) in file.pairs() {
        let heartbeats =
            file.flag(&format!("{source}->{target}.{HEARTBEATS}"), file.flag(HEARTBEATS, true)?)?;
        let is_wanted = targets.is_empty() || targets.iter().any(|alias| alias == target);
        if (file.flag(&format!("{source}->{target}.enabled"), false)? || heartbeats) && is_wanted {
            flows.push(file.flow(source, target)?);
        }
    }
    if flows.is_empty() {
        return Err(
            "No source->target replication flows. Name two clusters, and set a->b.enabled=true.".into()
        );
    }
    let has_rest = file.flag(INTERNAL_REST, false)?;
    let of_rest = [&OF_REST[..], &["ssl.", "config.providers"]].concat();
    let internal_rest = has_rest.then(|| file.starting_with(&of_rest).collect());
    let warnings = file.properties.keys().filter_map(|key| file.warning(key, has_rest)).collect();
    Ok(MirrorPlan { flows, internal_rest, warnings })
}

struct File<'a> {
    properties: &'a Properties,
    clusters: Vec<&'a str>,
    /// The keys of the three connectors that count without a prefix.
    connector_keys: Vec<String>,
}

impl<'a> File<'a> {
    fn new(properties: &'a Properties) -> Result<File<'a>, String> {
        let missing = "Missing required configuration \"clusters\". Write the aliases, as in clusters=a,b.";
        let mut clusters: Vec<&str> =
            properties.get("clusters").ok_or(missing)?.split(',').map(str::trim).collect();
        clusters.retain(|alias| !alias.is_empty());
        clusters.sort_unstable();
        clusters.dedup();
        if properties.get(EXACTLY_ONCE).is_some_and(|value| !value.trim().eq_ignore_ascii_case("disabled")) {
            return Err(format!(
                "{EXACTLY_ONCE} needs the alias of the target cluster, as in b.{EXACTLY_ONCE}."
            ));
        }
        let common = OF_ANY_CONNECTOR.iter().map(ToString::to_string);
        Ok(File { properties, clusters, connector_keys: keys::names().into_iter().chain(common).collect() })
    }

    fn pairs(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let all = self
            .clusters
            .iter()
            .flat_map(|source| self.clusters.iter().map(move |target| (*source, *target)));
        all.filter(|(source, target)| source != target)
    }

    fn flag(&self, key: &str, default: bool) -> Result<bool, String> {
        let Some(value) = self.properties.get(key) else { return Ok(default) };
        let invalid = |_| {
            format!(
                "Invalid value {value} for configuration {key}: Expected value to be either true or false"
            )
        };
        value.trim().to_lowercase().parse().map_err(invalid)
    }

    fn starting_with(&self, prefixes: &[&str]) -> impl Iterator<Item = (String, String)> {
        let found = self.properties.iter().filter(|(key, _)| has_prefix(key, prefixes));
        found.map(|(key, value)| (key.clone(), value.clone()))
    }

    fn under(&self, prefix: &str) -> Properties {
        let stripped =
            |(key, value): (&String, &String)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone()));
        self.properties.iter().filter_map(stripped).collect()
    }

    /// The settings of a cluster. Those of its connections are repeated for each kind of client.
    fn cluster(&self, alias: &str) -> Result<Properties, String> {
        let mut settings = self.under(&format!("{alias}."));
        let own = settings.clone();
        for (key, value) in own.iter().chain(self.properties).filter(|(key, _)| is_connection_key(key)) {
            for name in CLIENTS.iter().map(|client| format!("{client}.{key}")).chain([key.clone()]) {
                settings.entry(name).or_insert_with(|| value.clone());
            }
        }
        match settings.contains_key("bootstrap.servers") {
            true => Ok(settings),
            false => Err(format!("The cluster '{alias}' has no address. Set {alias}.bootstrap.servers.")),
        }
    }

    fn flow(&self, source: &str, target: &str) -> Result<MirrorFlow, String> {
        let mut worker = self.cluster(target)?;
        worker.extend(self.starting_with(&OF_WORKERS));
        for (key, value) in [
            ("client.id", format!("{source}->{target}")),
            ("group.id", format!("{source}-mm2")),
            ("offset.storage.topic", format!("mm2-offsets.{source}.internal")),
            ("status.storage.topic", format!("mm2-status.{source}.internal")),
            ("config.storage.topic", format!("mm2-configs.{source}.internal")),
            ("key.converter", BYTES.into()),
            ("value.converter", BYTES.into()),
            ("header.converter", BYTES.into()),
        ] {
            worker.entry(key.into()).or_insert(value);
        }
        let connector = |name: &&str| Ok((name.to_string(), self.connector(name, source, target)?));
        let connectors = CONNECTORS.iter().map(connector).collect::<Result<_, String>>()?;
        Ok(MirrorFlow { source: source.into(), target: target.into(), worker, connectors })
    }

    fn connector(&self, name: &str, source: &str, target: &str) -> Result<Properties, String> {
        let mut config = self.properties.clone();
        config.retain(|key, _| self.is_for_connectors(key));
        for (side, alias) in [("source", source), ("target", target)] {
            for (key, value) in self.cluster(alias)? {
                let middle = if has_prefix(&key, &CLIENTS) { "" } else { ".cluster" };
                config.insert(format!("{side}{middle}.{key}"), value);
            }
            config.entry(format!("{side}.cluster.alias")).or_insert_with(|| alias.into());
        }
        config.insert("name".into(), name.into());
        config.insert("connector.class".into(), format!("{PACKAGE}.{name}"));
        config.extend(self.under(&format!("{source}->{target}.")));
        config.entry("enabled".into()).or_insert_with(|| "false".into());
        Ok(config)
    }

    fn is_for_connectors(&self, key: &str) -> bool {
        // Java's connectors define the keys of connections, except this one.
        let is_connection = is_connection_key(key) && key != "bootstrap.servers";
        is_connection
            || has_prefix(key, &OF_CONNECTORS)
            || self.connector_keys.iter().any(|known| known == key)
    }

    fn warning(&self, key: &str, has_rest: bool) -> Option<String> {
        if key.starts_with("rest.extension.") {
            return Some(format!(
                "The configuration '{key}' has no effect. The nodes sign their requests, and have no other authentication."
            ));
        }
        let is_under = |prefix: &str| key.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('.'));
        let is_used = ["clusters", "bootstrap.servers", INTERNAL_REST, EXACTLY_ONCE].contains(&key)
            || self.is_for_connectors(key)
            || has_prefix(key, &OF_WORKERS)
            || (has_rest && has_prefix(key, &OF_REST))
            || self.clusters.iter().any(|alias| is_under(alias))
            || self.pairs().any(|(source, target)| is_under(&format!("{source}->{target}")));
        if is_used {
            return None;
        }
        let advice = if key.contains("->") {
            format!("A flow goes between two of the clusters {}.", self.clusters.join(", "))
        } else if has_prefix(key, &OF_REST) {
            format!("It needs {INTERNAL_REST}=true.")
        } else if let Some(meant) = did_you_mean(key, self.connector_keys.iter().map(String::as_str)) {
            format!("Did you mean '{meant}'?")
        } else {
            "Put a cluster before a setting of workers or clients (b.), and a flow before one of connectors (a->b.).".into()
        };
        Some(format!("The configuration '{key}' has no effect. {advice}"))
    }
}

fn has_prefix(key: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| key.starts_with(prefix))
}
