//! With the safe defaults, a group starts at the first record of a topic that appears after its first member. In a
//! partition that is empty when it is assigned, the group gets an offset as soon as it commits anywhere.

use super::super::admin::{POLL_US, POLLS_MAX, Times};
use super::super::drill::{Drill, Input, Outcome, require};
use super::super::members::{Member, Protocol};
use crate::invariants::commits::{NONE, START};

/// Gives up unless the coordinator soon knows the topic.
async fn await_assignment(drill: &Drill, member: &mut Member, topic: &Input) -> Outcome {
    for _ in 0..POLLS_MAX {
        drill.heartbeat(member).await?;
        if member.owned.is_superset(&topic.partitions()) {
            return Ok(());
        }
        drill.sleep(POLL_US).await;
    }
    drill.give_up().await;
    Ok(())
}

pub async fn in_new_topic(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let name = format!("{}-late", drill.group);
    let mut member = drill.new_member(Protocol::Consumer);
    member.topics = vec![Input { name: name.as_str().into(), ..drill.inputs[0].clone() }];
    drill.join(&mut member).await?;
    member.topics = vec![drill.create_topic(name.into()).await];
    let topic = member.topics[0].clone();
    await_assignment(drill, &mut member, &topic).await?;
    let offset = drill.offset_in(&member, &topic).await?;
    let expected = if drill.setup.has_safe_defaults { START } else { NONE };
    require(offset == expected, || format!("a topic that came after the subscription starts at {offset}"))
}

pub async fn in_empty_partition(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let topic = drill.create_topic(format!("{}-empty", drill.group).into()).await;
    let mut member = drill.new_member(Protocol::Consumer);
    member.topics.push(topic.clone());
    drill.join(&mut member).await?;
    await_assignment(drill, &mut member, &topic).await?;
    drill.offset_in(&member, &topic).await?;
    drill.commit(&member, &drill.all_partitions()).await.accepted("of a member")?;
    // The coordinator asks the leader, which may have yet to learn of its partition.
    let mut offset = NONE;
    for _ in 0..4 * POLLS_MAX {
        drill.sleep(POLL_US).await;
        offset = drill.offset_in(&member, &topic).await?;
        if offset != NONE {
            break;
        }
    }
    let expected = if drill.setup.has_safe_defaults { START } else { NONE };
    require(offset == expected, || {
        format!("a group that commits has the offset {offset} in an empty partition")
    })
}
