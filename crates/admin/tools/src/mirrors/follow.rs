//! `mirror follow`: mirrors into topics that exist. It lists what they would lose, and removes that only with --discard.

use mirror::Source;
use mirror::operations::{self, Candidate, Discard};
use mirror_rules::state::{Phase, Transition};
use serde_json::json;
use text::plural;

use super::{Call, lifecycle};
use crate::ToolExit;
use crate::output::{say, table};

pub async fn run(call: &Call<'_>) -> Result<(), ToolExit> {
    call.require_selection()?;
    let (source, settings) = call.source()?;
    let mut names: Vec<String> = call.parsed.values("topic").into_iter().map(String::from).collect();
    if names.is_empty() {
        let theirs = source.topics(None).await?.by_name;
        let own = call.destination.admin.metadata(None).await?.topics.into_iter();
        names.extend(own.filter_map(|topic| Some(topic.name?.to_string())));
        names.retain(|name| theirs.contains_key(name) && settings.wants_topic(name));
        names.sort();
    }
    // All topics are checked before the first one refuses its producers.
    let mut all = Vec::new();
    for name in &names {
        let candidate = operations::examine(&call.destination, &source, call.name, name).await?;
        all.extend(operations::discards(&call.destination, &source, &candidate).await?);
    }
    let confirms = call.parsed.has("discard");
    if call.parsed.has("dry-run") || !all.is_empty() && !confirms {
        print(&all);
        return match call.parsed.has("dry-run") {
            true => Ok(()),
            false => Err(ToolExit::error(
                "Nothing was changed. To remove these records and follow the source, add --discard.",
            )),
        };
    }
    all.clear();
    for name in &names {
        all.extend(adopt(call, &source, name, confirms).await?);
    }
    if !call.names_topics() {
        lifecycle::set_discovery(call, true).await?;
        match operations::adopt_acls(&call.destination, &source, call.name, &settings).await.as_deref() {
            Ok([]) => {}
            Ok(own @ [first, ..]) => eprintln!(
                "WARN this cluster has {} that the source lacks, such as one for {} on {}. Remove any that were revoked there",
                plural(own.len(), "ACL"),
                first.principal,
                first.resource.name
            ),
            Err(error) => {
                eprintln!("WARN the ACLs that this cluster already has do not follow the source: {error}")
            }
        }
    }
    print(&all);
    say!(
        "Now following the source: {}. To see the lag: barnabas mirror status {}",
        plural(names.len(), "topic"),
        call.name
    );
    Ok(())
}

/// Pauses the topic, so that it does not change between the comparison and the truncation. Returns what it has lost.
pub async fn adopt(
    call: &Call<'_>,
    source: &Source,
    name: &str,
    may_discard: bool,
) -> Result<Vec<Discard>, ToolExit> {
    let destination = &call.destination;
    let candidate = operations::examine(destination, source, call.name, name).await?;
    let Candidate { topic, phase, .. } = &candidate;
    destination.change_phases(&[(topic.id, Transition { from: *phase, to: topic.entry.clone() })]).await?;
    destination.await_brokers(|state| state.read_only_phase(topic.id) == Some(Phase::Paused)).await;
    let stays_paused = |cause: String| {
        ToolExit::error(format!(
            "{name} is paused, and refuses producers: {cause}. Repeat the command, or fail the topic over."
        ))
    };
    let discards = operations::discards(destination, source, &candidate).await;
    let discards = discards.map_err(|error| stays_paused(error.to_string()))?;
    if !discards.is_empty() && !may_discard {
        return Err(stays_paused("a producer has just written records that the source lacks".to_owned()));
    }
    operations::discard(destination, topic, &discards)
        .await
        .map_err(|error| stays_paused(error.to_string()))?;
    destination.move_to(std::slice::from_ref(topic), Phase::Mirroring).await?;
    Ok(discards)
}

fn print(discards: &[Discard]) {
    if discards.is_empty() {
        return say!("The source has all records of this cluster's topics.");
    }
    let mut rows = Vec::new();
    for discard in discards {
        for (offsets, why) in
            [(&discard.head, "before the source's log start"), (&discard.tail, "not in the source")]
        {
            if !offsets.is_empty() {
                rows.push(json!({
                    "topic": &*discard.name.topic,
                    "partition": discard.name.partition,
                    "discard_from": offsets.start,
                    "discard_to": offsets.end - 1,
                    "reason": why,
                }));
            }
        }
    }
    table(&["topic", "partition", "discard_from", "discard_to", "reason"], rows, false);
}
