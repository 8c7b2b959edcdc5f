//! Creates, changes, pauses and deletes mirrors.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{ClientKind, Properties};
use mirror::operations::{self, Preflight};
use mirror::{ReportLine, Settings, Source};
use mirror_rules::keys::{self, *};
use mirror_rules::state::{Change, Phase, State, is_valid_name};
use serde_json::json;
use text::plural;
use tokio::time::{Instant, sleep};

use super::{Call, follow};
use crate::output::say;
use crate::topics::patterns::refuse_wildcard;
use crate::{ToolExit, connecting, units};

/// Longer than the brokers wait for a source that does not respond.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const FREEZE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub async fn create(call: &Call<'_>) -> Result<(), ToolExit> {
    let name = call.name;
    if !is_valid_name(name) {
        return Err(ToolExit::error("The name of a mirror has up to 64 letters, digits, '-' and '_'."));
    }
    if call.mirrors.settings.contains_key(name) {
        return Err(ToolExit::error(format!(
            "The mirror {name} exists. To change it: barnabas mirror alter {name}"
        )));
    }
    let mut properties = given_properties(call)?;
    if !properties.contains_key(BOOTSTRAP_SERVERS) {
        return Err(ToolExit::error("Name the cluster to copy with --source HOST:PORT."));
    }
    let settings = checked(&properties)?;
    let source = Source::new(&settings)?;
    let report = operations::preflight(&call.destination, &source, name, &settings).await?;
    if call.destination.admin.cluster.metadata().cluster_id.as_ref() == Some(&report.source_cluster_id) {
        return Err(ToolExit::error(
            "--source is this cluster. Name the one that gets the copies with --bootstrap-server.",
        ));
    }
    print_preflight(&report, call.parsed.has("json"));
    if call.parsed.has("dry-run") {
        return Ok(());
    }
    properties.insert(SOURCE_CLUSTER_ID.to_owned(), report.source_cluster_id.clone());
    if report.lacks_acls {
        properties.insert(ACLS_INCLUDE.to_owned(), String::new());
    }
    change_settings(call, properties.into_iter().map(|(key, value)| (key, Some(value))).collect()).await?;
    if report.adopts_schemas {
        follow::adopt(call, &source, "_schemas", false).await?;
    }
    await_start(call, &report).await?;
    if !call.parsed.has("json") {
        say!("The mirror {name} runs. To see its lag: barnabas mirror status {name}");
    }
    Ok(())
}

fn given_properties(call: &Call<'_>) -> Result<Properties, ToolExit> {
    let mut properties = call.source_properties()?;
    properties.extend(connecting::key_values(&call.parsed.values("config"), false)?);
    for (option, key) in [("topics", TOPICS_INCLUDE), ("groups", GROUPS_INCLUDE)] {
        if call.parsed.has(option) {
            properties.insert(key.to_owned(), call.parsed.values(option).join(","));
        }
    }
    for key in [TOPICS_INCLUDE, TOPICS_EXCLUDE, GROUPS_INCLUDE, GROUPS_EXCLUDE, ACLS_INCLUDE, ACLS_EXCLUDE] {
        if let Some(patterns) = properties.get(key) {
            refuse_wildcard(patterns).map_err(ToolExit::error)?;
        }
    }
    if let Some(rate) = call.parsed.value("throttle")? {
        let rate = units::size_bytes(rate).map_err(|why| ToolExit::error(format!("--throttle: {why}")))?;
        properties.insert(MAX_BYTES_PER_SECOND.to_owned(), rate.to_string());
    }
    Ok(properties)
}

/// Warns of the keys that have no effect.
fn checked(properties: &Properties) -> Result<Settings, ToolExit> {
    let settings = Settings::parse(properties)?;
    let mut of_client = settings.client.clone();
    for key in settings.client.keys() {
        if let Some(meant) = keys::OWN.iter().find(|own| settings::suggestion::is_typo(key, own)) {
            return Err(ToolExit::error(format!("A mirror has no setting {key}. Did you mean {meant}?")));
        }
    }
    of_client.entry(BOOTSTRAP_SERVERS.to_owned()).or_insert_with(|| "localhost:9092".to_owned());
    client::remove_librdkafka_names(&mut of_client).iter().for_each(|warning| crate::java::warn(warning));
    connecting::check(ClientKind::Admin, &of_client)?;
    Ok(settings)
}

fn print_preflight(report: &Preflight, as_json: bool) {
    if as_json {
        let found = json!({
            "source_cluster_id": report.source_cluster_id,
            "topics": report.topics,
            "partitions": report.partition_count,
            "groups": report.groups,
            "acls": report.acl_count,
            "warnings": report.warnings,
        });
        return say!("{found:#}");
    }
    say!(
        "To copy from the cluster {}: {} with {}, {}, {}.",
        report.source_cluster_id,
        plural(report.topics.len(), "topic"),
        plural(report.partition_count, "partition"),
        plural(report.groups.len(), "group"),
        plural(report.acl_count, "ACL")
    );
    for warning in &report.warnings {
        eprintln!("WARN {warning}");
    }
}

/// The brokers may lack a route to the source, or a file that this machine has.
async fn await_start(call: &Call<'_>, preflight: &Preflight) -> Result<(), ToolExit> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut problem_since = None;
    loop {
        let mut total = ReportLine::default();
        for line in call
            .destination
            .reports()
            .await?
            .iter()
            .filter(|line| line.mirror == call.name && line.topic.is_none())
        {
            total.add(line);
        }
        let topics = call.destination.mirrors().await?.topics;
        let exists = |name: &String| topics.binary_search_by(|topic| (*topic.name).cmp(name)).is_ok();
        // The preflight check has named the problems of single topics.
        let is_known = |problem: &String| {
            preflight.warnings.contains(problem) || !preflight.warnings.is_empty() && total.partitions > 0
        };
        let problem = total.problem.as_ref().filter(|problem| !is_known(problem));
        let has_all = preflight.topics.iter().all(exists)
            && (total.partitions >= preflight.partition_count || total.problem.is_some());
        if total.has_refreshed && problem.is_none() && has_all {
            return Ok(());
        }
        // A broker's metadata can lag for a moment.
        problem_since = problem.map(|_| problem_since.unwrap_or_else(Instant::now));
        if problem_since.is_some_and(|since| since.elapsed() > Duration::from_secs(3))
            || Instant::now() >= deadline
        {
            let name = call.name;
            let problem = problem.map_or("the brokers have not begun to copy", String::as_str);
            return Err(ToolExit::error(format!(
                "The mirror {name} is created, but {problem}. The brokers keep trying. See `barnabas mirror status {name}`, \
                 and correct it with `barnabas mirror alter {name}`."
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub async fn alter(call: &Call<'_>) -> Result<(), ToolExit> {
    let given = given_properties(call)?;
    let current = &call.mirrors.settings[call.name];
    let mut changes: BTreeMap<String, Option<String>> = BTreeMap::new();
    if call.parsed.has("source-config") {
        // The file replaces the old one, whose password must not stay behind.
        let old =
            all_keys(call).filter(|key| !keys::OWN.contains(&key.as_str()) && *key != BOOTSTRAP_SERVERS);
        changes.extend(old.map(|key| (key.clone(), None)));
    }
    for key in call.parsed.values("delete-config") {
        if !all_keys(call).any(|own| own == key) {
            return Err(ToolExit::error(format!("The mirror {} has no setting {key}.", call.name)));
        }
        changes.insert(key.to_owned(), None);
    }
    changes.extend(given.into_iter().map(|(key, value)| (key, Some(value))));
    if changes.is_empty() {
        return Err(ToolExit::error("Name what to change, such as --topics, --throttle or --config."));
    }
    let mut after = current.clone();
    after.retain(|key, _| !changes.contains_key(key));
    after.extend(changes.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))));
    let settings = checked(&after)?;
    // Such a change comes with all credentials.
    if changes.keys().any(|key| !keys::OWN.contains(&key.as_str()) || key == BOOTSTRAP_SERVERS) {
        Source::new(&settings)?.topics(Some(&[])).await?;
    }
    let changes_acls = [ACLS_INCLUDE, ACLS_EXCLUDE].iter().any(|key| current.get(*key) != after.get(*key));
    change_settings(call, changes).await?;
    if changes_acls && !settings.acls.is_empty() {
        eprintln!(
            "WARN while it copies ACLs, the mirror deletes those of its ACLs that no longer match the patterns, \
             including DENY rules. Check the result with: barnabas acls list"
        );
    }
    say!("Changed the mirror {0}. To see the effect: barnabas mirror status {0}", call.name);
    for topic in call
        .topics()?
        .iter()
        .filter(|topic| topic.entry.phase != Phase::Stopped && !settings.wants_topic(&topic.name))
    {
        eprintln!(
            "WARN {} no longer matches the patterns, but stays mirrored until it is failed over or deleted",
            topic.name
        );
    }
    Ok(())
}

fn all_keys<'a>(call: &'a Call<'_>) -> impl Iterator<Item = &'a String> {
    call.mirrors.settings[call.name].keys().chain(call.mirrors.hidden.get(call.name).into_iter().flatten())
}

async fn change_settings(call: &Call<'_>, changes: BTreeMap<String, Option<String>>) -> Result<(), ToolExit> {
    let mirror = call.name;
    let keyed = changes.iter().map(|(key, value)| Change::setting(mirror, key, value.as_deref()));
    call.destination.change(keyed.collect()).await?;
    let public = || changes.iter().filter(|(key, _)| is_public(key));
    call.destination
        .await_brokers(|state| public().all(|(key, value)| state.setting(mirror, key) == value.as_deref()))
        .await;
    Ok(())
}

/// Turns the copying of new topics and of ACLs on or off.
pub async fn set_discovery(call: &Call<'_>, is_enabled: bool) -> Result<(), ToolExit> {
    let value = (!is_enabled).then(|| "false".to_owned());
    let mut changes = BTreeMap::from([(DISCOVERY_ENABLE.to_owned(), value)]);
    if is_enabled && call.mirrors.settings[call.name].contains_key(keys::ACLS_FROZEN) {
        // The end of a pause does not call a switch-over off.
        if call.topics()?.iter().any(|topic| topic.entry.phase == Phase::Paused) {
            eprintln!(
                "WARN the ACLs stay frozen. To let them follow the source, run: barnabas mirror resume {}",
                call.name
            );
        } else {
            eprintln!("WARN the ACLs are no longer frozen, and follow the source again");
            changes.insert(keys::ACLS_FROZEN.to_owned(), None);
        }
    }
    change_settings(call, changes).await
}

pub async fn freeze_acls(call: &Call<'_>) -> Result<(), ToolExit> {
    let name = call.name;
    let is_frozen = |state: State<'_>| {
        state.setting(name, keys::ACLS_FROZEN).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    };
    // A repeated command must not copy what was revoked after the first.
    if !is_frozen(call.mirrors.state()) {
        call.destination
            .change(vec![Change::setting(name, keys::ACLS_FROZEN, Some(keys::FREEZE_REQUESTED))])
            .await?;
    }
    let deadline = Instant::now() + FREEZE_TIMEOUT;
    while !is_frozen(call.destination.mirrors().await?.state()) {
        if Instant::now() >= deadline {
            return Err(ToolExit::error(format!(
                "The ACLs are not frozen yet, because their last copy has not succeeded. The brokers keep trying. \
                 See: barnabas mirror status {name}"
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
    call.destination.await_brokers(is_frozen).await;
    say!("The ACLs no longer follow the source. To undo that: barnabas mirror resume {name}");
    Ok(())
}

/// Pauses or resumes.
pub async fn switch(call: &Call<'_>, phase: Phase) -> Result<(), ToolExit> {
    let mut topics = call.topics()?;
    let has_ended = |phase| matches!(phase, Phase::Stopping | Phase::Stopped);
    if let Some(topic) = topics.iter().find(|topic| call.names_topics() && has_ended(topic.entry.phase)) {
        return Err(ToolExit::error(format!(
            "{} is {}. To mirror it again: barnabas mirror follow {} --topic {0}",
            topic.name,
            topic.entry.phase.name(),
            call.name
        )));
    }
    topics.retain(|topic| !has_ended(topic.entry.phase));
    if !call.names_topics() {
        set_discovery(call, phase == Phase::Mirroring).await?;
    }
    call.destination.move_to(&topics, phase).await?;
    say!("{} {}.", if phase == Phase::Paused { "Paused" } else { "Resumed" }, plural(topics.len(), "topic"));
    Ok(())
}

pub async fn delete(call: &Call<'_>) -> Result<(), ToolExit> {
    change_settings(call, all_keys(call).map(|key| (key.clone(), None)).collect()).await?;
    say!("Deleted the mirror {} and the source's credentials. Its topics, groups and ACLs stay.", call.name);
    Ok(())
}
