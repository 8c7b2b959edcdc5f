//! The schemas that the registry has confirmed, and the questions that it has not answered yet. A refusal is not kept,
//! because the schema may be registered a moment later.

use std::collections::BTreeMap;

use actor::event::Effect;
use actor::schemas::{SchemaAnswer, SchemaQuestion};

use crate::runtime::Turn;

/// A confirmation that is used after this time is renewed, and no batch waits for that.
const RENEW_US: u64 = 10_000_000;
/// The backoff after a renewal, in case that it fails.
const RENEW_BACKOFF_US: u64 = 1_000_000;
/// No batch relies on an older confirmation. So a deleted schema ends, also if the registry is down.
const EXPIRE_US: u64 = 60_000_000;
const CONFIRMED_MAX: usize = 10_000;
const UNANSWERED_MAX: usize = 32;

struct Confirmed {
    renews_us: u64,
    expires_us: u64,
}

/// When a question was asked.
#[derive(Clone, Copy)]
struct Asked {
    /// The number of questions before this one.
    number: u64,
    at_us: u64,
}

#[derive(Default)]
pub(super) struct Cache {
    confirmed: BTreeMap<SchemaQuestion, Confirmed>,
    unanswered: BTreeMap<SchemaQuestion, Asked>,
    /// The number of questions so far.
    pub asked: u64,
}

impl Cache {
    /// Whether the registry has confirmed the schema recently. Renews a confirmation that is getting old.
    pub fn confirms(&mut self, turn: &mut Turn, question: &SchemaQuestion) -> bool {
        let now_us = turn.now.monotonic_us;
        let Some(entry) = self.confirmed.get_mut(question).filter(|entry| entry.expires_us > now_us) else {
            return false;
        };
        if entry.renews_us <= now_us {
            entry.renews_us = now_us + RENEW_BACKOFF_US;
            self.ask(turn, question);
        }
        true
    }

    /// Asks the registry, unless this question or too many others are unanswered.
    pub fn ask(&mut self, turn: &mut Turn, question: &SchemaQuestion) {
        if self.unanswered.len() < UNANSWERED_MAX && !self.unanswered.contains_key(question) {
            self.unanswered
                .insert(question.clone(), Asked { number: self.asked, at_us: turn.now.monotonic_us });
            self.asked += 1;
            turn.effects.push(Effect::CheckSchema(Box::new(question.clone())));
        }
    }

    /// Returns the number of the question.
    pub fn on_answer(&mut self, question: &SchemaQuestion, answer: &SchemaAnswer) -> Option<u64> {
        let Asked { number, at_us } = self.unanswered.remove(question)?;
        match answer {
            SchemaAnswer::Registered => {
                let entry = Confirmed { renews_us: at_us + RENEW_US, expires_us: at_us + EXPIRE_US };
                self.confirmed.insert(question.clone(), entry);
                if self.confirmed.len() > CONFIRMED_MAX {
                    let oldest = self.confirmed.iter().min_by_key(|(_, entry)| entry.expires_us)?.0.clone();
                    self.confirmed.remove(&oldest);
                }
            }
            SchemaAnswer::Refused(_) => drop(self.confirmed.remove(question)),
            SchemaAnswer::Unavailable(_) => {}
        }
        Some(number)
    }
}
