//! The operator: creates the topics and the mirror, may pause it, deletes records in the source, and ends the mirror.

use mirror_rules::keys::{BOOTSTRAP_SERVERS, SOURCE_CLUSTER_ID};
use mirror_rules::state::{CREATION_KEY, Change, Phase, TopicEntry, alter_request};
use platform::Random;
use protocol::messages::DeleteRecordsRequest;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};

use super::requests::{Bound, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, is_success};
use super::task::Task;
use super::{PARTITIONS, Side, TOPIC};
use crate::clients::cluster_drills::requests::create;
use crate::tiered::setup;
use crate::world::SECOND;

const MIRROR: &str = "old";
/// After the faults, a promotion gets this long if the source has lost records. It may have lost markers too.
const PROMOTION_TIME: u64 = 8 * SECOND;

pub async fn set_up(task: &Task, side: Side) {
    for name in [OFFSETS_TOPIC, TRANSACTIONS_TOPIC] {
        create_topic(task, side, name, vec![("cleanup.policy", "compact".to_owned())]).await;
    }
    let segment_bytes = [1500, 5000, 20_000][task.below(3) as usize];
    let mut configs = vec![
        ("retention.ms", "-1".to_owned()),
        ("message.timestamp.after.max.ms", "86400000".to_owned()),
        ("internal.segment.bytes", segment_bytes.to_string()),
        ("min.insync.replicas", (1 + task.below(2)).to_string()),
    ];
    if side == Side::Destination {
        let source_id =
            task.retry(async || task.newest_image(Side::Source, |image| image.topics.id(TOPIC))).await;
        task.sleep(task.below(SECOND)).await;
        task.retry(async || create_mirror(task).await).await;
        let entry =
            TopicEntry { phase: Phase::Mirroring, mirror: MIRROR.to_owned(), source_id, uncopied: None };
        configs.push((CREATION_KEY, entry.to_string()));
        if task.world(side).model.tiered.is_used {
            setup::tier(&mut configs, 1024, &mut Random::new(task.below(u64::MAX)));
        }
    }
    create_topic(task, side, TOPIC, configs).await;
}

/// Where disks lose data, a topic flushes before it acknowledges, unless the source is meant to lose its records.
async fn create_topic(task: &Task, side: Side, name: &str, mut configs: Vec<(&str, String)>) {
    let loses_records = side == Side::Source && name == TOPIC && task.schedule.source_outage_at.is_some();
    if loses_records {
        configs.push(("unclean.leader.election.enable", "true".to_owned()));
    } else if !task.world(side).model.is_lossless {
        configs.push(("flush.messages", "1".to_owned()));
    }
    let config =
        |(name, value): (&str, String)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: PARTITIONS as i32,
        replication_factor: task.world(side).machines.len().min(3) as i16,
        configs: configs.into_iter().map(config).collect(),
        ..Default::default()
    };
    while task.newest_image(side, |image| image.topics.id(name)).is_none() {
        task.call(side, task.any_machine(side), 7, create(vec![topic.clone()])).await;
        task.sleep_about_ms(20).await;
    }
}

async fn create_mirror(task: &Task) -> Option<()> {
    let request = alter_request(&[
        Change::setting(MIRROR, BOOTSTRAP_SERVERS, Some("source:9092")),
        Change::setting(MIRROR, SOURCE_CLUSTER_ID, Some(Side::Source.cluster_id())),
    ]);
    is_success(task.call(Side::Destination, task.any_machine(Side::Destination), 1, request).await)
}

pub async fn pause_and_end(task: &Task) {
    let schedule = &task.schedule;
    task.wait_for(|| task.copy().is_some()).await;
    if task.one_in(3) {
        task.sleep(task.below(schedule.ending_at.saturating_sub(task.now()).max(1))).await;
        task.count("paused");
        move_to(task, Phase::Paused).await;
        task.sleep_about_ms(700).await;
        move_to(task, Phase::Mirroring).await;
    }
    task.sleep_until(schedule.ending_at).await;
    let is_stopping = || task.copy().is_some_and(|copy| copy.entry.phase >= Phase::Stopping);
    let gives_up = || {
        let may_be_stuck = task.check_divergence() || task.checks.borrow().has_source_lost();
        schedule.ends_by_failover || may_be_stuck && task.now() > schedule.faults_end_at + PROMOTION_TIME
    };
    // A request of the pause may still arrive, so each round begins at the current phase.
    while !is_stopping() && !gives_up() {
        match task.copy().map(|copy| copy.entry.phase) {
            Some(Phase::Paused) => move_to(task, Phase::Mirroring).await,
            Some(Phase::Mirroring) => move_to(task, Phase::Promoting).await,
            _ => task.sleep_about_ms(20).await,
        }
    }
    if is_stopping() {
        task.count("ended by promote");
    } else {
        task.count("ended by failover");
        task.checks.borrow_mut().on_failover();
        move_to(task, Phase::Stopping).await;
    }
    if task.one_in(3) {
        task.sleep(task.below(SECOND / 5)).await;
        let leader = task.leader(Side::Destination, 0).map(|leader| leader.machine);
        task.act(Side::Destination, |api| api.crash_soon(leader));
    }
}

async fn move_to(task: &Task, phase: Phase) {
    let attempt = async || {
        let copy = task.copy()?;
        if copy.entry.phase == phase || !phase.may_follow(Some(copy.entry.phase)) {
            return Some(());
        }
        let transition = copy.entry.to(phase);
        task.log_line(|| format!("the operator asks for {transition}"));
        let request = alter_request(&[Change::phase(copy.id, &transition)]);
        task.call(Side::Destination, task.any_machine(Side::Destination), 1, request).await;
        None
    };
    task.retry(attempt).await;
}

/// Deletes some or all of a partition's records in the source, which can overtake the copy.
pub async fn delete_records(task: &Task) -> Option<()> {
    let source = task.replica(Side::Source, task.below(PARTITIONS as u64) as usize)?;
    let end = task.offset(source, Bound::HighWatermark).await?;
    let offset = if task.one_in(3) { end } else { (end - task.below(30) as i64).max(0) };
    let partitions = vec![DeleteRecordsPartition { partition_index: source.partition as i32, offset }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    task.log_line(|| format!("deletes the records of partition {} below {offset}", source.partition));
    let request = DeleteRecordsRequest { topics, timeout_ms: 1000 };
    is_success(task.call(Side::Source, source.leader.machine, 2, request).await)
}
