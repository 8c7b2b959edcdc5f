//! The alerts that have begun, and who has been told. Each receiver hears of an alert once, and once of its end.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::rules::{Finding, Findings, Rule};

/// Keeps the ledger's record below the size of a message. Further subjects of a rule wait for a free place.
const ENTRIES_OF_RULE_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub rule: String,
    pub subject: String,
    /// The last one.
    pub finding: Finding,
    pub since_ms: i64,
    pub state: State,
    /// The receivers that know that the alert has begun.
    pub told: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// The condition has not held for the rule's time yet.
    Waiting,
    Firing,
    /// The entry stays until all who were told know of the end.
    Over,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    pub entries: Vec<Entry>,
    /// Why the last message has not reached a receiver, by its name.
    pub failures: BTreeMap<String, String>,
}

impl Ledger {
    /// Takes the result of a rule's check. With `is_partial`, the subjects that were not found keep their state.
    pub fn update(&mut self, rule: &Rule, mut found: Findings, is_partial: bool, now_ms: i64) {
        let mut count = 0;
        for entry in self.entries.iter_mut().filter(|entry| entry.rule == rule.name) {
            count += 1;
            match found.remove(&entry.subject) {
                // An entry that is `Over` fires again at once, because some receivers have not heard of its end.
                Some(Some(finding)) => {
                    if finding.is_news_after(&entry.finding) {
                        entry.told.clear();
                    }
                    // The maintenance of a restarted broker ends before it has caught up.
                    if entry.state == State::Waiting && entry.finding.is_planned() && !finding.is_planned() {
                        entry.since_ms = now_ms;
                    }
                    let is_due =
                        entry.state != State::Waiting || now_ms - entry.since_ms >= rule.delay_ms(&finding);
                    (entry.finding, entry.state) =
                        (finding, if is_due { State::Firing } else { State::Waiting });
                }
                Some(None) => {}
                None if is_partial => {}
                None => entry.state = State::Over,
            }
        }
        let new = found.into_iter().filter_map(|(subject, finding)| {
            let finding = finding?;
            let state = if rule.delay_ms(&finding) == 0 { State::Firing } else { State::Waiting };
            Some(Entry {
                rule: rule.name.clone(),
                subject,
                finding,
                since_ms: now_ms,
                state,
                told: BTreeSet::new(),
            })
        });
        self.entries.extend(new.take(ENTRIES_OF_RULE_MAX.saturating_sub(count)));
        self.drop_finished();
    }

    /// Takes over the entries of another node, or of the last run.
    pub fn adopt(&mut self, earlier: &Ledger) {
        for old in &earlier.entries {
            match self.entries.iter_mut().find(|own| own.rule == old.rule && own.subject == old.subject) {
                Some(own) => own.told.extend(old.told.iter().cloned()),
                None => self.entries.push(old.clone()),
            }
        }
    }

    /// Forgets the rules and the receivers that the file no longer has.
    pub fn keep_known(&mut self, rules: &[Rule]) {
        self.entries.retain_mut(|entry| {
            let rule = rules.iter().find(|rule| rule.name == entry.rule);
            rule.map(|rule| entry.told.retain(|receiver| rule.to.contains(receiver))).is_some()
        });
        self.drop_finished();
    }

    /// What this receiver has not heard yet.
    pub fn news(&self, receiver: &str, rules: &[Rule]) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| is_news(entry, receiver, rules)).collect()
    }

    /// Notes that the receiver has got its `news`.
    pub fn mark_told(&mut self, receiver: &str, rules: &[Rule]) {
        for entry in self.entries.iter_mut().filter(|entry| is_news(entry, receiver, rules)) {
            if !entry.told.remove(receiver) {
                entry.told.insert(receiver.to_owned());
            }
        }
        self.drop_finished();
    }

    fn drop_finished(&mut self) {
        self.entries.retain(|entry| entry.state != State::Over || !entry.told.is_empty());
    }
}

fn is_news(entry: &Entry, receiver: &str, rules: &[Rule]) -> bool {
    let is_meant =
        || rules.iter().any(|rule| rule.name == entry.rule && rule.to.iter().any(|to| to == receiver));
    match entry.state {
        State::Waiting => false,
        State::Firing => !entry.told.contains(receiver) && is_meant(),
        State::Over => entry.told.contains(receiver),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::rules::Kind;
    use super::*;

    /// Each step is what the check finds (`x` wrong, `.` fine, `?` unknown) and whether the receiver is reachable.
    /// Returns what the receiver hears at each step.
    fn heard(for_ms: i64, steps: impl IntoIterator<Item = (char, bool)>) -> String {
        let to = vec!["ops".to_owned()];
        let rules =
            [Rule { name: "r".to_owned(), kind: Kind::Silent, patterns: Vec::new(), limit: 0, for_ms, to }];
        let mut ledger = Ledger::default();
        let steps = steps.into_iter().zip(0..).map(|((seen, is_reachable), now_ms)| {
            let found = (seen != '.').then(|| ("t".to_owned(), (seen == 'x').then_some(Finding::Silent)));
            ledger.update(&rules[0], found.into_iter().collect(), false, now_ms);
            // Another node could go on from here.
            ledger = serde_json::from_str(&serde_json::to_string(&ledger).unwrap()).unwrap();
            let Some(state) = ledger.news("ops", &rules).first().map(|it| it.state).filter(|_| is_reachable)
            else {
                return '-';
            };
            ledger.mark_told("ops", &rules);
            if state == State::Firing { 'F' } else { 'O' }
        });
        steps.collect()
    }

    #[test]
    fn an_alert_is_told_when_it_has_lasted_and_when_it_is_over() {
        for (for_ms, seen, expected) in
            [(0, "xxx..x", "F--O-F"), (2, "xx.xxx?x.", "-----F--O"), (0, "?.", "--")]
        {
            assert_eq!(heard(for_ms, seen.chars().map(|seen| (seen, true))), expected, "{seen}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn beginnings_and_ends_alternate_whenever_the_receiver_is_down(
            for_ms in 0..3_i64,
            steps in prop::collection::vec((prop::sample::select(vec!['x', '.', '?']), any::<bool>()), 0..30),
        ) {
            let all = heard(for_ms, steps.into_iter().chain([('x', true); 4]).chain([('.', true)])).replace('-', "");
            prop_assert!(!all.is_empty() && all == "FO".repeat(all.len() / 2), "{}", all);
        }
    }

    #[test]
    fn a_planned_stop_fires_only_if_it_lasts_and_leaves_time_to_catch_up() {
        // Each step is a minute, and whether maintenance explains the finding then.
        for (for_minutes, steps, expected) in [
            (0, &[(0, true), (29, true), (30, true)][..], "--F"),
            (5, &[(0, true), (20, false), (24, false), (25, false)], "---F"),
            (5, &[(0, false), (5, false), (6, true)], "-FF"),
        ] {
            let rule = Rule {
                name: "r".to_owned(),
                kind: Kind::UnderReplicated,
                patterns: Vec::new(),
                limit: 0,
                for_ms: for_minutes * 60_000,
                to: Vec::new(),
            };
            let mut ledger = Ledger::default();
            let mut states = String::new();
            for (minute, is_planned) in steps {
                let finding = if *is_planned {
                    Finding::UnderReplicatedInMaintenance(1)
                } else {
                    Finding::UnderReplicated(1)
                };
                ledger.update(
                    &rule,
                    Findings::from([("p".to_owned(), Some(finding))]),
                    false,
                    minute * 60_000,
                );
                states.push(if ledger.entries[0].state == State::Firing { 'F' } else { '-' });
            }
            assert_eq!(states, expected);
        }
    }

    #[test]
    fn receivers_hear_again_only_of_a_connector_whose_trouble_is_new() {
        let to = vec!["ops".to_owned()];
        let rules = [Rule {
            name: "r".into(),
            kind: crate::alerts::rules::Kind::Connector,
            patterns: Vec::new(),
            limit: 0,
            for_ms: 0,
            to,
        }];
        let mut ledger = Ledger::default();
        for (finding, is_news) in [
            (Finding::ConnectorWithoutTasks, true),
            (Finding::FailedConnector { failed_tasks: 1, tasks: 1 }, true),
            (Finding::RetryingConnector { since: "1".to_owned() }, false),
            (Finding::FailedConnector { failed_tasks: 1, tasks: 1 }, false),
            (Finding::PermanentlyFailedConnector, true),
            (Finding::PermanentlyFailedConnector, false),
        ] {
            ledger.update(&rules[0], Findings::from([("c".to_owned(), Some(finding.clone()))]), false, 0);
            assert_eq!(ledger.news("ops", &rules).len(), usize::from(is_news), "{finding:?}");
            ledger.mark_told("ops", &rules);
        }
    }
}
