//! Members join and leave a share group, and its offsets are reset and deleted, while writes and tasks fail and the
//! coordinator changes. When the faults end, each member has partitions, each partition has a member and a state,
//! and a compacted log restores the group.

use std::collections::BTreeSet;

use coordinator::group::{Command, Response};
use coordinator::runtime::Token;
use coordinator::share::Operation;
use platform::Random;
use protocol::ErrorCode;
use protocol::messages::*;
use testkit::fuzzing;

use crate::harness::Driver;

const PARTITIONS: i32 = 3;

#[derive(Debug, Default)]
struct Member {
    epoch: i32,
    partitions: Vec<i32>,
    waits_for: Option<Token>,
}

struct World {
    driver: Driver,
    members: [Option<Member>; 4],
    /// The partitions for which the share coordinators have a state.
    states: BTreeSet<i32>,
}

impl World {
    fn beat(&mut self, slot: usize, member_epoch: i32) -> Token {
        let request = ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: format!("m{slot}").into(),
            member_epoch,
            subscribed_topic_names: Some(vec!["foo".into()]),
            rack_id: None,
        };
        self.driver.command(1, "c", Command::ShareGroupHeartbeat(request))
    }

    fn send(&mut self, slot: usize) {
        if let Some(mut member) = self.members[slot].take_if(|member| member.waits_for.is_none()) {
            member.waits_for = Some(self.beat(slot, member.epoch));
            self.members[slot] = Some(member);
        }
    }

    fn deliver(&mut self) {
        for (token, reply) in self.driver.take_replies() {
            let member = self.members.iter_mut().flatten().find(|member| member.waits_for == Some(token));
            let (Some(member), Response::ShareGroupHeartbeat(reply)) = (member, reply) else { continue };
            (member.waits_for, member.epoch) =
                (None, if reply.error_code == 0 { reply.member_epoch } else { 0 });
            if let Some(assignment) = reply.assignment {
                member.partitions =
                    assignment.topic_partitions.into_iter().flat_map(|one| one.partitions).collect();
            }
        }
    }

    /// A task that is reported as failed may have taken effect.
    fn run_task(&mut self, takes_effect: bool, error: ErrorCode) {
        let Some(task) = self.driver.tasks.first() else { return };
        for (id, operation) in task.operations.iter().filter(|_| takes_effect) {
            match operation {
                Operation::Delete => self.states.remove(&id.partition),
                _ => self.states.insert(id.partition),
            };
        }
        self.driver.finish_task(error);
    }

    fn disturb(&mut self, random: &mut Random) {
        self.driver.hold = true;
        for _ in 0..150 {
            let (slot, writes) = (random.below(4) as usize, self.driver.held.len());
            match random.below(60) {
                0 => self.driver.reload(),
                1..4 => self.members[slot] = Some(Member::default()),
                4..14 if self.members[slot].take().is_some() => _ = self.beat(slot, -1),
                4..18 => _ = self.driver.command(0, "c", administration(random)),
                18..22 => self.driver.advance(500),
                22..24 => self.run_task(random.one_in(2), ErrorCode::CoordinatorNotAvailable),
                24..30 => self.run_task(true, ErrorCode::None),
                30..48 => self.driver.commit(),
                _ => self.send(slot),
            }
            if self.driver.held.len() > writes && random.one_in(8) {
                self.driver.fail_last(ErrorCode::NotEnoughReplicas);
            }
            self.deliver();
        }
        self.driver.hold = false;
        self.driver.commit();
    }

    fn settle(&mut self) {
        self.members[0].get_or_insert_default();
        for _ in 0..20 {
            for slot in 0..self.members.len() {
                self.run_task(true, ErrorCode::None);
                self.send(slot);
                self.deliver();
            }
            self.driver.advance(5_000);
        }
        let mut members = self.members.iter().flatten();
        let assigned: BTreeSet<i32> = members.clone().flat_map(|member| member.partitions.clone()).collect();
        assert!(members.all(|member| !member.partitions.is_empty()), "{:?}", self.members);
        assert_eq!([&assigned, &self.states], [&(0..PARTITIONS).collect(); 2]);
        assert!(self.driver.answered.values().all(|count| *count == 1));
        assert_eq!(self.driver.answered.len() as u64, self.driver.next_token - 1, "a request has no reply");
    }

    fn describe(&mut self) -> Vec<Response> {
        let members = ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
        let group = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup {
            group_id: "g".into(),
            topics: None,
        };
        self.driver.command(1, "c", Command::ShareGroupDescribe(members));
        self.driver.command(
            1,
            "c",
            Command::DescribeShareGroupOffsets(DescribeShareGroupOffsetsRequest { groups: vec![group] }),
        );
        self.driver.take_replies().into_iter().map(|(_, reply)| reply).collect()
    }
}

fn administration(random: &mut Random) -> Command {
    use alter_share_group_offsets_request::*;
    use delete_share_group_offsets_request::*;
    let (group_id, topic_name) = ("g".into(), "foo".into());
    match random.below(3) {
        0 => Command::DeleteGroups(DeleteGroupsRequest { groups_names: vec![group_id] }),
        1 => {
            let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name }];
            Command::DeleteShareGroupOffsets(DeleteShareGroupOffsetsRequest { group_id, topics })
        }
        _ => {
            let partitions =
                vec![AlterShareGroupOffsetsRequestPartition { partition_index: 1, start_offset: 5 }];
            let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name, partitions }];
            Command::AlterShareGroupOffsets(AlterShareGroupOffsetsRequest { group_id, topics })
        }
    }
}

#[test]
fn each_shared_partition_has_a_member_and_a_state() {
    fuzzing::each_seed(30, |random| {
        let mut world = World {
            driver: Driver::new(random.next_u64()),
            members: Default::default(),
            states: BTreeSet::new(),
        };
        world.driver.set_partitions(PARTITIONS);
        for _ in 0..4 {
            world.disturb(random);
            world.settle();
            let before = world.describe();
            world.driver.compact();
            world.driver.reload();
            assert_eq!(world.describe(), before);
        }
    });
}
