//! Derives both clusters, their faults and the tasks from the seed. The two worlds share one clock: the earlier of
//! their next events happens first. The run ends when the group has read all records of the new producers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use metadata::features::MetadataVersion;
use platform::Random;
use platform::memory::MemoryFileSystem;
use types::TopicIdPartition;

use super::coordinator::Coordinator;
use super::sites::{Schedule, Sites};
use super::task::{Task, Tasks, until};
use super::{Observer, PARTITIONS, Side, TOPIC, consumer, copier, operator, producer};
use crate::coverage::Coverage;
use crate::faults::{self, Fault};
use crate::invariants::mirrors::Mirrors;
use crate::node::{Cluster, Machine};
use crate::power_cuts::PowerCuts;
use crate::tiered::bucket::Bucket;
use crate::tiered::setup;
use crate::trace::Trace;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};
use crate::{Options, Report};

/// After the faults, the nodes start, an open transaction times out, the source is quiet, and the producers write.
const RECOVERY_TIME: u64 = 40 * SECOND;
/// These would keep the checks from reading a log.
const UNUSED_FAULTS: [Fault; 3] = [Fault::ReadError, Fault::BitRot, Fault::MisdirectedWrite];
const PRODUCERS: [Option<&str>; 3] = [None, Some("payments"), Some("refunds")];

pub fn run(options: &Options) -> Report {
    let mut random = Random::new(options.seed ^ 0x3144_0400_0000_0000);
    let shards = options.shards.unwrap_or(1 + random.below(2) as u16);
    let schedule = schedule(&mut random);
    let checks = Rc::new(RefCell::new(Mirrors::new(schedule.source_outage_at.is_some())));
    let worlds = Side::BOTH.map(|side| {
        let mut world = world(options, side, shards, &mut random);
        plan_faults(&mut world, side, &schedule, &mut random);
        world.mirror = Some(Observer::new(side, Rc::clone(&checks)));
        RefCell::new(world)
    });
    let new_producers = Cell::new(PRODUCERS.len());
    let sites = Rc::new(Sites { worlds, checks, schedule, repeats: RefCell::default(), new_producers });
    let mut tasks = Tasks::new(Rc::clone(&sites), random.fork());
    let nodes = sites.world(Side::Destination).machines.len();
    spawn_service(&mut tasks, nodes);
    spawn_users(&mut tasks);
    let mut log = Vec::new();
    let violation = run_events(&sites, &mut tasks, &mut log);
    let mut trace = Trace::new();
    let mut coverage = Coverage::default();
    let mut events = 0;
    for side in Side::BOTH {
        let world = sites.world(side);
        trace.add(world.trace.hash());
        coverage.add(&world.coverage);
        events += world.events;
    }
    Report { events, trace: trace.hash(), shards, coverage, violation, log }
}

/// Returns the first violation.
fn run_events(sites: &Sites, tasks: &mut Tasks, log: &mut Vec<String>) -> Option<String> {
    loop {
        tasks.poll_woken();
        for side in Side::BOTH {
            let mut world = sites.world_mut(side);
            let lines = world.log.iter_mut().flat_map(|lines| lines.drain(..));
            log.extend(lines.map(|line| format!("{:<11} {line}", format!("{side:?}"))));
            if let Some(violation) = world.model.violations.first() {
                return Some(format!("{side:?}: {violation}"));
            }
            if world.is_over {
                return None;
            }
        }
        let next_at = |side: &Side| sites.world(*side).scheduler.next_at().unwrap_or(u64::MAX);
        let side = Side::BOTH.into_iter().min_by_key(next_at).expect("there are two sides");
        let (at, event) = sites.world_mut(side).scheduler.next().expect("the last task waits for a timer");
        for world in &sites.worlds {
            let mut world = world.borrow_mut();
            world.now = world.now.max(at);
        }
        sites.world_mut(side).run_event(at, event);
    }
}

fn schedule(random: &mut Random) -> Schedule {
    let faults_end_at = (13 + random.below(5)) * SECOND;
    let ending_at = 6 * SECOND + random.below(faults_end_at - 8 * SECOND);
    let source_outage_at = random.one_in(4).then(|| 3 * SECOND + random.below(ending_at / 2 - 2 * SECOND));
    // While the link is down, the source can write other records at the offsets that it has lost.
    let link_down_at = source_outage_at.unwrap_or(ending_at - 2 * SECOND + random.below(5 * SECOND));
    let link_down_us = if random.one_in(2) { 2 * SECOND + random.below(7 * SECOND) } else { 0 };
    Schedule {
        ends_by_failover: random.one_in(3),
        ending_at,
        producers_stop_at: ending_at - SECOND + random.below(3 * SECOND),
        consumers_stop_at: ending_at - SECOND + random.below(6 * SECOND),
        faults_end_at,
        source_outage_at,
        deletes_records: random.one_in(2),
        link_down: link_down_at..link_down_at + link_down_us,
        late_write_at: random.one_in(2).then(|| ending_at + 2 * SECOND + random.below(4 * SECOND)),
    }
}

fn world(options: &Options, side: Side, shards: u16, random: &mut Random) -> World {
    let drawn = if random.one_in(3) { 1 } else { 3 };
    let nodes = options.nodes.unwrap_or(drawn);
    let mut settings = crate::run::settings(random, nodes);
    settings.early_fencing_timeout_ms = crate::sick_nodes::timeout_ms(options.seed);
    let is_tiered = side == Side::Destination && setup::is_tiered(options.seed);
    settings.remote_key_prefix = is_tiered.then(|| setup::KEY_PREFIX.into());
    let cluster = Arc::new(Cluster {
        has_safe_defaults: crate::run::has_safe_defaults(options.seed),
        id: side.cluster_id(),
        nodes,
        names_voters: false,
        metadata_version: MetadataVersion::LATEST_PRODUCTION,
        eligible_leaders: 1,
        has_queue: false,
        group_drills: None,
        logs_synced_alone: 3,
        open_files: usize::MAX,
        snapshot_bytes: random.one_in(3).then(|| 2000 + random.below(20_000)),
        has_schema_registry: false,
        has_periodic_elections: false,
        balancer: None,
        tiering_properties: if is_tiered {
            setup::broker_properties(options.seed, nodes)
        } else {
            Vec::new()
        },
        settings,
    });
    let machine =
        |index| Machine::new(index, MemoryFileSystem::new(random.next_u64()), shards, 1, cluster.clone());
    let mut machines: Vec<Machine> = (0..nodes).map(machine).collect();
    machines.iter_mut().for_each(Machine::format);
    let mut world = World::new(machines, random);
    world.log = options.keeps_log.then(Vec::new);
    world.log_path.clone_from(&options.log_path);
    if world.log_path.is_some() {
        world.machines.iter().for_each(|machine| machine.files.start_trace());
    }
    world.model.is_cluster = nodes > 1;
    world.model.images.is_single_node = nodes == 1;
    world.model.nodes = nodes;
    world.model.tiered.is_used = is_tiered;
    world.model.directories = 1;
    world.model.records_directories = true;
    world.model.sick_nodes.timeout_us = cluster.settings.early_fencing_timeout_ms as u64 * 1000;
    for machine in 0..nodes {
        world.schedule(1 + random.below(SECOND / 5), WorldEvent::Start(machine));
    }
    world
}

fn plan_faults(world: &mut World, side: Side, schedule: &Schedule, random: &mut Random) {
    let nodes = world.model.nodes;
    let outage_at = schedule.source_outage_at.filter(|_| side == Side::Source);
    let is_lossless = nodes > 1 && outage_at.is_none() && random.one_in(2);
    world.model.is_lossless = is_lossless;
    world.model.in_sync_members.is_lossless = is_lossless;
    world.power_cuts = PowerCuts::new(random.fork(), is_lossless, false);
    let period = schedule.faults_end_at - 5 * SECOND;
    let mut planned = faults::plan(random, nodes, is_lossless, period);
    planned.extend(faults::plan_extra(random, nodes, period));
    // With all the faults of two clusters, a mirror would seldom copy or end before they are over.
    let share = 1 + random.below(3);
    for (fault, after) in planned {
        if random.one_in(share) && !UNUSED_FAULTS.contains(&fault) {
            world.schedule(after, WorldEvent::Fault(random.below(nodes as u64) as usize, fault));
        }
    }
    if world.model.tiered.is_used {
        world.bucket = Bucket::with_faults(random.fork(), nodes, schedule.faults_end_at);
    }
    if let Some(at) = outage_at {
        for machine in 0..nodes {
            world.scheduler.at(at, WorldEvent::Fault(machine, Fault::PowerCut));
        }
    }
    world.scheduler.at(schedule.faults_end_at, WorldEvent::FaultsOver);
}

fn spawn_service(tasks: &mut Tasks, nodes: usize) {
    for machine in 0..nodes {
        for partition in 0..PARTITIONS {
            spawn_in_service(tasks, machine, async move |task| copier::run(task, machine, partition).await);
        }
        spawn_in_service(tasks, machine, async move |task| {
            Coordinator { task, machine }.copy_offsets_and_promote().await;
        });
        spawn_in_service(tasks, machine, async move |task| Coordinator { task, machine }.end_forever().await);
    }
    for partition in 0..PARTITIONS {
        tasks.spawn(async move |task| copier::run_stale(task, partition).await);
    }
    tasks.spawn(copier::repeat_requests);
    tasks.spawn(async move |task| {
        if task.one_in(3) {
            Coordinator { task, machine: nodes }.copy_offsets_unaware().await;
        }
    });
}

/// The work dies with its node, and now and then by itself. It starts again without its memory.
fn spawn_in_service(tasks: &mut Tasks, machine: MachineIndex, work: impl AsyncFn(&Task) + 'static) {
    tasks.spawn(async move |task| {
        let life = || task.world(Side::Destination).machines[machine].node.as_ref().map(|node| node.life);
        loop {
            task.wait_for(|| life().is_some()).await;
            let first_life = life();
            let crashes_at = task.now() + task.below(20 * SECOND);
            let crashes = || task.now() > crashes_at && task.has_faults();
            until(|| life() != first_life || crashes(), work(task)).await;
            task.count("service restarted");
            task.sleep(task.below(2 * SECOND)).await;
        }
    });
}

fn spawn_users(tasks: &mut Tasks) {
    for side in Side::BOTH {
        tasks.spawn(async move |task| operator::set_up(task, side).await);
        for transactional_id in PRODUCERS {
            tasks.spawn(async move |task| producer::run(task, side, transactional_id).await);
        }
    }
    for partition in 0..PARTITIONS {
        tasks.spawn(async move |task| consumer::run(task, partition).await);
    }
    tasks.spawn(operator::pause_and_end);
    tasks.spawn(async |task| {
        while task.schedule.deletes_records && task.now() < task.schedule.producers_stop_at {
            task.sleep_about_ms(600).await;
            operator::delete_records(task).await;
        }
    });
    tasks.spawn(finish);
}

async fn finish(task: &Task) {
    task.log_line(|| format!("{:?}", task.schedule));
    while let Err(waits_for) = check_progress(task) {
        if task.now() > task.schedule.faults_end_at + RECOVERY_TIME {
            return task.check::<()>(|_| Err(format!("long after the faults, {waits_for}")));
        }
        task.sleep_about_ms(50).await;
    }
    if task.checks.borrow().has_source_lost() {
        task.count("source lost committed records");
    }
    task.world_mut(Side::Destination).is_over = true;
}

/// Says what the run still waits for. If there is nothing, it has made the final checks.
fn check_progress(task: &Task) -> Result<(), String> {
    let copy = task.copy().ok_or("the copy does not exist")?;
    task.check_divergence();
    if !task.is_stopped() || task.has_faults() {
        return Err(format!("the copy is {}", copy.entry.phase.name()));
    }
    if task.new_producers.get() > 0 {
        return Err("a producer of the destination has not finished".to_owned());
    }
    let mut logs = Vec::new();
    for partition in 0..PARTITIONS {
        let world = task.world(Side::Destination);
        let id = TopicIdPartition { topic_id: copy.id, partition: partition as i32 };
        let end =
            task.checks.borrow().read_end(partition).map_err(|text| format!("{TOPIC}-{partition} {text}"))?;
        let replicas = task.newest_image(Side::Destination, |image| {
            Some(image.topics.partition(id.topic_id, id.partition)?.replicas.to_vec())
        });
        for machine in replicas.unwrap_or_default().into_iter().map(|node| node as usize - 1) {
            let is_complete =
                |log: &&storage::Log| log.end_offset().0 == end && log.open_transactions().next().is_none();
            let log = world.replica_log(machine, &id).filter(is_complete);
            let lags = || format!("{TOPIC}-{partition} on node {machine} lags or has an open transaction");
            let start = log.ok_or_else(lags)?.start_offset().0;
            logs.push((partition, start, world.stored_batches(machine, &id, start..end).ok_or_else(lags)?));
        }
    }
    for (partition, start, batches) in logs {
        let name = |text| format!("{TOPIC}-{partition} at the end: {text}");
        task.check(|checks| checks.check_end(partition, start, &batches).map_err(name));
    }
    Ok(())
}
