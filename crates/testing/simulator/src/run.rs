//! Runs one simulation from start to finish: derives the nodes, faults and clients from the seed, and performs the
//! final checks.

use std::sync::Arc;

use actor::config::Settings;
use metadata::features::MetadataVersion;
use platform::Random;
use platform::memory::MemoryFileSystem;

use crate::clients::{
    Admin, AllTopicsClient, BrokerOperator, CLIENTS, CONTROLLERS, Fetcher, GroupMonitor, LogDirMover,
    LogInspector, Member, NewTopicClient, Observer, Producer, Program, QuorumAdmin, Reassigner,
    StandaloneConsumer, StrayBatchClient,
};
use crate::coverage::Coverage;
use crate::faults;
use crate::in_sync_faults::InSyncFaults;
use crate::invariants::durability::Death;
use crate::invariants::liveness::Progress;
use crate::network::Barrier;
use crate::node::{CLUSTER, Cluster, Machine, VOTERS_MAX};
use crate::power_cuts::PowerCuts;
use crate::tiered;
use crate::world::{Client, MachineIndex, SECOND, World, WorldEvent};

/// The time from the end of the faults to the end of a single-node run. Producers send new records only during the
/// first part of it, `PRODUCING_TIME`. The value is determined by the slowest recovery, that of a group whose members
/// have died. It takes half a second for the node to come back and 2 s for the sessions to expire. The group then waits
/// 3 s for members that do not rejoin, and another 3 s for members that join but never ask for their assignment. That
/// adds up to 8.5 s, and the rest allows for delays and a commit.
const RECOVERY_TIME: u64 = 14 * SECOND;
/// In a run with several nodes, the time from the end of the faults to the end of the run. A node may start as late as
/// 4 s after the faults, and the quorum and the partitions elect their leaders only after that.
pub const RECOVERY_TIME_OF_CLUSTER: u64 = 18 * SECOND;
/// How long producers continue after the end of the faults.
pub const PRODUCING_TIME: u64 = 7 * SECOND;
/// Time after the faults until all replicas are in sync again, so that a rolling restart can begin.
const IN_SYNC_TIME: u64 = 8 * SECOND;
/// At the end of a run, no request may have waited longer than this for its answer.
const ANSWER_MAX: u64 = 8 * SECOND;
/// 3.7-IV1, the last version that does not record log directories.
const WITHOUT_DIRECTORIES: MetadataVersion = MetadataVersion(16);

/// The options of one simulation run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub seed: u64,
    /// Number of nodes; 1 if `None`.
    pub nodes: Option<usize>,
    /// Number of shards of each node; drawn from the seed if `None`.
    pub shards: Option<u16>,
    /// Whether a Streams application runs, in place of the copiers and of the application that only holds partitions.
    pub runs_streams: bool,
    /// Whether the run has two clusters, of which one mirrors the other. Each has 1 or 3 nodes if `nodes` is `None`.
    pub runs_mirror: bool,
    /// Whether to keep a human-readable log of all events.
    pub keeps_log: bool,
    /// With `keeps_log`, the log also has the file system calls on paths that contain this text.
    pub log_path: Option<String>,
}

/// The result of running the simulation with one seed.
#[derive(Debug)]
pub struct Report {
    /// Number of events.
    pub events: u64,
    /// Hash of everything that happened: equal for two runs of the same seed.
    pub trace: u64,
    /// Shards of each node.
    pub shards: u16,
    pub coverage: Coverage,
    /// The first violation of an invariant.
    pub violation: Option<String>,
    /// The human-readable event log, if `Options::keeps_log` was set.
    pub log: Vec<String>,
}

/// Runs one seed. Each feature that was added to the simulator later has its own random generator, so that adding it
/// did not change the random choices that existing seeds already made.
pub fn run(options: Options) -> Report {
    if options.runs_mirror {
        return crate::mirrors::run(&options);
    }
    let mut random = Random::new(options.seed ^ 0x5eed_0000_0000_0000);
    let drawn = [1, 3, 1, 3, 2, 4][random.below(6) as usize];
    let shards = options.shards.unwrap_or(drawn);
    let nodes = options.nodes.unwrap_or(1).max(1);
    let directories = match nodes {
        1 => [1, 1, 1, 2][random.below(4) as usize],
        _ => [1, 2, 2, 3][random.below(4) as usize],
    };
    let disks: Vec<u64> = (0..nodes).map(|_| random.next_u64()).collect();
    let mut settings = settings(&mut random, nodes);
    let has_safe_defaults = has_safe_defaults(options.seed);
    settings.offsets_commit_timeout_ms = write_timeout_ms(options.seed);
    settings.early_fencing_timeout_ms = crate::sick_nodes::timeout_ms(options.seed);
    // Off, so small that it is often full, and large enough for a run.
    settings.log_journal_max_bytes =
        [0, 64 << 10, 256 << 10, 256 << 10, 2 << 20][(options.seed % 5) as usize];
    settings.authorizer = crate::clients::acls::authorizer(options.seed);
    settings.replica_selector_rack_aware = crate::clients::rack_consumer::is_used(options.seed, nodes);
    settings.remote_key_prefix = crate::is_tiered(options.seed).then(|| tiered::setup::KEY_PREFIX.into());
    if !options.runs_streams {
        crate::clients::copying::configure(&mut settings, options.seed);
    }
    let group_drills = crate::clients::group_drills::Setup::of(options.seed, options.runs_streams);
    if let Some(setup) = group_drills {
        setup.adjust(&mut settings);
    }
    let repairs = crate::invariants::repairs::Repairs::new(options.seed, &mut settings);
    let write_timeout_us = settings.offsets_commit_timeout_ms as u64 * 1000;
    let may_name = nodes > 1 && nodes <= VOTERS_MAX;
    let metadata_version = metadata_version(options.seed, nodes, directories);
    let records_directories = metadata_version.supports_directories();
    let mut added_broker_random = Random::new(options.seed ^ 0x0c0e_5eed_0000_0000);
    let adds_broker = nodes > 1 && added_broker_random.one_in(3);
    let cluster = Arc::new(Cluster {
        id: CLUSTER,
        nodes,
        metadata_version,
        names_voters: may_name && random.one_in(2),
        eligible_leaders: if nodes > 1 && random.one_in(4) || !records_directories { 0 } else { 1 },
        has_queue: crate::clients::queues::is_used(options.seed),
        group_drills,
        logs_synced_alone: [0, 1, 3, 16][random.below(4) as usize],
        open_files: open_files(options.seed),
        snapshot_bytes: (adds_broker && added_broker_random.one_in(2))
            .then(|| 2000 + added_broker_random.below(20_000)),
        has_schema_registry: crate::schema_registry::exists(options.seed),
        has_periodic_elections: crate::invariants::periodic_elections::is_used(options.seed, nodes),
        has_safe_defaults,
        balancer: crate::balancing::Setup::of(options.seed, nodes, adds_broker),
        tiering_properties: tiered::setup::broker_properties(options.seed, nodes),
        settings,
    });
    let machine = |(index, disk): (usize, u64)| {
        Machine::new(index, MemoryFileSystem::new(disk), shards, directories, cluster.clone())
    };
    let late_disk = adds_broker.then(|| added_broker_random.next_u64());
    let mut machines: Vec<Machine> = disks.into_iter().chain(late_disk).enumerate().map(machine).collect();
    machines.iter_mut().take(nodes).for_each(Machine::format);
    let mut world = World::new(machines, &mut random);
    world.model.repairs = repairs;
    world.model.has_safe_defaults = has_safe_defaults;
    world.log = options.keeps_log.then(Vec::new);
    world.log_path = options.log_path;
    if world.log_path.is_some() {
        world.machines.iter().for_each(|machine| machine.files.start_trace());
    }
    // If the metadata does not record log directories, the controller cannot learn that a directory has failed, so the
    // run must have no disk failures.
    let is_lossless = nodes > 1 && random.one_in(2) || !records_directories;
    (world.model.is_cluster, world.model.is_lossless) = (nodes > 1, is_lossless);
    world.model.in_sync_members.is_lossless = is_lossless;
    world.coverage.is_cluster = nodes > 1;
    let random_of_cuts = Random::new(options.seed ^ 0x0c07_5eed_0000_0000);
    world.power_cuts = PowerCuts::new(random_of_cuts, is_lossless, nodes > 1 && directories > 1);
    (world.model.nodes, world.model.directories) = (nodes, directories);
    world.model.records_directories = records_directories;
    world.model.write_timeout_us = write_timeout_us;
    world.model.periodic_elections.is_used = cluster.has_periodic_elections;
    world.model.images.is_single_node = nodes == 1;
    let faults_end = (8 + random.below(10)) * SECOND
        + crate::sick_nodes::plan(&mut world, options.seed)
        + crate::link_faults::plan(&mut world, options.seed)
        + crate::packet_loss::plan(&mut world, options.seed)
        + crate::isolation::plan(&mut world, options.seed);
    for machine in 0..nodes {
        let after = 1 + if nodes > 1 { random.below(SECOND) } else { 0 };
        world.schedule(after, WorldEvent::Start(machine));
    }
    for (fault, at) in faults::plan(&mut random, nodes, is_lossless, faults_end - 4 * SECOND) {
        let machine = if nodes > 1 { random.below(nodes as u64) as usize } else { 0 };
        world.schedule(at, WorldEvent::Fault(machine, fault));
    }
    world.schedule(faults_end, WorldEvent::FaultsOver);
    crate::invariants::clocks::plan(&mut world, options.seed, faults_end);
    world.plan_outage(options.seed);
    world.plan_unclean_elections(options.seed);
    if nodes > 1 {
        raise_barriers(&mut world, options.seed);
        world.network.has_slow_followers = Random::new(options.seed ^ 0x5107_0000_0000_0000).one_in(4);
    }
    world.in_sync_faults = InSyncFaults::new(options.seed, nodes);
    world.in_sync_faults.postpone(world.undisturbed.end);
    if adds_broker {
        world.plan_added_broker(&mut added_broker_random, is_lossless, faults_end);
    }
    let mut extra = Random::new(options.seed ^ 0x0a1e_5eed_0000_0000);
    schedule_extra_faults(&mut world, &mut extra, faults_end);
    match nodes {
        1 => add_clients(&mut world, &mut random),
        _ => add_clients_of_cluster(&mut world, &mut random),
    }
    crate::clients::stale_broker::add_client(&mut world, options.seed);
    crate::clients::elector::add_client(&mut world, options.seed);
    crate::clients::over_quota::add_clients(&mut world, options.seed);
    if options.runs_streams {
        crate::clients::counting::add_clients(&mut world, options.seed);
    } else {
        crate::clients::copying::add_clients(&mut world, options.seed);
        crate::clients::application::add_clients(&mut world, options.seed);
    }
    crate::clients::group_drills::add_clients(&mut world, options.seed, options.runs_streams);
    crate::clients::acls::add_clients(&mut world, options.seed);
    crate::clients::token_holder::add_client(&mut world, options.seed);
    crate::clients::invalid_requests::add_clients(&mut world, options.seed);
    crate::schema_registry::add_clients(&mut world, options.seed);
    crate::clients::queues::add_clients(&mut world, options.seed);
    crate::clients::metered_consumer::add_client(&mut world, options.seed);
    crate::clients::rack_consumer::add_client(&mut world, options.seed);
    crate::clients::fence_requester::add_client(&mut world, options.seed);
    crate::clients::cluster_drills::add_clients(&mut world, options.seed);
    crate::clients::balancer_operator::add_client(&mut world, options.seed, cluster.balancer);
    crate::clients::isolated_leader::add_client(&mut world, options.seed);
    tiered::setup::start(&mut world, options.seed, faults_end);
    world.run();
    world.damage_files(options.seed);
    Report {
        events: world.events,
        trace: world.trace.hash(),
        shards,
        coverage: world.coverage,
        violation: world.model.violations.into_iter().next(),
        log: world.log.unwrap_or_default(),
    }
}

/// Half of the runs have Kafka's defaults instead.
pub(crate) fn has_safe_defaults(seed: u64) -> bool {
    Random::new(seed ^ 0x5afe_0000_0000_0000).one_in(2)
}

/// In a third of the runs, some controllers cannot reach the client listeners of some brokers.
fn raise_barriers(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x0ba1_0000_0000_0000);
    if !random.one_in(3) {
        return;
    }
    world.coverage.count("fault", "listeners out of the controllers' reach");
    for (from, to) in
        (0..world.machines.len()).flat_map(|from| (0..world.machines.len()).map(move |to| (from, to)))
    {
        let all = [None, Some(Barrier::Refuses), Some(Barrier::Drops), Some(Barrier::Accepts)];
        if let Some(barrier) = all[random.below(4) as usize] {
            world.network.barriers.insert((from, to), barrier);
        }
    }
}

/// Schedules different clock speeds, extra faults and the end of the run. Some runs finish with a rolling restart,
/// which then schedules the end of the run itself.
fn schedule_extra_faults(world: &mut World, random: &mut Random, faults_end: u64) {
    let nodes = world.model.nodes;
    if random.one_in(3) {
        world.coverage.count("fault", "clocks at different paces");
        (0..nodes).for_each(|machine| world.set_own_pace(machine, 900_000 + random.below(200_001)));
    }
    for (fault, at) in faults::plan_extra(random, nodes, faults_end - 4 * SECOND) {
        let machine = random.below(nodes as u64) as usize;
        world.schedule(at, WorldEvent::Fault(machine, fault));
    }
    if nodes > 1 && random.one_in(6) {
        return world.schedule(faults_end + IN_SYNC_TIME, WorldEvent::RollingRestart);
    }
    world.schedule(faults_end + PRODUCING_TIME, WorldEvent::ProducingEnds);
    world.schedule(
        faults_end + if nodes > 1 { RECOVERY_TIME_OF_CLUSTER } else { RECOVERY_TIME },
        WorldEvent::End,
    );
}

/// The metadata version of the run. In some runs with several log directories it is a version whose metadata does not
/// record the directories.
fn metadata_version(seed: u64, nodes: usize, directories: usize) -> MetadataVersion {
    let mut random = Random::new(seed ^ 0x0d1d_0000_0000_0000);
    match nodes > 1 && directories > 1 && random.one_in(8) {
        true => WITHOUT_DIRECTORIES,
        false => MetadataVersion::LATEST_PRODUCTION,
    }
}

/// Chooses how many files a shard may have open. In half of the runs, the limit is so low that files are constantly
/// closed and reopened.
fn open_files(seed: u64) -> usize {
    let mut random = Random::new(seed ^ 0x0f11_e500_0000_0000);
    if random.one_in(2) { 2 + random.below(30) as usize } else { usize::MAX }
}

/// Chooses `offsets.commit.timeout.ms`. Depending on the seed, it is either shorter or longer than the time after which
/// a hanging follower is removed from the in-sync set.
fn write_timeout_ms(seed: u64) -> i32 {
    [400, 1000, 5000][Random::new(seed ^ 0x0c31_0000_0000_0000).below(3) as usize]
}

pub(crate) fn settings(random: &mut Random, nodes: usize) -> Settings {
    Settings {
        group_initial_rebalance_delay_ms: if random.one_in(2) { 0 } else { 300 },
        group_min_session_timeout_ms: 500,
        offsets_topic_replication_factor: nodes.min(3) as i16,
        delegation_token_key: crate::clients::token_holder::key(),
        replica_lag_time_max_ms: if nodes > 1 { 2000 } else { 30_000 },
        offsets_topic_num_partitions: 1 + random.below(5) as i32,
        offsets_topic_segment_bytes: if random.one_in(2) { 1 << 20 } else { 100 << 20 },
        max_incremental_fetch_session_cache_slots: 1 + random.below(8) as i32,
        producer_id_expiration_check_interval_ms: 1500,
        log_retention_check_interval_ms: 700 + random.below(4000) as i64,
        log_flush_offset_checkpoint_interval_ms: 300 + random.below(4000) as i64,
        log_flush_start_offset_checkpoint_interval_ms: 300 + random.below(4000) as i64,
        transaction_abort_timed_out_transaction_cleanup_interval_ms: 1500,
        replica_high_watermark_checkpoint_interval_ms: 300 + random.below(4000) as i64,
        ..Settings::default()
    }
}

fn add_clients(world: &mut World, random: &mut Random) {
    let mut programs: Vec<Box<dyn Program>> = vec![Box::new(Admin::new())];
    for _ in 0..1 + random.below(2) {
        let acks = if random.one_in(4) { 1 } else { -1 };
        programs.push(Box::new(Producer::new(true, acks)));
    }
    for _ in 0..1 + random.below(2) {
        programs.push(Box::new(Producer::new(false, random.below(3) as i16 - 1)));
    }
    for _ in 0..2 + random.below(2) {
        programs.push(Box::new(Fetcher::new()));
    }
    add_groups(random, &mut programs);
    if random.one_in(2) {
        programs.push(Box::new(Observer::new()));
    }
    if world.model.directories > 1 {
        programs.push(Box::new(LogDirMover::new()));
    }
    programs.push(Box::new(StrayBatchClient::new()));
    programs.push(Box::new(NewTopicClient::new()));
    programs.push(Box::new(LogInspector::new()));
    programs.push(Box::new(AllTopicsClient::new()));
    programs.push(Box::new(GroupMonitor::new()));
    add_programs(world, random, programs);
}

fn add_groups(random: &mut Random, programs: &mut Vec<Box<dyn Program>>) {
    for group in 0..1 + random.below(2) {
        let consumes = random.one_in(2);
        for member in 0..1 + random.below(3) {
            let instance = random.one_in(3).then(|| format!("instance-{member}"));
            programs.push(Box::new(Member::new(format!("group-{group}"), instance, consumes)));
        }
    }
    for number in 0..random.below(2) {
        programs.push(Box::new(StandaloneConsumer::new(number)));
    }
}

fn add_clients_of_cluster(world: &mut World, random: &mut Random) {
    let mut programs: Vec<Box<dyn Program>> = vec![Box::new(Admin::new())];
    programs.push(Box::new(Observer::new()));
    programs.push(Box::new(Producer::new(true, -1)));
    for _ in 0..1 + random.below(2) {
        programs.push(Box::new(Producer::new(random.one_in(2), random.below(2) as i16 * 2 - 1)));
    }
    for _ in 0..2 {
        programs.push(Box::new(Fetcher::new()));
    }
    add_groups(random, &mut programs);
    if random.one_in(2) {
        programs.push(Box::new(Reassigner::new()));
    }
    if random.one_in(2) {
        let listener = if random.one_in(2) { CLIENTS } else { CONTROLLERS };
        programs.push(Box::new(QuorumAdmin::new(listener)));
    }
    if world.model.directories > 1 {
        programs.push(Box::new(LogDirMover::new()));
    }
    if world.model.added_broker.is_some() {
        programs.push(Box::new(BrokerOperator::new()));
    }
    programs.push(Box::new(StrayBatchClient::new()));
    programs.push(Box::new(NewTopicClient::new()));
    programs.push(Box::new(LogInspector::new()));
    programs.push(Box::new(AllTopicsClient::new()));
    programs.push(Box::new(GroupMonitor::new()));
    add_programs(world, random, programs);
}

fn add_programs(world: &mut World, random: &mut Random, mut programs: Vec<Box<dyn Program>>) {
    programs.extend(crate::cleaning::clients(&mut world.model, random));
    programs.push(Box::<crate::clients::FetchSessionClient>::default());
    for (number, program) in programs.into_iter().enumerate() {
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
        let at = 300_000 + random.below(SECOND);
        world.schedule(at, WorldEvent::Wake { client: number, token: 0 });
    }
}

impl World {
    /// Checks batches that were sent with acks=0. Such a batch must be in the log if its whole request arrived and no
    /// node has gone down since.
    fn check_sent_without_acks(&mut self) {
        let promised = std::mem::take(&mut self.model.sent_without_acks);
        let is_lost = |(number, restarts): &&(u32, u64)| {
            let sent = &self.model.sent[*number as usize];
            sent.offset.is_none()
                && *restarts == self.model.restarts
                && self.model.is_live(sent.partition.topic_id)
        };
        let lost: Vec<u32> = promised.iter().filter(is_lost).map(|(number, _)| *number).collect();
        if !lost.is_empty() {
            let text =
                format!("{} of {} batches with acks=0 were lost: {lost:?}", lost.len(), promised.len());
            self.model.violation(text);
        }
    }

    /// Ends the run. Checks that every node serves, that every client has made progress, that no request has waited too
    /// long for its answer, and that the logs still have every acknowledged batch.
    pub fn finish(&mut self) {
        self.is_over = true;
        let serves = |machine: &MachineIndex| self.machines[*machine].serves();
        if let Some(machine) = self.active_machines().into_iter().find(|machine| !serves(machine)) {
            return self.model.violation(format!("node {machine} does not serve clients at the end"));
        }
        for at in 0..self.clients.len() {
            if let Progress::Stuck(why) = self.clients[at].program.progress(&self.model) {
                let name = self.clients[at].program.name();
                self.model.violation(format!("{name} (client {at}) is stuck at the end: {why}"));
            }
        }
        let now = self.now;
        let old = |link: &crate::network::Link| {
            let oldest = link.unanswered.front()?;
            (link.is_open_at_node && link.is_open_at_client && now - oldest.sent_at > ANSWER_MAX)
                .then_some(*oldest)
        };
        let forgotten: Vec<_> = self.network.links.values().filter_map(old).collect();
        if let Some(oldest) = forgotten.first() {
            let text =
                format!("a request has no answer {} s after it was sent: {oldest:?}", ANSWER_MAX / SECOND);
            self.model.violation(text);
        }
        for machine in self.active_machines() {
            self.check_flush_times(machine, &self.unsynced_logs(machine));
            self.check_clock_at_end(machine);
            self.check_retention(machine);
            self.check_compaction_at_end(machine);
            self.check_producer_states(machine);
            self.check_validated_log(machine);
            self.check_findings(machine);
            self.check_repairs_at_end(machine);
        }
        if self.is_cluster() {
            return self.compare();
        }
        self.audit(0, Death::Kill);
        self.check_sent_without_acks();
    }
}
