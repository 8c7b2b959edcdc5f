//! `barnabas mirror`: copies another cluster's topics with the same offsets, and switches over to the copies.

mod endings;
mod follow;
mod lifecycle;
mod status;
mod verify;

use std::process::ExitCode;

use client::Properties;
use mirror::{Destination, MirroredTopic, Mirrors, Settings, Source};
use mirror_rules::keys::{self, BOOTSTRAP_SERVERS};
use mirror_rules::state::Phase;

use crate::options::{CommandLine, Parsed, flag, text};
use crate::{ToolExit, connecting};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "mirror",
    about: "Copies the topics of another cluster with the same offsets, and switches over to the copies.",
    options: &[
        flag("create", "Checks the source, and starts a mirror of it."),
        flag("status", "Shows the lag and the problems of mirrors."),
        flag("alter", "Changes the settings of a mirror."),
        flag("pause", "Stops copying for now."),
        flag("resume", "Copies again."),
        flag("verify", "Compares the records of both clusters."),
        flag("freeze-acls", "Copies the ACLs a last time, so that the source can lock its clients out."),
        flag("promote", "Ends the mirror when the source is quiet and nothing lags. Loses nothing."),
        flag("failover", "Ends the mirror at once. What is not copied is left behind."),
        flag("follow", "Mirrors into topics that exist, such as those of the old primary."),
        flag("delete", "Deletes a mirror whose topics are stopped. The topics stay."),
        text("mirror", "name", "The mirror."),
        text(
            "source",
            "host:port,…",
            "With --create or --alter or --verify or --follow: the brokers of the source.",
        ),
        text(
            "source-config",
            "file",
            "With --create or --alter or --verify or --follow: properties of the source's client, such as those of TLS and SASL.",
        ),
        text(
            "topics",
            "patterns",
            "With --create or --alter: regular expressions for the topics to copy. The default is all.",
        ),
        text(
            "groups",
            "patterns",
            "With --create or --alter: regular expressions for the groups to copy. The default is all.",
        ),
        text(
            "throttle",
            "bytes",
            "With --create or --alter: the most that each broker copies per second, such as 50MiB.",
        ),
        text(
            "config",
            "key=value",
            "With --create or --alter: a setting of the mirror, such as topics.exclude=test-.*. Can be repeated.",
        ),
        text("delete-config", "key", "With --alter: a setting to remove. Can be repeated."),
        text(
            "topic",
            "name",
            "With --status or --pause or --resume or --verify or --promote or --failover or --follow: only this topic. Can be repeated.",
        ),
        flag("all-topics", "With --promote or --failover or --follow: all topics of the mirror."),
        flag("discard", "With --follow: confirms that the listed records are removed."),
        flag("dry-run", "With --create or --follow: only shows what would happen."),
        text(
            "timeout",
            "duration",
            "With --promote or --failover: how long to wait, such as 90s or 10m. The default is 1m.",
        ),
        flag(
            "skip-hidden-groups",
            "With --promote: goes on although the source may have groups that the mirror cannot see.",
        ),
        flag("json", "With --create or --status or --verify or --promote or --failover: prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers of the cluster that has the copies."),
        text("command-config", "file", "Properties of that cluster's client."),
    ],
    examples: &[
        "create old --source kafka-1:9092 --source-config source.properties",
        "status old",
        "promote old --all-topics",
        "failover old --topic orders",
    ],
};

const ACTIONS: [&str; 11] = [
    "create",
    "status",
    "alter",
    "pause",
    "resume",
    "verify",
    "freeze-acls",
    "promote",
    "failover",
    "follow",
    "delete",
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.at_most_one(&ACTIONS)?;
    let Some(action) = ACTIONS.into_iter().find(|action| parsed.has(action)) else {
        return Err(ToolExit::usage(format!("Name one of: {}", ACTIONS.join(", "))));
    };
    let properties = connecting::record_client_properties(parsed)?;
    connecting::block_on(async {
        let admin = crate::admin::connect_to(connecting::admin_cluster(&properties)?, "metadata").await?;
        let destination = Destination { admin };
        let mirrors = destination.mirrors().await?;
        if action == "status" {
            return status::run(&destination, mirrors, parsed).await;
        }
        let call = Call { name: parsed.required("mirror")?, destination, mirrors, parsed };
        if action == "create" {
            return lifecycle::create(&call).await;
        }
        check_exists(&call.mirrors, call.name)?;
        match action {
            "alter" => lifecycle::alter(&call).await,
            "pause" => lifecycle::switch(&call, Phase::Paused).await,
            "resume" => lifecycle::switch(&call, Phase::Mirroring).await,
            "verify" => verify::run(&call).await,
            "freeze-acls" => lifecycle::freeze_acls(&call).await,
            "promote" => endings::promote(&call).await,
            "failover" => endings::fail_over(&call).await,
            "follow" => follow::run(&call).await,
            _ => lifecycle::delete(&call).await,
        }
    })
}

fn check_exists(mirrors: &Mirrors, name: &str) -> Result<(), ToolExit> {
    let names: Vec<&str> = mirrors.settings.keys().map(String::as_str).collect();
    match &names[..] {
        _ if names.contains(&name) => Ok(()),
        [] => Err(ToolExit::error("This cluster has no mirror. See: barnabas mirror create --help")),
        _ => {
            Err(ToolExit::error(format!("There is no mirror {name}. The mirrors are: {}", names.join(", "))))
        }
    }
}

/// A command for one mirror.
struct Call<'a> {
    name: &'a str,
    destination: Destination,
    mirrors: Mirrors,
    parsed: &'a Parsed,
}

impl Call<'_> {
    fn names_topics(&self) -> bool {
        self.parsed.has("topic")
    }

    /// For commands that must not mean all topics by accident.
    fn require_selection(&self) -> Result<(), ToolExit> {
        match (self.names_topics(), self.parsed.has("all-topics")) {
            (false, false) => Err(ToolExit::error("Name the topics with --topic, or pass --all-topics.")),
            (true, true) => Err(ToolExit::error("Pass either --topic or --all-topics.")),
            _ => Ok(()),
        }
    }

    /// The topics of --topic, or else all of the mirror.
    fn topics(&self) -> Result<Vec<MirroredTopic>, ToolExit> {
        chosen_topics(&self.mirrors, Some(self.name), self.parsed)
    }

    /// The properties of --source and --source-config.
    fn source_properties(&self) -> Result<Properties, ToolExit> {
        let file = self.parsed.value("source-config")?.map(connecting::properties_file).transpose();
        let file = file.map_err(connecting::without_java_class)?.unwrap_or_default();
        let mut properties = connecting::of_brokers(connecting::with_bootstrap_servers(file));
        if let Some(servers) = self.parsed.value("source")? {
            properties.insert(BOOTSTRAP_SERVERS.to_owned(), servers.to_owned());
        }
        Ok(properties)
    }

    /// A client of the source on this machine. The cluster gives no secret back, so the caller must have its own.
    fn source(&self) -> Result<(Source, Settings), ToolExit> {
        let mut properties = self.mirrors.settings[self.name].clone();
        let is_secured =
            properties.get("security.protocol").is_some_and(|name| !name.eq_ignore_ascii_case("PLAINTEXT"));
        if self.parsed.has("source-config") {
            properties.retain(|key, _| keys::OWN.contains(&key.as_str()) || key == BOOTSTRAP_SERVERS);
        } else if is_secured && self.mirrors.hidden.contains_key(self.name) {
            return Err(ToolExit::error(
                "This command connects to the source, and the cluster does not give its credentials back. Pass --source-config FILE.",
            ));
        }
        properties.extend(self.source_properties()?);
        let settings = Settings::parse(&properties)?;
        Ok((Source::new(&settings)?, settings))
    }
}

fn chosen_topics(
    mirrors: &Mirrors,
    mirror: Option<&str>,
    parsed: &Parsed,
) -> Result<Vec<MirroredTopic>, ToolExit> {
    let names = parsed.values("topic");
    let is_chosen = |topic: &&MirroredTopic| {
        mirror.is_none_or(|mirror| topic.entry.mirror == mirror)
            && (names.is_empty() || names.contains(&&*topic.name))
    };
    let topics: Vec<MirroredTopic> = mirrors.topics.iter().filter(is_chosen).cloned().collect();
    match names.iter().find(|name| topics.iter().all(|topic| *topic.name != ***name)) {
        Some(name) => {
            Err(ToolExit::error(format!("{name} is no topic of the mirror. See: barnabas mirror status")))
        }
        None => Ok(topics),
    }
}

impl From<mirror::Error> for ToolExit {
    fn from(error: mirror::Error) -> ToolExit {
        if let mirror::Error::Destination(error) = &error {
            crate::own_command::note_denial(error);
        }
        ToolExit::error(error.to_string())
    }
}
