//! The command line of `barnabas apply`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use serde_json::{Value, json};

use super::plan::{Action, Change, Scope};
use super::protection::Protection;
use super::resource::{Kind, Lists, Resources};
use super::target::Target;
use super::{file, report, sources, yaml};
use crate::connecting::{self, block_on};
use crate::dead_letters::setup;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;
use crate::{ToolExit, services};

const CONFIGS: &str = "configs";
/// The exit code of `--check` for a difference. An error has 1.
const DRIFT: u8 = 2;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "apply",
    about: "Makes a cluster match files.",
    options: &[
        text("file", "file", "A file, a directory, or - for standard input. Can be repeated."),
        text("var-file", "file", "YAML or JSON with the values for ${var.NAME}. Can be repeated."),
        text("var", "name=value", "The value for one ${var.NAME}. Can be repeated."),
        flag("dry-run", "Shows and checks the changes, and makes none."),
        flag("check", "Only compares, and exits with 2 if the cluster differs from the files."),
        flag("create-only", "Creates what is missing, and leaves the rest as it is."),
        text(
            "delete",
            "kind,…",
            "Deletes what the files own and do not list: topics, users, quotas, groups, acls, schemas, connectors, configs.",
        ),
        text("export", "kind,…", "Prints a file for the cluster, without secrets (default: all kinds).")
            .optional(),
        setup::UPGRADE_OPTION,
        flag("json", "Prints JSON."),
        services::REGISTRY_OPTION,
        services::CONNECT_OPTION,
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "--export > cluster.yaml",
        "cluster.yaml --dry-run",
        "cluster.yaml",
        "cluster.yaml --delete acls,configs",
        "shop/ --var-file prod.yaml --delete topics --check",
        "- <<< 'topics: [{name: orders, partitions: 6, config: {retention.ms: 7d}}]'",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("export") {
        crate::jobs::refuse_options(
            parsed,
            &["file", "var-file", "var", "dry-run", "check", "create-only", "delete", "upgrade-feature"],
            "with --export, which prints a file",
        )?;
        return block_on(export(parsed));
    }
    if parsed.has("create-only") {
        crate::jobs::refuse_options(parsed, &["delete"], "with --create-only")?;
    }
    let paths = parsed.values("file");
    if paths.is_empty() {
        return Err(ToolExit::error("barnabas apply: FILE is missing (see --help)"));
    }
    let mut deleted = words(parsed, "delete");
    let deletes_configs = deleted.remove(CONFIGS);
    let deletes = kinds(&deleted)?;
    let variables = sources::variables(&parsed.values("var-file"), &parsed.values("var"))?;
    let file::Files { lists, prefixes, variables, .. } =
        sources::load(&paths, variables, parsed.has("delete"))?;
    for name in &variables.unused {
        eprintln!("WARN No file uses the variable {name} of --var. Check its spelling.");
    }
    for &kind in &deletes {
        let place = match prefixes.is_empty() {
            true if !lists.contains_key(&kind) => "the file",
            false if !prefixes.has_list_of(kind) => "a file with a prefix",
            _ => continue,
        };
        return Err(ToolExit::error(format!(
            "{}: --delete {key} needs a list of {key} in {place}. Nothing was changed.",
            paths.join(", "),
            key = kind.key()
        )));
    }
    let scope = Scope { only_creates: parsed.has("create-only"), deletes, deletes_configs, prefixes };
    block_on(apply(parsed, &lists, scope))
}

fn words<'a>(parsed: &'a Parsed, option: &str) -> BTreeSet<&'a str> {
    parsed.values(option).into_iter().flat_map(|list| list.split(',')).map(str::trim).collect()
}

fn kinds(words: &BTreeSet<&str>) -> Result<BTreeSet<Kind>, ToolExit> {
    let find = |word: &&str| {
        let hint = yaml::hint(word, &Kind::ALL.map(Kind::key));
        Kind::ALL
            .into_iter()
            .find(|kind| kind.key() == *word)
            .ok_or_else(|| ToolExit::error(format!("unknown kind '{word}' {hint}")))
    };
    words.iter().map(find).collect()
}

async fn connect(parsed: &Parsed, scope: Scope) -> Result<Target, ToolExit> {
    let properties = services::properties(parsed).map_err(crate::without_java_class)?;
    // The file is read only once, because it may be a pipe.
    let mut client = connecting::of_brokers(properties.clone());
    connecting::check(client::ClientKind::Admin, &client)?;
    client.insert("bootstrap.servers".to_owned(), parsed.required("bootstrap-server")?.to_owned());
    let admin = crate::admin::connect_to(connecting::admin_cluster(&client)?, "describeCluster").await?;
    Ok(Target::new(admin, properties, scope))
}

async fn apply(parsed: &Parsed, lists: &Lists, scope: Scope) -> Result<(), ToolExit> {
    let mut target = connect(parsed, scope).await?;
    if parsed.has("delete") {
        target.protection =
            Protection::for_deletion(&target.admin, target.caller().as_deref(), lists, &target.scope).await?;
    }
    let connect_error = protect_topics_of_connectors(&mut target).await?;
    let mut changes = target.plan(lists).await?;
    // A comparison alone needs no right to change anything.
    let only_compares = parsed.has("check") && !parsed.has("dry-run");
    if !only_compares {
        target.check(&mut changes).await;
    }
    let mut errors = errors_of(&changes);
    let deleted_topics = Vec::from_iter(
        changes.iter().filter(|change| change.action == Action::Delete && change.id.kind() == Kind::Topics),
    );
    if !deleted_topics.is_empty() {
        errors.extend(files_without_topics(&deleted_topics, &lists[&Kind::Topics], &target.scope));
        errors.extend(connect_error);
    }
    if !parsed.has("json") {
        for line in changes.iter().flat_map(report::lines) {
            say!("{line}");
        }
    }
    let is_dry_run = parsed.has("dry-run") || only_compares;
    if errors.is_empty() && !is_dry_run && changes.iter().any(|change| change.upgrades_feature) {
        errors.extend(
            setup::require_consent(parsed.has(setup::UPGRADE_OPTION.name)).err().map(ToolExit::into_message),
        );
    }
    if errors.is_empty() && !is_dry_run {
        target.write(&mut changes).await;
        errors = errors_of(&changes);
        if errors.is_empty() {
            errors.extend(target.confirm(lists, &changes).await.err().map(ToolExit::into_message));
        }
    }
    for error in &errors {
        eprintln!("ERROR {}", error.replace(char::is_control, " "));
    }
    let differences = changes.iter().filter(|change| change.is_difference()).count();
    if parsed.has("json") {
        let changes: Value = changes.iter().map(report::json).collect();
        say!(
            "{:#}",
            json!({ "dry_run": is_dry_run, "differences": differences, "changes": changes, "errors": errors })
        );
    } else if only_compares && errors.is_empty() {
        say!("{}", report::drift(&changes));
    } else {
        say!("{}", report::summary(&changes, is_dry_run, !errors.is_empty()));
    }
    if !errors.is_empty() {
        return Err(ToolExit::Code(1));
    }
    if parsed.has("check") && differences > 0 { Err(ToolExit::Code(DRIFT)) } else { Ok(()) }
}

/// Connectors that the run does not delete keep running, and need their topics. Returns the error for the deletion of a
/// topic, if the connectors are not known.
async fn protect_topics_of_connectors(target: &mut Target) -> Result<Option<String>, ToolExit> {
    if !target.scope.deletes.contains(&Kind::Topics) {
        return Ok(None);
    }
    // To read connectors takes a right on the cluster, and a team may delete its own topics without one.
    let has_prefix = !target.scope.prefixes.is_empty();
    let is_excused = |reason: &str| has_prefix && services::denials::is_about_access(reason);
    if !target.find_service(Kind::Connectors).await? {
        let reason = target.why_missing(Kind::Connectors);
        if is_excused(reason) {
            return Ok(None);
        }
        return Ok(target.protection.connect_topics.first().map(|topic| {
            format!(
                "Kafka Connect has the topic {topic}, so connectors may use the topics to delete. Name a worker with \
                 --connect-url, or use: barnabas topics delete. {reason}"
            )
        }));
    }
    match target.read(Kind::Connectors, &Resources::new(), true).await {
        Ok(mut running) => {
            running.retain(|id, _| !target.scope.may_delete(id));
            target.protection.add_named_by(&running);
        }
        Err(ToolExit::Error(reason)) if is_excused(&reason) => {}
        Err(stop) => return Err(stop),
    }
    Ok(None)
}

/// A template without its values produces such a file, and records cannot be brought back.
fn files_without_topics(deleted: &[&Change], listed: &Resources, scope: &Scope) -> Vec<String> {
    let owners = BTreeSet::from_iter(deleted.iter().map(|change| scope.prefixes.owner(&change.id)));
    let with_topics = BTreeSet::from_iter(listed.keys().map(|id| scope.prefixes.owner(id)));
    let error = |owner: &Option<&str>| {
        let file = owner.unwrap_or("The file");
        format!("{file} lists no topic. To delete all its topics, use: barnabas topics delete")
    };
    owners.difference(&with_topics).map(error).collect()
}

fn errors_of(changes: &[Change]) -> Vec<String> {
    changes.iter().filter_map(|change| Some(format!("{}: {}", change.id, change.error.as_ref()?))).collect()
}

async fn export(parsed: &Parsed) -> Result<(), ToolExit> {
    let named = kinds(&words(parsed, "export"))?;
    let mut target = connect(parsed, Scope::default()).await?;
    // A caller who may not read the configs of brokers gets a few more topics, which does no harm.
    let protection = Protection::read(&target.admin, true).await.unwrap_or_default();
    let mut lists = Lists::new();
    for kind in Kind::ALL.into_iter().filter(|kind| named.is_empty() || named.contains(kind)) {
        if !target.find_service(kind).await? && named.is_empty() {
            eprintln!("WARN The {} are left out. {}", kind.key(), target.why_missing(kind));
            continue;
        }
        let outcome = target.read(kind, &Resources::new(), true).await;
        // The other kinds need no permission on groups.
        if kind == Kind::Groups
            && named.is_empty()
            && let Err(stop) = outcome
        {
            eprintln!("WARN The groups are left out. {}", stop.into_message());
            continue;
        }
        let mut resources = outcome.map_err(|stop| {
            ToolExit::error(format!(
                "{}\nTo export only some kinds, name them, as in --export topics.",
                stop.into_message()
            ))
        })?;
        resources.retain(|id, _| !protection.is_internal(id));
        if let Some((id, problem)) =
            resources.iter().find_map(|(id, resource)| Some((id, resource.problem.as_ref()?)))
        {
            return Err(ToolExit::error(format!("{id}: {problem}")));
        }
        lists.insert(kind, resources);
    }
    let content = file::export(&lists);
    match parsed.has("json") {
        true => say!("{content:#}"),
        false => say!("{}\n...", yaml::lines(&content).join("\n")),
    }
    Ok(())
}
