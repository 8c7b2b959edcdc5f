//! `mirror promote` and `mirror failover`. The brokers do the work, so both can be repeated, and this only waits.

use std::collections::BTreeSet;
use std::time::Duration;

use mirror::operations::partition_ends;
use mirror::{MirroredTopic, ReportLine, Settings};
use mirror_rules::state::Phase;
use serde_json::{Value, json};
use text::plural;
use tokio::time::{Instant, sleep};

use super::{Call, lifecycle};
use crate::interrupted::interrupted;
use crate::jobs::progress_line::ProgressLine;
use crate::output::{say, table};
use crate::{ToolExit, units};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
/// The default of `refresh.interval.ms`, with time for the refresh and its report.
const REFRESH_TIME: Duration = Duration::from_secs(10);
/// What a promotion that has begun to stop its topics still gets after the timeout.
const STOPPING_TIME: Duration = Duration::from_secs(10);

pub async fn promote(call: &Call<'_>) -> Result<(), ToolExit> {
    call.require_selection()?;
    let exit = tokio::select! {
        outcome = await_promotion(call) => return outcome,
        exit = interrupted() => exit,
    };
    let cancel = async {
        let topics = current(call, &call.topics()?).await?;
        call.destination
            .move_to(&in_phases(&topics, |phase| phase == Phase::Promoting), Phase::Mirroring)
            .await?;
        Ok::<_, ToolExit>(topics.iter().all(|topic| topic.entry.phase.is_copying()))
    };
    match tokio::time::timeout(STOPPING_TIME, cancel).await {
        Ok(Ok(true)) => eprintln!("Nothing was promoted. The mirror goes on."),
        _ => eprintln!("The promotion may still finish. See: barnabas mirror status {}", call.name),
    }
    Err(exit)
}

async fn await_promotion(call: &Call<'_>) -> Result<(), ToolExit> {
    let mut deadline = deadline(call)?;
    let mut topics = call.topics()?;
    if let Some(topic) = topics.iter().find(|topic| topic.entry.phase == Phase::Paused) {
        return Err(ToolExit::error(format!(
            "{} is paused. Resume it, so that it can catch up.",
            topic.name
        )));
    }
    warn_of_new_topics(call, &topics);
    // The brokers may not have noticed yet that a problem was solved just before this command.
    let refreshed = deadline.min(Instant::now() + REFRESH_TIME);
    loop {
        let problem = obstacle(call, &topics).await;
        let is_known = reported(call, |line| line.has_refreshed.then(String::new)).await.is_some();
        let is_copying = topics.iter().any(|topic| topic.entry.phase.is_copying());
        match problem {
            None if is_known || is_copying || call.names_topics() => break,
            _ if Instant::now() < refreshed => sleep(POLL_INTERVAL).await,
            // The loop below refuses, and also ends an earlier attempt.
            _ if is_copying => break,
            Some(problem) => return Err(refusal(&problem)),
            None => {
                return Err(ToolExit::error(
                    "Nothing was promoted, because no broker has compared the topics of the two clusters.",
                ));
            }
        }
    }
    check_has_topics(call, &topics)?;

    let mut warned = BTreeSet::new();
    let mut progress = ProgressLine::new();
    let mut reason = None;
    while topics.iter().any(|topic| topic.entry.phase.is_copying()) {
        let copying = in_phases(&topics, Phase::is_copying);
        warn_of_expired_records(call, &copying, &mut warned).await;
        let is_late = Instant::now() >= deadline;
        let missing = match obstacle(call, &copying).await {
            Some(problem) => Some(refusal(&problem)),
            None => hidden_groups(call).await,
        };
        let phase = if is_late || missing.is_some() { Phase::Mirroring } else { Phase::Promoting };
        match call.destination.move_to(&copying, phase).await {
            Ok(()) if phase == Phase::Mirroring => {
                if let Some(exit) = missing {
                    return Err(exit);
                }
                let reason = reason.unwrap_or_else(|| "the source did not respond in time".to_owned());
                return Err(ToolExit::error(format!(
                    "Nothing was promoted, because {reason}. The mirror goes on."
                )));
            }
            Ok(()) => {}
            // The brokers may have changed a phase meanwhile.
            Err(_) if current(call, &copying).await? != copying => {}
            Err(error) => return Err(error.into()),
        }
        sleep(POLL_INTERVAL).await;
        reason = reported(call, |line| line.waiting).await.or(reason);
        progress.show("", reason.as_deref());
        topics = current(call, &topics).await?;
    }
    deadline = deadline.max(Instant::now() + STOPPING_TIME);
    let topics = finish(call, topics, deadline).await?;
    if let Some(topic) = topics.iter().find(|topic| topic.entry.uncopied > Some(0)) {
        return Err(ToolExit::error(format!(
            "The source's {} has records that are not here: a producer still wrote there when the mirror ended.",
            topic.name
        )));
    }
    Ok(())
}

/// Their consumers would find no offsets here, and skip or repeat records.
async fn hidden_groups(call: &Call<'_>) -> Option<ToolExit> {
    if call.parsed.has("skip-hidden-groups") {
        return None;
    }
    reported(call, |line| line.has_hidden_groups.then(String::new)).await?;
    Some(ToolExit::error(
        "Nothing was promoted: the source may have groups that the mirror's user cannot see, and their offsets are not \
         copied. Give that user Describe on the source's cluster and wait a minute, or add --skip-hidden-groups.",
    ))
}

pub async fn fail_over(call: &Call<'_>) -> Result<(), ToolExit> {
    call.require_selection()?;
    let deadline = deadline(call)?;
    let topics = call.topics()?;
    warn_of_new_topics(call, &topics);
    if let Some(problem) = reported(call, |line| line.topic_problem).await {
        eprintln!("WARN {problem}");
    }
    check_has_topics(call, &topics)?;
    warn_of_expired_records(call, &topics, &mut BTreeSet::new()).await;
    warn_of_defects(call, &topics).await;
    let running = in_phases(&topics, |phase| phase < Phase::Stopping);
    call.destination.move_to(&running, Phase::Stopping).await?;
    finish(call, topics, deadline).await.map(drop)
}

fn warn_of_new_topics(call: &Call<'_>, topics: &[MirroredTopic]) {
    let discovers =
        Settings::parse(&call.mirrors.settings[call.name]).is_ok_and(|settings| settings.discovers);
    if !discovers && !call.names_topics() && topics.iter().any(|topic| topic.entry.phase < Phase::Stopping) {
        eprintln!(
            "WARN the mirror has discovery.enable=false, so any newer topics and ACLs of the source are left behind"
        );
    }
}

fn deadline(call: &Call<'_>) -> Result<Instant, ToolExit> {
    let ms = call.parsed.value("timeout")?.map(units::duration_ms).transpose();
    let ms = ms.map_err(|why| ToolExit::error(format!("--timeout: {why}")))?;
    let year = Duration::from_secs(365 * 86_400);
    Ok(Instant::now() + ms.map_or(DEFAULT_TIMEOUT, |ms| Duration::from_millis(ms.unsigned_abs()).min(year)))
}

fn in_phases(topics: &[MirroredTopic], is_wanted: impl Fn(Phase) -> bool) -> Vec<MirroredTopic> {
    topics.iter().filter(|topic| is_wanted(topic.entry.phase)).cloned().collect()
}

/// The same topics as they are now.
async fn current(call: &Call<'_>, topics: &[MirroredTopic]) -> Result<Vec<MirroredTopic>, ToolExit> {
    let all = call.destination.mirrors().await?.topics;
    let find = |topic: &MirroredTopic| {
        let found = all.binary_search_by(|other| other.name.cmp(&topic.name)).ok().map(|at| &all[at]);
        let deleted = || ToolExit::error(format!("{} has been deleted.", topic.name));
        found.filter(|found| found.id == topic.id).cloned().ok_or_else(deleted)
    };
    topics.iter().map(find).collect()
}

/// Why these topics must not be promoted, however long the command waits.
async fn obstacle(call: &Call<'_>, topics: &[MirroredTopic]) -> Option<String> {
    reported(call, |line| {
        if has_defect(&line, topics) {
            line.problem
        } else if call.names_topics() {
            None
        } else {
            line.topic_problem
        }
    })
    .await
}

fn has_defect(line: &ReportLine, topics: &[MirroredTopic]) -> bool {
    line.defect.is_some() && concerns(line, topics)
}

fn concerns(line: &ReportLine, topics: &[MirroredTopic]) -> bool {
    topics.iter().any(|topic| line.topic.as_deref() == Some(&topic.name))
}

fn refusal(problem: &str) -> ToolExit {
    ToolExit::error(format!(
        "Nothing was promoted: {problem}. If that concerns only some topics, name the others with --topic."
    ))
}

pub fn check_has_topics(call: &Call<'_>, topics: &[MirroredTopic]) -> Result<(), ToolExit> {
    if topics.is_empty() {
        let name = call.name;
        return Err(ToolExit::error(format!(
            "The mirror {name} has copied no topic. See: barnabas mirror status {name}"
        )));
    }
    Ok(())
}

async fn warn_of_expired_records(call: &Call<'_>, topics: &[MirroredTopic], warned: &mut BTreeSet<String>) {
    for line in call.destination.reports().await.unwrap_or_default() {
        if let Some(text) = &line.expired
            && concerns(&line, topics)
            && warned.insert(text.clone())
        {
            eprintln!("WARN {text}");
        }
    }
}

async fn warn_of_defects(call: &Call<'_>, topics: &[MirroredTopic]) {
    let stored = mirror::defects::stored(call.mirrors.state(), topics);
    let mut texts: BTreeSet<String> =
        stored.iter().map(|(name, defect)| format!("{name} {defect}")).collect();
    let lines = call.destination.reports().await.unwrap_or_default();
    texts.extend(lines.into_iter().filter(|line| has_defect(line, topics)).filter_map(|line| line.defect));
    for text in texts {
        eprintln!("WARN {text}");
    }
}

async fn reported(call: &Call<'_>, field: impl Fn(ReportLine) -> Option<String>) -> Option<String> {
    let lines = call.destination.reports().await.ok()?;
    lines.into_iter().filter(|line| line.mirror == call.name).find_map(field)
}

/// Waits until the topics are stopped, and prints where they ended.
async fn finish(
    call: &Call<'_>,
    mut topics: Vec<MirroredTopic>,
    deadline: Instant,
) -> Result<Vec<MirroredTopic>, ToolExit> {
    let mut progress = ProgressLine::new();
    loop {
        topics = current(call, &topics).await?;
        let Some(topic) = topics.iter().find(|topic| topic.entry.phase != Phase::Stopped) else { break };
        if topic.entry.phase == Phase::Paused {
            return Err(ToolExit::error(format!("{} was paused meanwhile.", topic.name)));
        }
        let reason = reported(call, |line| line.waiting).await;
        if Instant::now() >= deadline {
            return Err(ToolExit::error(format!(
                "{} accepts no producers yet: {}. The brokers keep trying. Repeat the command to wait for them.",
                topic.name,
                reason.as_deref().unwrap_or("no broker says why")
            )));
        }
        progress.show("", reason.as_deref());
        sleep(POLL_INTERVAL).await;
    }
    let is_stopped = |state: mirror_rules::state::State<'_>| {
        topics.iter().all(|topic| state.read_only_phase(topic.id).is_none())
    };
    call.destination.await_brokers(is_stopped).await;
    if let Some(warning) = reported(call, |line| line.warning).await {
        eprintln!("WARN {warning}");
    }
    if !call.names_topics() {
        lifecycle::set_discovery(call, false).await?;
    }
    print_ends(call, &topics).await?;
    let mirrors = call.destination.mirrors().await?;
    for topic in &topics {
        if let count @ 1.. = topic.skipped(mirrors.state()) {
            eprintln!("WARN {}: the source deleted {count} offsets before they were copied", topic.name);
        }
    }
    let all = mirrors.topics;
    let is_left =
        |topic: &&MirroredTopic| topic.entry.mirror == call.name && topic.entry.phase != Phase::Stopped;
    match all.iter().find(is_left).filter(|_| !call.names_topics()) {
        Some(topic) => Err(ToolExit::error(format!(
            "The mirror has found the new topic {}. Repeat the command.",
            topic.name
        ))),
        None => Ok(topics),
    }
}

async fn print_ends(call: &Call<'_>, topics: &[MirroredTopic]) -> Result<(), ToolExit> {
    let ends = partition_ends(&call.destination, topics).await?;
    let row = |end: &mirror::operations::PartitionEnd| {
        json!({
            "topic": &*end.name.topic,
            "partition": end.name.partition,
            "end_offset": end.end_offset,
            "aborted_transactions": end.aborted_transactions,
        })
    };
    let rows: Vec<Value> = ends.iter().map(row).collect();
    if call.parsed.has("json") {
        let topic = |topic: &MirroredTopic| json!({ "topic": &*topic.name, "uncopied_records": topic.entry.uncopied });
        say!("{:#}", json!({ "topics": Vec::from_iter(topics.iter().map(topic)), "partitions": rows }));
        return Ok(());
    }
    table(&["topic", "partition", "end_offset", "aborted_transactions"], rows, false);
    for topic in topics {
        if let Some(count @ 1..) = topic.entry.uncopied {
            eprintln!("WARN {}: {} of the source are not copied", topic.name, plural(count, "offset"));
        }
    }
    if topics.iter().any(|topic| topic.entry.uncopied.is_none()) {
        eprintln!(
            "WARN the source did not tell where its topics end. Any records after these offsets are not copied"
        );
    }
    if ends.iter().any(|end| end.aborted_transactions > 0)
        || topics.iter().any(|topic| topic.entry.uncopied != Some(0))
    {
        eprintln!(
            "WARN a transaction over several partitions may be committed in some of them, and aborted or missing in others"
        );
    }
    say!(
        "The mirror of {} has ended. Point producers and consumers at this cluster.",
        plural(topics.len(), "topic")
    );
    Ok(())
}
