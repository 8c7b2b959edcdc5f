//! The list of scripts. The header of each module says which promises its scripts check.

mod assignment;
mod capacity;
mod deletion;
mod layouts;
mod migration;
mod rebalances;
mod starts;
mod timeouts;
mod topologies;
mod zombies;

use super::Setup;
use super::drill::{Drill, Outcome};
use super::members::Protocol::{self, Classic, Consumer, Streams};

#[derive(Clone, Copy, Debug)]
pub enum Script {
    Zombies(Protocol),
    StaticMember,
    InterruptedMember,
    AbsentMembers,
    Layout,
    Capacity(Protocol),
    Deletion(Protocol),
    /// A classic group changes to this protocol and back.
    Migration(Protocol),
    FeatureLevels,
    DisabledFeature,
    Assignors,
    Pattern,
    NewTopic,
    StartInNewTopic,
    StartInEmptyPartition,
    StickyAssignor,
    StickyTasks,
    Topology,
    RebalanceTimeout(Protocol),
    StaticSession,
    AssignmentInterval(Protocol),
    Expiry(Protocol),
    ExpiryInRebalance,
}

impl Script {
    /// The scripts that rely on the coordinator's clocks, or all the others.
    pub fn list(setup: Setup, is_timed: bool) -> Vec<Script> {
        use Script::*;
        let all = [Classic, Consumer, Streams];
        if is_timed {
            let mut scripts = vec![StaticSession, AssignmentInterval(Consumer), AssignmentInterval(Streams)];
            scripts.extend(all.map(RebalanceTimeout));
            if setup.has_expiry {
                scripts.extend(all.map(Expiry));
                scripts.push(ExpiryInRebalance);
            }
            return scripts;
        }
        let mut scripts = vec![StaticMember, FeatureLevels, Assignors, Pattern, StickyTasks, Topology];
        if setup.has_streams_application {
            scripts.push(StickyAssignor);
        }
        scripts.extend([Migration(Consumer), Migration(Streams)]);
        scripts.extend([InterruptedMember, AbsentMembers, Layout]);
        scripts.extend([all.map(Zombies), all.map(Capacity), all.map(Deletion)].concat());
        scripts
    }

    /// The scripts that run once after the faults. The last one runs first.
    pub fn after_faults(setup: Setup, is_cluster: bool) -> Vec<Script> {
        let mut scripts = vec![Script::NewTopic, Script::StartInNewTopic, Script::StartInEmptyPartition];
        // The application would lose its group, and in a cluster another client changes the features.
        if !setup.has_application && !is_cluster {
            scripts.push(Script::DisabledFeature);
        }
        scripts
    }

    pub async fn run(self, mut drill: Drill) -> Outcome {
        drill.inputs = drill.shown_inputs().await;
        let outcome = self.play(&mut drill).await;
        // A CreatePartitions from before the drill may have arrived late.
        if outcome.is_err() && drill.shown_inputs().await != drill.inputs {
            drill.give_up().await;
        }
        outcome
    }

    async fn play(self, drill: &mut Drill) -> Outcome {
        match self {
            Script::Zombies(Classic) => zombies::of_classic_group(drill).await,
            Script::Zombies(protocol) => zombies::with_member_epochs(drill, protocol).await,
            Script::StaticMember => zombies::static_member(drill).await,
            Script::InterruptedMember => rebalances::interrupted_member(drill).await,
            Script::AbsentMembers => rebalances::absent_members(drill).await,
            Script::Layout => layouts::impossible(drill).await,
            Script::Capacity(Classic) => capacity::of_classic_group(drill).await,
            Script::Capacity(protocol) => capacity::with_member_epochs(drill, protocol).await,
            Script::Deletion(protocol) => deletion::by_administrator(drill, protocol).await,
            Script::Migration(Streams) => migration::to_streams(drill).await,
            Script::Migration(_) => migration::to_consumer(drill).await,
            Script::FeatureLevels => migration::feature_levels(drill).await,
            Script::DisabledFeature => migration::disabled_feature(drill).await,
            Script::Assignors => assignment::assignors(drill).await,
            Script::Pattern => assignment::pattern(drill).await,
            Script::NewTopic => assignment::new_topic(drill).await,
            Script::StartInNewTopic => starts::in_new_topic(drill).await,
            Script::StartInEmptyPartition => starts::in_empty_partition(drill).await,
            Script::StickyTasks => assignment::sticky_tasks(drill).await,
            Script::StickyAssignor => assignment::sticky_assignor(drill).await,
            Script::Topology => topologies::without_tasks(drill).await,
            Script::RebalanceTimeout(Classic) => timeouts::of_classic_group(drill).await,
            Script::RebalanceTimeout(protocol) => timeouts::revocation(drill, protocol).await,
            Script::StaticSession => timeouts::static_session(drill).await,
            Script::AssignmentInterval(protocol) => assignment::interval(drill, protocol).await,
            Script::Expiry(protocol) => deletion::by_expiry(drill, protocol).await,
            Script::ExpiryInRebalance => deletion::during_rebalance(drill).await,
        }
    }
}
