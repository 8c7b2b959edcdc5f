//! The finding about clients whose requests keep failing with an error that no retry cures. All shards report to the
//! first one, because a client that restarts after each error comes back on another shard.

use std::collections::BTreeMap;

use actor::cluster_event::Quoted;
use actor::findings::{Finding, Impact, RefusedRequest, Subject};
use protocol::ErrorCode;

use super::{Check, duration};

const REQUESTS_REFUSED: &str = "requests_refused";
/// A rolling restart of an application causes a few refusals, and so does a mistyped command.
const COUNT_MIN: u32 = 3;
const DURATION_US_MIN: u64 = 10_000_000;
const FORGET_AFTER_US: u64 = 60_000_000;
const SERIES_MAX: usize = 100;

/// The cause and the remedy. `None` for an error that also a healthy client gets.
pub(crate) fn explain_refusal(error: ErrorCode) -> Option<(&'static str, &'static str)> {
    use ErrorCode::*;
    Some(match error {
        MessageTooLarge => (
            "a batch is larger than the topic's max.message.bytes",
            "send smaller or compressed records, or raise that limit. A Java producer splits a batch of several records, and then only needs a lower batch.size",
        ),
        InvalidRecord | CorruptMessage => (
            "a record is malformed or breaks a rule of the topic, such as one without a key in a compacted topic",
            "correct the producer, or the topic's configs",
        ),
        InvalidTimestamp => (
            "a timestamp is beyond the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms",
            "let the producer send milliseconds, and correct its clock, or the broker's if clock_skew names it",
        ),
        GroupAuthorizationFailed => (
            "the ACLs do not allow the client's user this group. librdkafka asks for it even if it never joins or commits",
            "add the permission with `barnabas acls allow USER --consumer --group GROUP --topic TOPIC`",
        ),
        TopicAuthorizationFailed | TransactionalIdAuthorizationFailed | ClusterAuthorizationFailed => (
            "the ACLs do not allow the client's user the operation, which the broker's log names",
            "add the permission with `barnabas acls allow`, or stop the client",
        ),
        SaslAuthenticationFailed => (
            "a client has a wrong or outdated password, or an unknown user",
            "give it the current credentials. `barnabas cluster events` shows who has changed a user",
        ),
        InconsistentGroupProtocol => (
            "a consumer has no assignor or protocol in common with the group's members",
            "give it the members' partition.assignment.strategy, or stop all members before you change that",
        ),
        UnsupportedAssignor => (
            "a consumer's group.remote.assignor is not among the brokers' group.consumer.assignors",
            "correct the consumer's setting",
        ),
        InvalidSessionTimeout => (
            "a consumer's session.timeout.ms is outside group.min.session.timeout.ms and group.max.session.timeout.ms",
            "correct the consumer's setting",
        ),
        GroupMaxSizeReached => ("the group has its maximum size", "run fewer consumers, or raise the limit"),
        FencedInstanceId => {
            ("several consumers use the same group.instance.id", "give each consumer its own")
        }
        UnreleasedInstanceId => (
            "the group.instance.id belongs to another consumer, or to one that has crashed",
            "give each consumer its own. After a crash, wait for group.consumer.session.timeout.ms",
        ),
        ProducerFenced | InvalidProducerEpoch => (
            "several producers use the same transactional.id and fence each other, or transactions keep timing out",
            "give each running producer its own id. If there is only one, raise its transaction.timeout.ms",
        ),
        InvalidTransactionTimeout => (
            "a producer's transaction.timeout.ms exceeds the brokers' transaction.max.timeout.ms",
            "lower the first, or raise the second",
        ),
        _ => return Option::None,
    })
}

/// The refusals with one error and subject.
struct Series {
    first_us: u64,
    last_us: u64,
    count: u32,
    message: Option<String>,
}

#[derive(Default)]
pub(crate) struct RefusedRequests(BTreeMap<(Subject, i16), Series>);

impl RefusedRequests {
    pub fn add(&mut self, now_us: u64, RefusedRequest { subject, error, message }: RefusedRequest) {
        let new = Series { first_us: now_us, last_us: now_us, count: 0, message: None };
        let series = self.0.entry((subject, error.code())).or_insert(new);
        series.last_us = now_us;
        series.count = series.count.saturating_add(1);
        series.message = message;
        // Clients choose the names. A flood of new ones must not displace a refusal that has repeated.
        if self.0.len() > SERIES_MAX
            && let Some((rarest, _)) = self.0.iter().min_by_key(|(_, series)| (series.count, series.last_us))
        {
            self.0.remove(&rarest.clone());
        }
    }

    pub(super) fn check(&mut self, check: &mut Check) {
        self.0.retain(|_, series| check.now_us.saturating_sub(series.last_us) < FORGET_AFTER_US);
        for ((subject, code), series) in &self.0 {
            if series.count >= COUNT_MIN && series.last_us - series.first_us >= DURATION_US_MIN {
                check.add(REQUESTS_REFUSED, finding(subject, ErrorCode::from(*code), series));
            }
        }
    }
}

/// Findings need only Describe on the cluster, so the client is left to a command that needs more.
fn finding(subject: &Subject, error: ErrorCode, series: &Series) -> Finding {
    let (cause, remedy) = explain_refusal(error).unwrap_or_default();
    let about = match subject {
        Subject::Topic(name) => format!(" for topic {}", Quoted(name)),
        Subject::Group(name) => format!(" for group {}", Quoted(name)),
        Subject::TransactionalId(name) => format!(" for transactional id {}", Quoted(name)),
        _ => String::new(),
    };
    let seconds = (series.last_us - series.first_us) / 1_000_000;
    let message = series.message.as_ref().map(|message| format!(", last with {}", Quoted(message)));
    Finding {
        subject: subject.clone(),
        impact: Impact::Warning,
        summary: format!("requests{about} keep failing with {}", error.name()),
        cause: cause.to_owned(),
        evidence: format!("repeated for {}{}", duration(seconds), message.unwrap_or_default()),
        remedy: format!("{remedy}. To find the client"),
        command: "barnabas clients --sort errors".to_owned(),
    }
}
