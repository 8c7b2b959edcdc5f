//! The steps of a script: a request, the node that gets it, and the judgement of its answer.

use actor::response_error::first_error;
use protocol::{ErrorCode, Request, Response};

use crate::model::Model;
use crate::world::MachineIndex;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// A new connection to a broker, so that an earlier mute does not hold the request back.
    Broker(MachineIndex),
    /// A new connection to the active controller.
    Controller,
    SameConnection,
}

pub enum Verdict {
    Passed,
    /// The step is repeated. It fails if that takes too long.
    NotYet,
    /// The answer is right, but the script cannot go on.
    Abandoned,
    Failed(String),
}

/// What a step remembers for later ones.
#[derive(Default)]
pub struct Notes {
    pub session_id: i32,
    pub throttled_since: u64,
    /// The end offset and the epoch of a snapshot of the metadata log.
    pub snapshot: Option<(i64, i32)>,
}

pub struct Answer<'a> {
    pub response: &'a Response,
    pub sent_at: u64,
    pub now: u64,
    pub model: &'a Model,
    pub notes: &'a mut Notes,
}

impl Answer<'_> {
    pub fn error(&self) -> ErrorCode {
        first_error(self.response)
    }

    pub fn expect(&self, errors: &[ErrorCode]) -> Verdict {
        match self.error() {
            error if errors.contains(&error) => Verdict::Passed,
            error => Verdict::Failed(format!("the answer is {error} instead of one of {errors:?}")),
        }
    }
}

type Build = Box<dyn Fn(&Model, &Notes) -> Vec<Request>>;
type Judge = Box<dyn Fn(&mut Answer<'_>) -> Verdict>;

pub struct Step {
    pub what: &'static str,
    pub target: Target,
    /// The requests are sent at once, in their newest version. Only the answer to the last one is judged.
    pub build: Build,
    pub judge: Judge,
}

impl Step {
    /// A step whose request must succeed.
    pub fn new(what: &'static str, target: Target, request: impl Into<Request>) -> Step {
        let request = request.into();
        Step::built(what, target, move |_, _| vec![request.clone()])
    }

    /// Like `new`, for requests that depend on earlier steps.
    pub fn built(
        what: &'static str,
        target: Target,
        build: impl Fn(&Model, &Notes) -> Vec<Request> + 'static,
    ) -> Step {
        Step {
            what,
            target,
            build: Box::new(build),
            judge: Box::new(|answer| answer.expect(&[ErrorCode::None])),
        }
    }

    pub fn judged(self, judge: impl Fn(&mut Answer<'_>) -> Verdict + 'static) -> Step {
        Step { judge: Box::new(judge), ..self }
    }

    pub fn refused(self, errors: &'static [ErrorCode]) -> Step {
        self.judged(|answer| answer.expect(errors))
    }

    /// Abandons the script at one error, which the state of the cluster may cause.
    pub fn unless(self, error: ErrorCode) -> Step {
        let judge = self.judge;
        let judge = move |answer: &mut Answer<'_>| {
            if answer.error() == error { Verdict::Abandoned } else { judge(answer) }
        };
        Step { judge: Box::new(judge), ..self }
    }

    /// Repeats the step until its broker has opened the log of a new topic.
    pub fn when_led(self) -> Step {
        let judge = self.judge;
        let judge = move |answer: &mut Answer<'_>| match answer.error() {
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::NotLeaderOrFollower => Verdict::NotYet,
            _ => judge(answer),
        };
        Step { judge: Box::new(judge), ..self }
    }
}
