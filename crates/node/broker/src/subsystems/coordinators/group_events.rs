//! Puts the events of the group coordinator into words.

use std::collections::BTreeSet;

use actor::cluster_event::{EventKind, Quoted, Subject, examples, list_examples};
use coordinator::runtime::{GroupEvent, GroupEventKind, MemberChange, MemberName, MemberTimeout};
use protocol::Str;
use text::plural;

use crate::runtime::Turn;

pub(crate) fn report_group_event(turn: &mut Turn, GroupEvent { group, kind, causes_rebalance }: GroupEvent) {
    let mut subjects = vec![Subject::group(&group)];
    let (kind, what) = match kind {
        GroupEventKind::Member(member, change) => {
            let (kind, what) = describe_change(change);
            (kind, format!("{} {what}", describe_member(&member)))
        }
        GroupEventKind::MetadataChanged => (
            EventKind::GroupRebalanced,
            "the partitions that it assigns, or its configs, have changed".to_owned(),
        ),
        GroupEventKind::AssignmentNotStored => (
            EventKind::GroupRebalanced,
            "its assignment could not be written to __consumer_offsets".to_owned(),
        ),
        GroupEventKind::TooLarge => {
            (EventKind::GroupRebalanced, "it has more members than group.max.size".to_owned())
        }
        GroupEventKind::OffsetsExpired(offsets) => {
            let shown = examples(&offsets);
            subjects.extend(shown.iter().map(|(topic, ..)| Subject::topic(topic)).collect::<BTreeSet<_>>());
            let shown = shown.iter().map(|(topic, index, offset)| format!("{topic}-{index} at {offset}"));
            let count = plural(offsets.len(), "committed offset");
            let list = list_examples(shown, offsets.len());
            (
                EventKind::OffsetsExpired,
                format!("{count} expired by time (offsets.retention.minutes): {list}"),
            )
        }
    };
    let verb = if causes_rebalance { " rebalances" } else { "" };
    turn.report_about(subjects, kind, format!("group {}{verb}: {what}", Quoted(&group)));
}

fn describe_member(member: &MemberName) -> String {
    let instance = member.instance_id.as_ref().map(|id| format!("instance {}, ", Quoted(id)));
    format!("member {} ({}{})", Quoted(&member.id), instance.unwrap_or_default(), describe_client(member))
}

fn describe_client(member: &MemberName) -> String {
    let user = member.principal.as_ref().map(|principal| format!(" of {}", Quoted(principal)));
    let host = member.client_host.trim_start_matches('/').escape_debug();
    format!("client {}{} at {host}", Quoted(&member.client_id), user.unwrap_or_default())
}

fn describe_change(change: MemberChange) -> (EventKind, String) {
    let stated = |reason: Option<Str>| reason.filter(|reason| !reason.is_empty());
    let with = |what: &str, reason: Option<Str>| match stated(reason) {
        Some(reason) => format!("{what}, with the reason {}", Quoted(&reason)),
        None => what.to_owned(),
    };
    match change {
        MemberChange::Joined { reason } => (EventKind::MemberJoined, with("joined", reason)),
        MemberChange::Returned { reason } => {
            (EventKind::MemberJoined, with("took the place of its instance", reason))
        }
        MemberChange::Rejoined { reason } => (EventKind::GroupRebalanced, with("joined again", reason)),
        MemberChange::Resubscribed { reason } => {
            (EventKind::GroupRebalanced, with("changed its subscription or its settings", reason))
        }
        MemberChange::Left { reason, poll_timeout_ms } => match (stated(reason), poll_timeout_ms) {
            (None, Some(ms)) => (
                EventKind::MemberLeft,
                format!(
                    "left without a reason: it was closed, or not polled within max.poll.interval.ms ({ms} ms)"
                ),
            ),
            (reason, _) => (EventKind::MemberLeft, with("left", reason)),
        },
        MemberChange::Paused => (
            EventKind::MemberLeft,
            "left, and its instance keeps its partitions until its session expires".to_owned(),
        ),
        MemberChange::Removed { by, reason } => {
            (EventKind::MemberExpelled, with(&format!("was removed by {}", describe_client(&by)), reason))
        }
        MemberChange::OverCapacity => {
            (EventKind::MemberExpelled, "was expelled: the group has reached group.max.size".to_owned())
        }
        MemberChange::TimedOut(timeout, ms) => (EventKind::MemberExpelled, describe_timeout(timeout, ms)),
    }
}

fn describe_timeout(timeout: MemberTimeout, ms: i32) -> String {
    let failure = match timeout {
        MemberTimeout::Session => {
            return format!("was expelled: it sent no heartbeat within its session timeout of {ms} ms");
        }
        MemberTimeout::FirstJoin => {
            return format!("was expelled: its first rebalance did not end within {ms} ms");
        }
        MemberTimeout::Join => "join again",
        MemberTimeout::Sync => "send SyncGroup",
        MemberTimeout::Revocation => "give up its partitions",
    };
    format!(
        "was expelled: it did not {failure} within the rebalance timeout (max.poll.interval.ms) of {ms} ms"
    )
}
