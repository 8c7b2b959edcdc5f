//! The assignors of consumer groups. Each is a pure function that computes new target assignments from the
//! subscriptions and the previous target assignments. The `tests` module compares their results with Kafka's.

mod heterogeneous;
mod homogeneous;
mod range;
#[cfg(test)]
mod tests;

use protocol::Str;
use types::Uuid;

use super::state::Partitions;
use crate::group::java_order::{bucket, string_hash, table_size};

/// An entry of `group.consumer.assignors`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Gives all members about the same number of partitions, and moves as few as possible.
    Uniform,
    /// Divides each topic into ranges, so that the same partition number of different topics goes to the same member.
    Range,
}

#[derive(Clone, Copy)]
pub(super) struct Topic {
    pub id: Uuid,
    pub partitions: i32,
}

pub(super) struct Subscriber<'a> {
    pub id: &'a Str,
    pub instance_id: Option<&'a Str>,
    /// The member's subscribed topics, as indexes into `Input::topics`.
    pub topics: Vec<usize>,
    /// The member's previous target assignment. It may include partitions that no longer exist.
    pub previous: &'a Partitions,
}

pub(super) struct Input<'a> {
    pub members: Vec<Subscriber<'a>>,
    pub topics: Vec<Topic>,
    /// Whether all members have the same subscription.
    pub is_homogeneous: bool,
}

impl Input<'_> {
    /// For each topic, the positions of its subscribers in `members`, in ascending order.
    fn subscribers(&self) -> Vec<Vec<usize>> {
        let mut subscribers = vec![Vec::new(); self.topics.len()];
        for (position, member) in self.members.iter().enumerate() {
            member.topics.iter().for_each(|topic| subscribers[*topic].push(position));
        }
        subscribers
    }
}

impl Assignor {
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    pub fn from_name(name: &str) -> Option<Assignor> {
        [Assignor::Uniform, Assignor::Range].into_iter().find(|assignor| assignor.name() == name)
    }

    /// Runs the assignor. Returns each member's id and new target assignment.
    pub(super) fn assign(self, mut input: Input<'_>) -> Vec<(&Str, Partitions)> {
        let size = table_size(input.members.len());
        input.members.sort_by_cached_key(|member| bucket(string_hash(member.id), size));
        let targets = match self {
            Assignor::Range => range::assign(&mut input),
            Assignor::Uniform if input.is_homogeneous => homogeneous::assign(&input),
            Assignor::Uniform => heterogeneous::assign(&input),
        };
        input.members.iter().map(|member| member.id).zip(targets).collect()
    }
}
