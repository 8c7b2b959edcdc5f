//! Finds the topics that match the regular expressions of a group's members. This happens in a heartbeat, with the
//! permissions of its sender, as in Kafka.

use protocol::Str;

use super::pattern;
use super::state::*;
use crate::group::journal::Edit;
use crate::group::turn::GroupTurn;
use crate::runtime::Caller;

/// The minimum time before a regular expression is matched against the topics again, so that a burst of new topics
/// causes only one rebalance.
const SEARCH_INTERVAL_MS: u64 = 10_000;
/// The most searches in one heartbeat, because they block the shard. Later heartbeats do the rest.
const SEARCHES_MAX: usize = 4;

impl ConsumerGroup {
    /// The topics that a member names, and those that match its regular expression. Both lists are sorted.
    pub(super) fn topics_of<'a>(&'a self, member: &'a Member) -> [&'a [Str]; 2] {
        let matches = regex_of(member).and_then(|regex| self.matches.get(regex));
        [&member.subscribed_topic_names, matches.map_or(&[], |matches| &matches.topics)]
    }

    pub(super) fn remove_unused_matches(&mut self, edit: &mut Edit) {
        let unused: Vec<Str> =
            self.matches.keys().filter(|regex| !self.regexes.contains_key(*regex)).cloned().collect();
        unused.into_iter().for_each(|regex| self.change(Update::Matches(regex, None), edit));
    }

    /// Finds the matching topics for each regular expression that is new or whose matches may be out of date.
    pub(super) fn resolve_regexes(&mut self, caller: &Caller, edit: &mut Edit, turn: &GroupTurn) {
        let is_due = |regex: &&Str| self.matches.get(*regex).is_none_or(|matches| is_outdated(matches, turn));
        let due: Vec<Str> = self.regexes.keys().filter(is_due).take(SEARCHES_MAX).cloned().collect();
        let mut has_changed = false;
        for regex in due {
            let old = self.matches.get(&regex).map_or(&[][..], |matches| &matches.topics);
            let topics = match pattern::compile(&regex) {
                Ok(pattern) => turn.topics.find(caller, &|name| pattern.is_match(name.as_bytes())),
                // The expression does not compile here, but Kafka accepted it and wrote it to the log. Keep its
                // previous matches.
                Err(_) => old.to_vec(),
            };
            has_changed |= topics != old;
            let matches = Matches { topics, version: turn.topics.version(), timestamp: turn.now.wall_ms };
            self.change(Update::Matches(regex, Some(matches)), edit);
        }
        self.update_epoch(has_changed, edit, turn);
    }
}

/// Whether a regular expression must be resolved again, because a topic was created since the last time or because the
/// matches have expired. They expire because permissions may have changed.
fn is_outdated(matches: &Matches, turn: &GroupTurn) -> bool {
    let age_ms = turn.now.wall_ms.abs_diff(matches.timestamp);
    let may_search = age_ms > SEARCH_INTERVAL_MS;
    let has_new_topic = matches.version < turn.topics.last_creation_version();
    age_ms > turn.config.regex_refresh_interval_ms || (may_search && has_new_topic)
}
