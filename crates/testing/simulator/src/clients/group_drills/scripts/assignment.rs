//! The broker's assignments: which assignor runs, what it yields, how often it runs, and which topics a regular
//! expression finds.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::streams_group_describe_response::{Member as StreamsMember, TaskIds};
use protocol::{ErrorCode, Response, Str};

use super::super::admin::Times;
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol};
use super::timeouts::{at_least_us, at_most_us};
use crate::clients::application::{self, indexes, of_topic};
use crate::invariants::handovers::Partitions;

/// The shortest time between two searches for the topics of a regular expression.
const SEARCH_INTERVAL_MS: u64 = 10_000;

/// Whether these numbers differ by at most one.
fn is_balanced(counts: impl Iterator<Item = usize> + Clone) -> bool {
    counts.clone().max().unwrap_or(0) <= counts.min().unwrap_or(0) + 1
}

/// The group uses the assignor that most members ask for.
pub async fn assignors(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let (majority, minority) =
        if drill.random.one_in(2) { ("range", "uniform") } else { ("uniform", "range") };
    let mut wishes = [majority; 3];
    wishes[drill.random.below(3) as usize] = minority;
    for assignor in wishes {
        let mut member = Member { assignor: Some(assignor), ..drill.new_member(Protocol::Consumer) };
        drill.join(&mut member).await?;
    }
    drill.allow_failover().await;
    let answer = drill.send_describe(drill.group.clone(), Protocol::Consumer).await;
    answer.accepted("of an administrator")?;
    let Response::ConsumerGroupDescribe(described) = answer.response else {
        unreachable!("it was asked for")
    };
    let group = &described.groups[0];
    require(group.assignor_name == majority, || format!("{wishes:?} have chosen {}", group.assignor_name))?;
    let mut targets: Vec<Partitions> = Vec::new();
    for member in &group.members {
        let topics = member.target_assignment.topic_partitions.iter();
        targets.push(topics.flat_map(|topic| of_topic(topic.topic_id, topic.partitions.clone())).collect());
    }
    let mut assigned: Vec<_> = targets.iter().flatten().copied().collect();
    assigned.sort();
    let has_shape = match majority {
        "uniform" => is_balanced(targets.iter().map(Partitions::len)),
        _ => drill.inputs.iter().all(|input| {
            let mut ranges = targets.iter().map(|target| indexes(target, input.id));
            is_balanced(ranges.clone().map(|range| range.len()))
                && ranges.all(|range| range.windows(2).all(|pair| pair[0] + 1 == pair[1]))
        }),
    };
    require(has_shape && assigned.into_iter().eq(drill.all_partitions()), || {
        format!("the assignor {majority} has made {targets:?}")
    })
}

/// A regular expression must match the whole name, and can match internal topics.
pub async fn pattern(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let [whole, partial] = drill.inputs.clone();
    let pattern = format!("{}|{}|__consumer_.*", whole.name, &partial.name[1..]);
    let mut member =
        Member { topics: Vec::new(), pattern: Some(pattern.into()), ..drill.new_member(Protocol::Consumer) };
    // The first heartbeat searches, and the second one assigns.
    drill.join(&mut member).await?;
    drill.heartbeat(&mut member).await?;
    let all = drill.all_partitions();
    require(&member.owned & &all == whole.partitions() && !member.owned.is_subset(&all), || {
        format!("{:?} has found {:?}", member.pattern, member.owned)
    })?;
    let invalid = Member { pattern: Some("(".into()), ..member };
    drill
        .send_heartbeat(&invalid)
        .await
        .refused(ErrorCode::InvalidRegularExpression, "with an open group")?;
    drill.require_state(Protocol::Consumer, "Stable").await
}

/// A regular expression finds a new topic with the first heartbeat after the interval between searches, and not before.
pub async fn new_topic(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let pattern = Some(format!("{}-.*", drill.group).into());
    let mut member = Member { topics: Vec::new(), pattern, ..drill.new_member(Protocol::Consumer) };
    let sent_at = drill.now();
    drill.join(&mut member).await?;
    let searched_at = drill.now();
    let topic = drill.create_topic(format!("{}-new", drill.group).into()).await;

    // The first heartbeat of each pair may search, and the second one then assigns.
    drill.sleep_until(sent_at + at_least_us(SEARCH_INTERVAL_MS / 2)).await;
    drill.heartbeat(&mut member).await?;
    drill.heartbeat(&mut member).await?;
    if drill.now() > sent_at + at_least_us(SEARCH_INTERVAL_MS) {
        drill.give_up().await;
    }
    member.require_owned(&Partitions::new(), "a member within 10 s of the last search")?;

    drill.sleep_until(searched_at + at_most_us(SEARCH_INTERVAL_MS)).await;
    drill.heartbeat(&mut member).await?;
    drill.heartbeat(&mut member).await?;
    member.require_owned(&topic.partitions(), "a member whose expression matches a new topic")
}

/// The assignor waits for the assignment interval, except for the first member of an empty consumer group.
pub async fn interval(drill: &mut Drill, protocol: Protocol) -> Outcome {
    drill.configure(Times { assignment_interval_ms: 15_000, ..Times::IMMEDIATE }).await;
    let all = drill.all_partitions();
    let mut first = drill.new_member(protocol);
    if protocol == Protocol::Consumer {
        let mut earlier = drill.new_member(protocol);
        drill.join(&mut earlier).await?;
        drill.leave(&earlier).await.accepted("of the last member")?;
    }
    drill.join(&mut first).await?;
    first.require_owned(&all, "the first member of an empty group")?;
    let mut second = drill.new_member(protocol);
    drill.join(&mut second).await?;
    drill.heartbeat(&mut first).await?;
    first.require_owned(&all, "the first member within the assignment interval")?;
    drill.require_state(protocol, "Assigning").await?;
    drill.configure(Times::IMMEDIATE).await;
    drill.heartbeat(&mut first).await?;
    require(first.owned != all, || "a shorter assignment interval has no effect".to_owned())
}

fn tasks(lists: &[TaskIds]) -> impl Iterator<Item = (&Str, i32)> + Clone {
    lists.iter().flat_map(|list| list.partitions.iter().map(|partition| (&list.subtopology_id, *partition)))
}

/// The active tasks in the target of each member.
type Targets = BTreeMap<Str, BTreeSet<(Str, i32)>>;

/// Checks that each member has kept the tasks that it had in `before`, up to its share. Returns the new targets.
async fn check_kept_tasks(drill: &Drill, before: &Targets) -> Outcome<Targets> {
    let answer = drill.send_describe(drill.group.clone(), Protocol::Streams).await;
    answer.accepted("of an administrator")?;
    let Response::StreamsGroupDescribe(described) = answer.response else { unreachable!("it was asked for") };
    let members = &described.groups[0].members;
    let mut after = Targets::new();
    for member in members {
        let active = tasks(&member.target_assignment.active_tasks);
        after.insert(
            member.member_id.clone(),
            active.map(|(id, partition)| (id.clone(), partition)).collect(),
        );
    }
    let share = drill.all_partitions().len() / members.len().max(1);
    for (id, new) in &after {
        let Some(old) = before.get(id) else { continue };
        require(old.intersection(new).count() >= old.len().min(share), || {
            format!("tasks have moved without need, from {before:?} to {after:?}")
        })?;
    }
    Ok(after)
}

/// Tasks stay with their members while others join and leave.
pub async fn sticky_tasks(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let mut members = Vec::new();
    let mut targets = Targets::new();
    for _ in 0..4 {
        let mut member = drill.new_member(Protocol::Streams);
        drill.join(&mut member).await?;
        members.push(member);
        targets = check_kept_tasks(drill, &targets).await?;
    }
    drill.leave(&members[0]).await.accepted("of a member that leaves")?;
    // The assignor runs in a heartbeat.
    drill.heartbeat(&mut members[1]).await?;
    check_kept_tasks(drill, &targets).await.map(drop)
}

/// Checks the targets of the application's streams group. Its members share processes and have standbys.
pub async fn sticky_assignor(drill: &mut Drill) -> Outcome {
    if !drill.are_logs_whole {
        drill.give_up().await;
    }
    let answer = drill.send_describe(drill.group.clone(), Protocol::Streams).await;
    let Response::StreamsGroupDescribe(described) = answer.response else { unreachable!("it was asked for") };
    let group = &described.groups[0];
    if !matches!(&*group.group_state, "Reconciling" | "Stable") {
        drill.give_up().await;
    }
    let active = |member: &StreamsMember| tasks(&member.target_assignment.active_tasks).count();
    require(is_balanced(group.members.iter().map(active)), || {
        format!("active tasks are uneven in {group:?}")
    })?;
    let mut copies = BTreeSet::new();
    for StreamsMember { process_id, target_assignment: target, .. } in &group.members {
        for task in tasks(&target.active_tasks).chain(tasks(&target.standby_tasks)) {
            require(copies.insert((process_id, task)), || {
                format!("{process_id} has {task:?} twice in {group:?}")
            })?;
        }
    }
    let processes: BTreeSet<_> = group.members.iter().map(|member| &member.process_id).collect();
    let standbys =
        group.members.iter().flat_map(|member| tasks(&member.target_assignment.standby_tasks)).count();
    let expected = if processes.len() > 1 { application::COUNTING_TASKS as usize } else { 0 };
    require(standbys == expected, || format!("{standbys} standbys instead of {expected} are in {group:?}"))
}
