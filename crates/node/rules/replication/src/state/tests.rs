//! Table-driven tests of the replication rules for leaders and followers.

use super::*;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const LAG_US: u64 = 1000;

fn assignment(leader: NodeId, epoch: i32, partition_epoch: i32, in_sync: &[NodeId]) -> Assignment {
    Assignment {
        leader,
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch,
        replicas: vec![ONE, TWO, THREE],
        in_sync_replicas: in_sync.to_vec(),
    }
}

/// Creates the state of node 1, which has been the leader since time 0. Its log ends at 10 and its high watermark is 5.
fn leader(in_sync: &[NodeId], min: usize) -> ReplicaState {
    let mut state = ReplicaState::new(ONE, Offset(5), LAG_US);
    state.min_in_sync_replicas = min;
    state.brokers = Arc::new([(ONE, 11), (TWO, 12), (THREE, 13)].into_iter().collect());
    let assigned = state.assign(assignment(ONE, 3, 7, in_sync), Offset(10), 0);
    assert_eq!(assigned, LeadershipChange::BeginsToLead);
    state
}

fn own(end: i64) -> OwnLog {
    OwnLog { end: Offset(end), counted_end: Offset(end) }
}

fn fetch(state: &mut ReplicaState, node: NodeId, offset: i64, end: i64, now_us: u64) {
    let broker_epoch = i64::from(node.0) + 10;
    let fetch =
        FollowerFetch { node, fetch_offset: Offset(offset), log_start_offset: Offset(0), broker_epoch };
    state.on_follower_fetch(&fetch, Offset(end), now_us).unwrap();
}

fn altered(partition_epoch: i32, in_sync: &[NodeId]) -> Altered {
    Altered { leader_epoch: LeaderEpoch(3), partition_epoch, in_sync_replicas: in_sync.to_vec() }
}

#[test]
fn the_slowest_counting_replica_determines_the_high_watermark() {
    // Each row has the ISR, `min.insync.replicas`, the offsets from which nodes 2 and 3 fetch (long after the leader
    // epoch began), and the expected high watermark.
    for (in_sync, min, two, three, expected) in [
        (vec![ONE], 1, 0, 0, 12),
        (vec![ONE, TWO], 1, 11, 0, 11),
        (vec![ONE, TWO, THREE], 2, 11, 9, 9),
        (vec![ONE, TWO], 3, 11, 0, 5),
        (vec![ONE, TWO], 1, 3, 0, 5),
        // Node 2 is about to join the ISR, so it counts toward the high watermark. Its log already ends at 12, so it
        // holds nothing back.
        (vec![ONE], 1, 12, 0, 12),
    ] {
        let mut state = leader(&in_sync, min);
        fetch(&mut state, TWO, two, 12, 5000);
        fetch(&mut state, THREE, three, 12, 5000);
        state.advance(own(12), 5000);
        assert_eq!(state.high_watermark(), Offset(expected), "{in_sync:?} {min} {two} {three}");
    }
}

#[test]
fn a_follower_in_an_offline_directory_stays_out_until_its_broker_restarts() {
    let mut state = leader(&[ONE, TWO], 1);
    fetch(&mut state, TWO, 10, 10, 5);
    state.assign(assignment(ONE, 3, 8, &[ONE]), Offset(10), 6);
    state.mark_offline_followers(|node| (node == TWO).then_some(12));
    fetch(&mut state, TWO, 10, 10, 6);
    assert!(!state.propose_expansion(TWO, 6));

    state.brokers = Arc::new([(ONE, 11), (TWO, 20)].into_iter().collect());
    let fetch =
        FollowerFetch { node: TWO, fetch_offset: Offset(10), log_start_offset: Offset(0), broker_epoch: 20 };
    state.on_follower_fetch(&fetch, Offset(10), 7).unwrap();
    assert!(state.propose_expansion(TWO, 7));
}

#[test]
fn a_recently_caught_up_follower_counts_although_it_is_outside_the_set() {
    for (now_us, active, expected) in [(5500, true, 12), (5500, false, 14), (7000, true, 14)] {
        let mut state = leader(&[ONE], 1);
        fetch(&mut state, TWO, 12, 12, 5000);
        if !active {
            state.brokers = Arc::new([(ONE, 11)].into_iter().collect());
        }
        state.advance(own(14), now_us);
        assert_eq!(state.high_watermark(), Offset(expected), "{now_us} {active}");
    }
}

#[test]
fn a_follower_that_the_controller_removes_from_the_set_no_longer_counts() {
    let mut state = leader(&[ONE, TWO, THREE], 1);
    fetch(&mut state, TWO, 12, 12, 100);
    fetch(&mut state, THREE, 12, 12, 100);
    fetch(&mut state, TWO, 14, 14, 110);
    assert!(state.advance(own(14), 120));
    assert_eq!(state.high_watermark(), Offset(12));
    assert_eq!(state.assign(assignment(ONE, 3, 8, &[ONE, TWO]), Offset(14), 130), LeadershipChange::Leads);
    assert!(state.advance(own(14), 130));
    assert_eq!(state.high_watermark(), Offset(14));
    // Node 3 catches up again and is about to join the ISR, so the high watermark waits for it.
    fetch(&mut state, THREE, 14, 14, 140);
    fetch(&mut state, TWO, 16, 16, 150);
    assert!(!state.advance(own(16), 150));
}

#[test]
fn a_follower_outside_the_set_that_cannot_append_holds_nothing_up() {
    let mut state = leader(&[ONE, TWO], 1);
    fetch(&mut state, TWO, 12, 12, 5000);
    state.assign(assignment(ONE, 3, 8, &[ONE]), Offset(14), 5100);
    // Each row has the offset of a fetch, the leader's end, and the high watermark after the fetch.
    for (offset, end, expected) in [(12, 14, 14), (14, 16, 14), (14, 16, 16), (14, 18, 18)] {
        fetch(&mut state, TWO, offset, end, 5200);
        state.advance(own(end), 5200);
        assert_eq!(state.high_watermark(), Offset(expected), "{offset} of {end}");
    }
}

#[test]
fn a_refused_follower_holds_nothing_up() {
    let mut state = leader(&[ONE], 1);
    fetch(&mut state, TWO, 12, 12, 5000);
    assert!(state.propose_expansion(TWO, 5000));
    let number = state.take_proposal(11).unwrap().number;
    state.on_altered(number, Err(ErrorCode::IneligibleReplica));
    state.advance(own(14), 5100);
    assert_eq!(state.high_watermark(), Offset(14));
}

#[test]
fn a_refused_follower_that_advances_is_awaited_only_in_a_new_epoch_or_after_the_lag_limit() {
    for (partition_epoch, now_us, expected) in [(7, 5200, 16), (8, 5200, 14), (7, 5001 + LAG_US, 14)] {
        let mut state = leader(&[ONE], 1);
        fetch(&mut state, TWO, 12, 12, 5000);
        assert!(state.propose_expansion(TWO, 5000));
        let number = state.take_proposal(11).unwrap().number;
        state.on_altered(number, Err(ErrorCode::IneligibleReplica));
        state.assign(assignment(ONE, 3, partition_epoch, &[ONE]), Offset(14), now_us);
        fetch(&mut state, TWO, 14, 14, now_us);
        state.advance(own(16), now_us);
        assert_eq!(state.high_watermark(), Offset(expected), "{partition_epoch} {now_us}");
    }
}

#[test]
fn members_of_the_set_were_caught_up_until_the_append_that_they_lack() {
    let mut state = leader(&[ONE, TWO, THREE], 1);
    fetch(&mut state, TWO, 10, 10, 100);
    fetch(&mut state, THREE, 9, 10, 100);
    // Fetches omit a partition that has no new records, so by the time a record is appended, the last fetch of the
    // partition was long ago.
    state.on_append(Offset(10), 90_000);
    assert!(state.propose_shrink(Offset(11), 90_000 + LAG_US, |_| Some(90_000)));
    assert_eq!(state.alteration().unwrap().in_sync_replicas, [ONE, TWO]);
}

#[test]
fn unflushed_records_do_not_count_if_they_must_be_flushed() {
    let mut state = leader(&[ONE, TWO], 1);
    fetch(&mut state, TWO, 12, 12, 10);
    assert!(state.advance(OwnLog { end: Offset(12), counted_end: Offset(8) }, 10));
    assert_eq!(state.high_watermark(), Offset(8));
}

#[test]
fn leadership_begins_once_in_each_epoch() {
    let mut state = leader(&[ONE], 1);
    assert!(!state.has_reached_epoch_start());
    state.advance(own(10), 0);
    assert!(state.has_reached_epoch_start());
    for (given, assigned) in [
        (assignment(ONE, 3, 7, &[ONE]), LeadershipChange::Leads),
        (assignment(ONE, 3, 6, &[ONE]), LeadershipChange::Stale),
        (assignment(ONE, 4, 8, &[ONE]), LeadershipChange::BeginsToLead),
        (assignment(ONE, 3, 7, &[ONE]), LeadershipChange::Stale),
        (assignment(TWO, 5, 9, &[TWO]), LeadershipChange::NewLeader),
        (assignment(TWO, 5, 10, &[TWO, ONE]), LeadershipChange::Follows),
        (assignment(NodeId::NONE, 6, 11, &[TWO]), LeadershipChange::NewLeader),
        (assignment(ONE, 7, 12, &[ONE]), LeadershipChange::BeginsToLead),
    ] {
        assert_eq!(state.assign(given.clone(), Offset(20), 0), assigned, "{given:?}");
    }
}

/// A broker may be removed from a partition's replicas, delete its log, and then be added again. If the leader learns
/// of both changes at once, the list of replicas looks unchanged. However, the removal has bumped the leader epoch, and
/// that makes the leader forget this follower's progress.
#[test]
fn followers_outside_the_set_are_unknown_in_a_new_epoch() {
    for (epoch, in_sync, joins) in [(3, vec![ONE], true), (4, vec![ONE], false), (4, vec![ONE, THREE], false)]
    {
        let mut state = leader(&in_sync, 1);
        fetch(&mut state, TWO, 10, 10, 5);
        state.assign(assignment(ONE, epoch, 8, &in_sync), Offset(10), 6);
        assert_eq!(state.propose_expansion(TWO, 5), joins, "{epoch} {in_sync:?}");
        fetch(&mut state, TWO, 0, 10, 7);
        assert!(!state.propose_expansion(TWO, 7), "its log is empty");
    }
}

#[test]
fn a_leader_that_has_missed_an_epoch_forgets_what_its_followers_had() {
    for (epoch, committed) in [(4, 10), (5, 5)] {
        let mut state = leader(&[ONE, TWO, THREE], 1);
        fetch(&mut state, TWO, 10, 10, 5);
        state.assign(assignment(ONE, epoch, 9, &[ONE, TWO]), Offset(10), 6);
        state.advance(own(10), 6);
        assert_eq!(state.high_watermark(), Offset(committed), "epoch {epoch}");
    }
}

#[test]
fn a_follower_takes_over_the_leaders_high_watermark() {
    let mut state = leader(&[ONE], 1);
    state.assign(assignment(TWO, 4, 8, &[TWO]), Offset(10), 0);
    assert!(!state.advance(own(20), 0));
    for (told, end, expected) in [(9, 10, 9), (8, 10, 9), (30, 10, 10)] {
        state.follow(Offset(told), Offset(end));
        assert_eq!(state.high_watermark(), Offset(expected), "{told}");
    }
    state.on_log_replaced(Offset(0), Offset(7));
    assert_eq!(state.high_watermark(), Offset(7));
    state.on_log_replaced(Offset(9), Offset(9));
    assert_eq!(state.high_watermark(), Offset(9));
    for (start, expected) in [(8, 9), (12, 12)] {
        state.on_log_replaced(Offset(start), Offset(20));
        assert_eq!(state.high_watermark(), Offset(expected), "{start}");
    }
}

#[test]
fn conditions_for_joining_the_set() {
    // Each row has the offset and the broker epoch in the fetch of node 2, whether its broker is active, and whether it
    // joins the in-sync set. Node 2 is registered with epoch 12.
    for (offset, broker_epoch, active, joins) in [
        (10, 12, true, true),
        (12, 12, true, true),
        (10, -1, true, true),
        (9, 12, true, false),
        (10, 11, true, false),
        (10, 12, false, false),
    ] {
        let mut state = leader(&[ONE, THREE], 1);
        if !active {
            state.brokers = Arc::new([(ONE, 11), (THREE, 13)].into_iter().collect());
        }
        let fetch = FollowerFetch {
            node: TWO,
            fetch_offset: Offset(offset),
            log_start_offset: Offset(0),
            broker_epoch,
        };
        state.on_follower_fetch(&fetch, Offset(12), 10).unwrap();
        assert_eq!(state.propose_expansion(TWO, 10), joins, "{offset} {broker_epoch} {active}");
        assert!(!state.propose_expansion(TWO, 10), "only once");
    }
}

#[test]
fn a_removed_follower_joins_only_after_another_fetch() {
    for is_removed_by_leader in [true, false] {
        let mut state = leader(&[ONE, TWO], 2);
        fetch(&mut state, TWO, 10, 10, 0);
        fetch(&mut state, TWO, 10, 12, 100);
        fetch(&mut state, TWO, 10, 12, 5000);
        if is_removed_by_leader {
            assert!(state.propose_shrink(Offset(12), 5000, |_| None));
            let number = state.take_proposal(11).unwrap().number;
            state.on_altered(number, Ok(altered(8, &[ONE])));
        } else {
            state.assign(assignment(ONE, 3, 8, &[ONE]), Offset(12), 5000);
        }
        assert!(!state.propose_expansion(TWO, 5000), "{is_removed_by_leader}");
        fetch(&mut state, TWO, 12, 12, 5001);
        assert!(state.propose_expansion(TWO, 5001), "{is_removed_by_leader}");
    }
}

#[test]
fn an_old_fetch_lets_no_follower_join() {
    for (now_us, joins) in [(LAG_US, true), (LAG_US + 1, false)] {
        let mut state = leader(&[ONE], 1);
        fetch(&mut state, TWO, 10, 10, 0);
        assert_eq!(state.awaits_fetch(state.follower(TWO).unwrap(), now_us), !joins);
        assert_eq!(state.propose_expansion(TWO, now_us), joins);
    }
}

#[test]
fn joining_replicas_count_at_once_and_leaving_ones_until_the_decision() {
    let mut state = leader(&[ONE], 2);
    fetch(&mut state, TWO, 10, 10, 5000);
    assert!(!state.has_enough_to_acknowledge());
    assert!(state.propose_expansion(TWO, 5000));
    assert!(state.has_enough_to_acknowledge());
    assert!(!state.has_enough_in_sync());
    let proposal = state.take_proposal(11).unwrap();
    assert_eq!(proposal.in_sync_replicas, [(ONE, 11), (TWO, 12)]);
    assert_eq!((proposal.leader_epoch, proposal.partition_epoch), (LeaderEpoch(3), 7));
    assert_eq!(state.take_proposal(11), None);
    state.min_in_sync_replicas = 1;
    state.advance(own(20), 9000);
    assert_eq!(state.high_watermark(), Offset(10), "node 2 has only these records");
    assert_eq!(state.on_altered(proposal.number, Ok(altered(8, &[ONE, TWO]))), AlterationOutcome::Settled);
    assert_eq!(state.partition_epoch, 8);

    assert!(!state.propose_shrink(Offset(20), 5900, |_| None));
    assert!(state.propose_shrink(Offset(20), 6100, |_| None));
    let proposal = state.take_proposal(11).unwrap();
    assert_eq!(proposal.in_sync_replicas, [(ONE, 11)]);
    assert!(!state.advance(own(20), 9000));
    assert_eq!(state.on_altered(proposal.number, Ok(altered(9, &[ONE]))), AlterationOutcome::Settled);
    assert!(state.advance(own(20), 9000));
}

#[test]
fn answers_of_the_controller() {
    use AlterationOutcome::*;
    for (answer, expected, pending) in [
        (Ok(altered(8, &[ONE, TWO])), Settled, false),
        (Ok(altered(7, &[ONE])), Settled, false),
        (Ok(altered(6, &[ONE])), Nothing, true),
        (Ok(Altered { leader_epoch: LeaderEpoch(4), ..altered(8, &[TWO]) }), Nothing, true),
        (Err(ErrorCode::IneligibleReplica), Settled, false),
        (Err(ErrorCode::InvalidUpdateVersion), Nothing, true),
        (Err(ErrorCode::FencedLeaderEpoch), Nothing, true),
        (Err(ErrorCode::NewLeaderElected), Nothing, true),
        (Err(ErrorCode::NotController), Again, true),
        (Err(ErrorCode::UnknownServerError), Again, true),
    ] {
        let mut state = leader(&[ONE], 1);
        fetch(&mut state, TWO, 10, 10, 0);
        assert!(state.propose_expansion(TWO, 0));
        let number = state.take_proposal(11).unwrap().number;
        assert_eq!(state.on_altered(number + 1, answer.clone()), Nothing, "the answer to another change");
        assert_eq!(state.on_altered(number, answer.clone()), expected, "{answer:?}");
        assert_eq!(state.alteration().is_some(), pending, "{answer:?}");
        assert_eq!(state.take_proposal(11).is_some(), expected == Again, "{answer:?}");
    }
}

#[test]
fn an_expansion_during_a_pending_change_is_remembered_until_the_next_proposal() {
    let mut state = leader(&[ONE], 1);
    fetch(&mut state, TWO, 10, 10, 0);
    assert!(state.propose_expansion(TWO, 0));
    let number = state.take_proposal(11).unwrap().number;
    assert!(!state.has_deferred_expansion());
    assert!(!state.propose_expansion(TWO, 0));
    state.on_altered(number, Err(ErrorCode::IneligibleReplica));
    assert!(state.has_deferred_expansion());
    assert!(state.propose_expansion(TWO, 0));
    assert!(!state.has_deferred_expansion());
}

#[test]
fn only_a_newer_image_ends_a_pending_change() {
    for (partition_epoch, pending) in [(7, true), (8, false)] {
        let mut state = leader(&[ONE], 1);
        fetch(&mut state, TWO, 10, 10, 0);
        assert!(state.propose_expansion(TWO, 0));
        assert_eq!(
            state.assign(assignment(ONE, 3, partition_epoch, &[ONE]), Offset(12), 0),
            LeadershipChange::Leads
        );
        assert_eq!(state.alteration().is_some(), pending, "{partition_epoch}");
        assert_eq!(state.followers().first().map(|two| two.log_end_offset), Some(Offset(10)), "kept");
    }
}

#[test]
fn fetches_of_unassigned_nodes_are_refused() {
    let mut state = leader(&[ONE], 1);
    let fetch = FollowerFetch {
        node: NodeId(9),
        fetch_offset: Offset(0),
        log_start_offset: Offset(0),
        broker_epoch: 1,
    };
    assert_eq!(state.on_follower_fetch(&fetch, Offset(10), 0), Err(FollowerRefused::NotAReplica));
}

#[test]
fn a_leader_resigns_when_the_in_sync_replicas_have_what_it_has_acknowledged() {
    let mut state = leader(&[ONE, TWO, THREE], 2);
    state.on_leader_ack(Offset(12));
    state.set_successor(Some(TWO), 100);
    assert_eq!(
        [99, 100].map(|now_us| state.admit_leader_ack(now_us)),
        [Err(ErrorCode::NotLeaderOrFollower), Ok(-1)]
    );
    for (node, offset, resigns) in [(THREE, 11, false), (TWO, 12, false), (THREE, 12, true)] {
        fetch(&mut state, node, offset, 15, 5);
        assert_eq!(state.propose_handover(), resigns);
    }
    let proposal = state.take_proposal(11).unwrap();
    assert_eq!(proposal.in_sync_replicas, [(TWO, 12)]);
    // The response of Kafka's controller.
    state.on_altered(proposal.number, Err(ErrorCode::InvalidRequest));
    assert_eq!(state.admit_leader_ack(6), Ok(1));
}

#[test]
fn a_follower_proposes_no_handover() {
    for node in [TWO, THREE] {
        let mut state = ReplicaState::new(node, Offset(5), LAG_US);
        state.assign(assignment(ONE, 3, 7, &[ONE, TWO, THREE]), Offset(10), 0);
        state.set_successor(Some(TWO), 100);
        assert!(!state.propose_handover());
    }
}

#[test]
fn a_leader_that_shuts_down_waits_for_a_follower_that_catches_up() {
    let mut state = leader(&[ONE], 2);
    state.on_leader_ack(Offset(12));
    state.begin_shutdown();
    assert_eq!((state.offsets_at_risk(), state.awaits_followers(5)), (Some(Offset(5)..Offset(12)), false));
    fetch(&mut state, TWO, 11, 12, 5);
    assert!(state.awaits_followers(5) && !state.propose_expansion(TWO, 5));
    fetch(&mut state, TWO, 12, 12, 6);
    assert!(state.propose_expansion(TWO, 6));
    assert_eq!(state.offsets_at_risk(), None);
}

#[test]
fn below_the_minimum_a_follower_that_never_catches_up_stays_out() {
    for step in [0, 1] {
        let mut state = leader(&[ONE], 2);
        for round in 0..20 {
            let now_us = 500 * round as u64;
            fetch(&mut state, TWO, 10 + step * round, 20 + 10 * round, now_us);
            assert!(!state.propose_expansion(TWO, now_us));
        }
    }
}
