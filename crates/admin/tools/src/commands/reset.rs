//! `barnabas groups reset`: shows the new offsets, and commits them with --execute.

use std::collections::BTreeMap;

use client::{Admin, ErrorCode, TopicPartition};
use cluster_jobs::groups as jobs;
use cluster_jobs::reset::{self, Effect, Planned, Target};
use cluster_view::groups::{self as view, GroupKind};
use jiff::tz::TimeZone;
use serde_json::json;
use text::plural;

use super::{confirm_all_groups, groups, missing, printable, prints_table};
use crate::admin::{from_client, to_client};
use crate::consumer_groups::options::SCENARIOS;
use crate::consumer_groups::plan::{self, Plan};
use crate::consumer_groups::{reset as kafka, selected_groups, time, uncommitted};
use crate::options::Parsed;
use crate::output::table;
use crate::{ToolExit, dates, units};

/// The kind of each group, its plan, and the effect of that.
type Plans = BTreeMap<String, (GroupKind, Vec<Planned>, Effect)>;

pub enum Request {
    To(Target),
    /// The offsets of each group.
    File(BTreeMap<String, Plan>),
}

impl Request {
    pub fn read(parsed: &Parsed) -> Result<Request, ToolExit> {
        parsed.at_most_one(&["dry-run", "execute"])?;
        parsed.at_most_one(&SCENARIOS)?;
        if let Some(path) = parsed.value("from-file")? {
            return Ok(Request::File(kafka::read_file(path, &parsed.values("group"))?));
        }
        if !parsed.has("topic") && !parsed.has("all-topics") {
            return Err(ToolExit::error("Say which offsets to reset: add --topic TOPIC or --all-topics."));
        }
        if !SCENARIOS.iter().any(|scenario| parsed.has(scenario)) {
            return Err(ToolExit::error(
                "Say where to: add --to-earliest, --to-latest, --to-offset, --to-datetime, --by-duration or --shift-by.",
            ));
        }
        let target = match (parsed.value("to-datetime")?, parsed.value("by-duration")?) {
            (Some(text), _) => Target::Time(datetime(text)?.max(0)),
            (_, Some(text)) => {
                let age =
                    time::duration(text).or_else(|_| units::duration_ms(text)).map_err(ToolExit::Error)?;
                Target::Time(dates::now_ms().saturating_sub(age).max(0))
            }
            _ => plan::target(parsed)?,
        };
        Ok(Request::To(target))
    }
}

/// Besides what Kafka's tool takes, this may be a date alone, or have a space in place of the `T`.
fn datetime(typed: &str) -> Result<i64, ToolExit> {
    let mut text = typed.trim().replacen(' ', "T", 1);
    if !text.contains('T') {
        text += "T00:00";
    }
    let wrong =
        |_| format!("--to-datetime: '{typed}' is not a time such as 2026-01-31 or 2026-01-31T09:30+01:00.");
    let ms = time::datetime(&text).map_err(wrong).map_err(ToolExit::Error)?;
    if let Some(warning) = time::assumed_zone(&text, &TimeZone::system()) {
        eprintln!("WARN {warning}");
    }
    Ok(ms)
}

pub async fn run(admin: &Admin, parsed: &Parsed, request: &Request) -> Result<(), ToolExit> {
    let names = selected_groups(admin, parsed).await?;
    // All plans come first, so that a failed lookup leaves every group as it is.
    let mut plans = BTreeMap::new();
    for name in &names {
        let Some(kind) = inactive_kind(admin, name).await? else { continue };
        let committed = jobs::offsets(admin, name, kind).await?;
        let targets = targets(admin, parsed, request, name, &committed).await?;
        let plan = plan::of_targets(admin, &targets, &committed).await?;
        let effect = reset::effect(admin, name, kind, &plan).await?;
        plans.insert(name.clone(), (kind, plan, effect));
    }
    let inactive = Vec::from_iter(plans.keys().cloned());
    if parsed.has("execute") {
        confirm_all_groups(parsed, &inactive, "Reset their offsets?")?;
        plans = commit(admin, plans).await?;
    }
    print(parsed, &plans);
    if !parsed.has("execute") {
        for (name, (_, plan, effect)) in plans.iter().filter(|(_, (_, plan, _))| !plan.is_empty()) {
            eprintln!("Nothing was changed. With --execute, this resets {}", summary(name, plan, *effect));
        }
    }
    Ok(())
}

/// Goes on after a group that fails, and returns the plans of the others.
async fn commit(admin: &Admin, plans: Plans) -> Result<Plans, ToolExit> {
    let count = plans.len();
    let mut committed = Plans::new();
    for (name, (kind, plan, effect)) in plans {
        if !plan.is_empty() {
            if let Err(error) = jobs::commit(admin, &name, kind, &plan).await {
                let failure = missing::group_error(admin, &name, error).await;
                if count == 1 {
                    return Err(failure);
                }
                eprintln!("The reset of group {} has failed.", printable(&name));
                failure.report_and_go_on();
                continue;
            }
            eprintln!("Reset {}", summary(&name, &plan, effect));
        }
        committed.insert(name, (kind, plan, effect));
    }
    Ok(committed)
}

/// Reports a group that has members, and returns `None` for it.
async fn inactive_kind(admin: &Admin, name: &str) -> Result<Option<GroupKind>, ToolExit> {
    match view::one(&admin.cluster, name).await {
        Ok(group) if group.members.is_empty() => Ok(Some(group.listed.kind)),
        Ok(_) => {
            missing::group_error(admin, name, jobs::has_members(name)).await.report_and_go_on();
            Ok(None)
        }
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
            let near_miss =
                missing::near_miss(name, missing::group_names(admin).await.iter().map(String::as_str));
            eprintln!(
                "WARN There is no group {}. {near_miss}Resetting its offsets creates it.",
                printable(name)
            );
            Ok(Some(GroupKind::Classic))
        }
        Err(error) => Err(error.into()),
    }
}

async fn targets(
    admin: &Admin,
    parsed: &Parsed,
    request: &Request,
    name: &str,
    committed: &BTreeMap<TopicPartition, i64>,
) -> Result<Vec<(TopicPartition, Target)>, ToolExit> {
    let target = match request {
        Request::To(target) => *target,
        Request::File(file) => {
            let rows = file.get(name).map_or(&[][..], Vec::as_slice);
            let chosen = rows.iter().map(|((topic, index), _)| (topic.clone(), Some(vec![*index])));
            reset::chosen_partitions(&admin.cluster, &Vec::from_iter(chosen)).await?;
            if rows.is_empty() {
                eprintln!("WARN The file has no offset for group {}.", printable(name));
            }
            return Ok(rows
                .iter()
                .map(|(partition, offset)| (to_client(partition), Target::Offset(*offset)))
                .collect());
        }
    };
    let mut partitions = match parsed.has("all-topics") {
        true => reset::partitions_of_group(&admin.cluster, committed).await?.1,
        false => groups::partitions(admin, parsed).await?,
    };
    if partitions.is_empty() {
        eprintln!("WARN The group {} has no offsets, so --all-topics selects nothing.", printable(name));
    }
    if parsed.has("all-topics") && target.needs_offset() {
        let left_out = partitions.extract_if(.., |partition| !committed.contains_key(partition));
        uncommitted::warn(
            name,
            &Vec::from_iter(left_out.map(|one| from_client(&one))),
            "They stay without one.",
        );
    }
    Ok(partitions.into_iter().map(|partition| (partition, target)).collect())
}

fn summary(name: &str, plan: &[Planned], Effect { skipped, repeated, is_upper_bound }: Effect) -> String {
    let bound = if is_upper_bound { "up to " } else { "" };
    format!(
        "{} of group {}: it skips {bound}{}, and reads {bound}{repeated} again.",
        plural(plan.len(), "offset"),
        printable(name),
        plural(skipped, "record")
    )
}

fn print(parsed: &Parsed, plans: &Plans) {
    if parsed.has("export") || !prints_table(parsed) {
        let plans = plans.iter().map(|(name, (_, plan, _))| (name.clone(), plan::announced(plan)));
        return kafka::print(parsed, &plans.collect());
    }
    let mut rows = Vec::new();
    for (name, (_, plan, _)) in plans {
        plan.iter().for_each(plan::warn_if_limited);
        rows.extend(plan.iter().map(|one| {
            json!({
                "group": name,
                "topic": &*one.partition.topic,
                "partition": one.partition.partition,
                "old_offset": one.old,
                "new_offset": one.new,
                "new_lag": one.new_lag(),
            })
        }));
    }
    if !rows.is_empty() {
        table(&["group", "topic", "partition", "old_offset", "new_offset", "new_lag"], rows, false);
    }
}
