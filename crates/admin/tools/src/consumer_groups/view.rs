//! A consumer group of the classic or the consumer protocol, in the form that the tools print.

use client::{Error, GroupProtocol, MemberDescription, TopicPartition};

use crate::admin::{Admin, TopicAndPartition, from_client};

#[derive(Debug, Default)]
pub struct Group {
    pub state: String,
    pub assignor: String,
    /// The epoch of the group and that of its target assignment. None in the classic protocol.
    pub epochs: Option<(i32, i32)>,
    pub members: Vec<Member>,
    /// Address and node id of the coordinator.
    pub coordinator: (String, i32),
}

#[derive(Debug, Default)]
pub struct Member {
    pub id: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    /// The epoch of the member. None in the classic protocol.
    pub epoch: Option<i32>,
    pub assigned: Vec<TopicAndPartition>,
    /// The member's target assignment. None in the classic protocol.
    pub target: Option<Vec<TopicAndPartition>>,
    /// Whether the member uses the consumer protocol. None in a classic group, or if the broker does not report it.
    pub upgraded: Option<bool>,
}

pub async fn group(admin: &Admin, name: &str) -> Result<Group, Error> {
    let found = admin.describe_consumer_group(name).await?;
    Ok(Group {
        state: found.state,
        assignor: found.assignor,
        epochs: found.epoch.zip(found.target_epoch),
        members: found.members.into_iter().map(member).collect(),
        coordinator: (found.coordinator_address, found.coordinator.map_or(-1, |id| id.0)),
    })
}

fn member(member: MemberDescription) -> Member {
    let partitions = |all: Vec<TopicPartition>| all.iter().map(from_client).collect();
    Member {
        id: member.member_id,
        instance: member.instance_id,
        client: member.client_id,
        host: member.host,
        epoch: member.epoch,
        assigned: partitions(member.assignment),
        target: member.target_assignment.map(partitions),
        upgraded: member.protocol.map(|protocol| protocol == GroupProtocol::Consumer),
    }
}
