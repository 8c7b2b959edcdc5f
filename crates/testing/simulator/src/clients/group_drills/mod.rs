//! Drills: short scripts that each play all members and the administrator of a new group, and so know every answer in
//! advance. They check fencing, limits, timeouts, deletion and expiry, which ordinary members meet only by chance.
//!
//! `scripts` has the rules, `drill` and the modules of requests are their vocabulary, and `runner` is the client.

mod admin;
mod assistant;
mod drill;
mod members;
mod offsets;
mod runner;
mod scripts;

use actor::config::Settings;
use platform::Random;

use super::{Program, application};
use crate::world::{Client, SECOND, World, WorldEvent};
use assistant::Assistant;
use runner::Runner;

/// The most members of a group. The other clients never come near it, even with members that have died.
const GROUP_SIZE_MAX: usize = 16;
/// `offsets.retention.check.interval.ms` in the runs in which offsets and groups expire.
const SWEEP_MS: u64 = 500;

/// Which scripts a client runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Schedule {
    Untimed,
    /// The scripts that rely on the coordinator's clocks.
    Timed,
    /// The timed scripts that run once, when the faults have ended. They are long, or they disturb other groups.
    AfterFaults,
}

/// What the drills know of their run, and the settings that they need of the brokers.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    has_expiry: bool,
    has_safe_defaults: bool,
    has_application: bool,
    has_streams_application: bool,
    /// `group.consumer.migration.policy`
    migration_policy: &'static str,
}

impl Setup {
    /// Half of the runs have drills.
    pub fn of(seed: u64, runs_streams: bool) -> Option<Setup> {
        let mut random = Random::new(seed ^ 0x0d21_5eed_0000_0000);
        if random.one_in(2) {
            return None;
        }
        let has_expiry = random.one_in(2);
        // An application that migrates needs both directions.
        let migration_policy = match random.below(6) {
            _ if application::migrates(seed) => "bidirectional",
            0 => "upgrade",
            1 => "downgrade",
            2 => "disabled",
            _ => "bidirectional",
        };
        Some(Setup {
            has_expiry,
            has_safe_defaults: crate::run::has_safe_defaults(seed),
            has_application: application::exists(seed),
            // A run with the Streams library has that in place of the scripted application.
            has_streams_application: !runs_streams && application::is_streams_group(seed),
            migration_policy,
        })
    }

    /// Whether the offsets of an empty group stay only because they are not below the log start.
    fn has_overdue_offsets(self) -> bool {
        self.has_expiry && self.has_safe_defaults && !self.has_application
    }

    pub fn adjust(self, settings: &mut Settings) {
        settings.group_max_size = GROUP_SIZE_MAX as i32;
        if self.has_expiry {
            settings.offsets_retention_check_interval_ms = SWEEP_MS as i64;
        }
        if self.has_overdue_offsets() {
            settings.offsets_retention_minutes = 0;
        }
    }

    pub fn broker_properties(self) -> [(&'static str, String); 3] {
        [
            ("group.consumer.max.size", GROUP_SIZE_MAX.to_string()),
            ("group.streams.max.size", GROUP_SIZE_MAX.to_string()),
            ("group.consumer.migration.policy", self.migration_policy.to_owned()),
        ]
    }
}

pub fn add_clients(world: &mut World, seed: u64, runs_streams: bool) {
    let Some(setup) = Setup::of(seed, runs_streams) else { return };
    world.model.commits.empty_groups_expire = setup.has_expiry;
    world.model.commits.are_overdue = setup.has_overdue_offsets();
    let mut random = Random::new(seed ^ 0x0d22_5eed_0000_0000);
    // Timed drills mostly sleep, and need the few seconds without faults. So two clients run them.
    let schedules = [Schedule::Untimed, Schedule::Timed, Schedule::Timed, Schedule::AfterFaults];
    let [untimed, first, second, late] = schedules.map(|schedule| Box::new(Runner::new(setup, schedule)));
    // Only scripts that are not timed park requests.
    let assistant = Box::new(Assistant::new(untimed.parked.clone()));
    let programs: [Box<dyn Program>; 5] = [untimed, first, second, late, assistant];
    for program in programs {
        let client = world.clients.len();
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
        world.schedule(SECOND + random.below(SECOND), WorldEvent::Wake { client, token: 0 });
    }
}
