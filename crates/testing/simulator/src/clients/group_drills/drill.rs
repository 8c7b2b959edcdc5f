//! What a script can do: ask the coordinator, sleep, and judge an answer.
//!
//! A script is an `async` function, so that it reads from top to bottom. It leaves one `Action` at a time in the
//! `Mailbox`, and the runner polls it again when that action is done. If a fault makes the group's state uncertain, the
//! runner drops the script. So a script never sees a fault, and every unexpected answer is a violation.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use actor::response_error::first_error;
use platform::Random;
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::{TopicIdPartition, Uuid};

use super::Setup;
use super::admin::{POLL_US, POLLS_MAX};
use super::assistant::{CHECK_INTERVAL_US, Parked};
use crate::clients::application::of_topic;
use crate::invariants::handovers::Partitions;

/// The error is the text of a violation.
pub type Outcome<T = ()> = Result<T, String>;

#[derive(Clone)]
pub enum Action {
    Ask(i16, Box<Request>),
    /// Sends a request whose answer would block the connection, and continues on another connection.
    Post(i16, Box<Request>),
    /// Gives a request to the assistant, which waits for its answer.
    Park(i16, Box<Request>),
    SleepUntil(u64),
    KillCoordinator,
    GiveUp,
}

#[derive(Default)]
pub struct Mailbox {
    pub action: Option<Action>,
    pub response: Option<Response>,
    pub now: u64,
    /// The most by which the comparison of clocks has delayed an expiry since the drill began.
    pub expiry_lag_ms: u64,
    /// The protocols of consumer groups and streams groups may be switched off.
    pub may_be_disabled: bool,
    /// The drill began during the faults.
    pub can_writes_fail: bool,
    /// See `Drill::allow_failover`.
    pub allows_failover: bool,
}

/// A topic that is never deleted. The drill is abandoned if it gets more partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    pub name: Str,
    pub id: Uuid,
    pub partition_count: i32,
}

impl Input {
    pub fn partitions(&self) -> Partitions {
        of_topic(self.id, 0..self.partition_count).collect()
    }
}

pub struct Drill {
    pub group: Str,
    pub inputs: [Input; 2],
    pub setup: Setup,
    pub random: Random,
    /// Whether no log of this run can lack records in its middle.
    pub are_logs_whole: bool,
    /// The offsets that the group must have.
    pub offsets: BTreeMap<TopicIdPartition, i64>,
    /// The heartbeat interval in the group's configs, once it has any.
    pub heartbeat_interval_ms: Option<i32>,
    pub mailbox: Rc<RefCell<Mailbox>>,
    pub parked: Rc<RefCell<Parked>>,
}

pub struct Answer {
    api_key: ApiKey,
    pub code: ErrorCode,
    pub response: Response,
}

impl Answer {
    /// `request` describes the request for the text of a violation.
    pub fn refused(&self, expected: ErrorCode, request: &str) -> Outcome {
        let Answer { api_key, code, .. } = self;
        require(*code == expected, || format!("{api_key:?} {request} got {code} instead of {expected}"))
    }

    pub fn accepted(&self, request: &str) -> Outcome {
        self.refused(ErrorCode::None, request)
    }
}

pub fn require(holds: bool, violation: impl FnOnce() -> String) -> Outcome {
    if holds { Ok(()) } else { Err(violation()) }
}

/// Whether the error says that the node cannot act as the coordinator now.
pub fn is_transient(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress
    )
}

impl Drill {
    pub fn now(&self) -> u64 {
        self.mailbox.borrow().now
    }

    pub fn expiry_lag_ms(&self) -> u64 {
        self.mailbox.borrow().expiry_lag_ms
    }

    pub fn all_partitions(&self) -> Partitions {
        self.inputs.iter().flat_map(Input::partitions).collect()
    }

    pub fn version(&mut self, min: i16, max: i16) -> i16 {
        min + self.random.below((max - min + 1) as u64) as i16
    }

    async fn perform(&self, action: Action) {
        self.mailbox.borrow_mut().action = Some(action);
        poll_fn(|_| if self.mailbox.borrow().action.is_some() { Poll::Pending } else { Poll::Ready(()) })
            .await;
    }

    /// Asks the coordinator. Gives up if an operator has switched the request's protocol off.
    pub async fn ask(&self, version: i16, request: impl Into<Request>) -> Answer {
        let answer = self.ask_even_if_disabled(version, request).await;
        let needs_feature = matches!(
            answer.api_key,
            ApiKey::ConsumerGroupHeartbeat
                | ApiKey::ConsumerGroupDescribe
                | ApiKey::StreamsGroupHeartbeat
                | ApiKey::StreamsGroupDescribe
        );
        if needs_feature
            && answer.code == ErrorCode::UnsupportedVersion
            && self.mailbox.borrow().may_be_disabled
        {
            self.give_up().await;
        }
        answer
    }

    pub async fn ask_even_if_disabled(&self, version: i16, request: impl Into<Request>) -> Answer {
        let request = request.into();
        let api_key = request.api_key();
        self.perform(Action::Ask(version, Box::new(request))).await;
        let response = self.mailbox.borrow_mut().response.take().expect("the runner has left the response");
        Answer { api_key, code: first_error(&response), response }
    }

    pub async fn post(&self, version: i16, request: impl Into<Request>) {
        self.perform(Action::Post(version, Box::new(request.into()))).await;
    }

    /// Sends a request on the assistant's connection. When this returns, it has probably arrived, but not certainly.
    pub async fn park(&self, version: i16, request: impl Into<Request>) {
        self.perform(Action::Park(version, Box::new(request.into()))).await;
        self.sleep(CHECK_INTERVAL_US + POLL_US).await;
    }

    /// Waits for the answer to the parked request. Gives up if none comes, because a request may have been lost.
    pub async fn parked_answer(&self) -> Answer {
        let mut polls = 0;
        loop {
            let response = self.parked.borrow_mut().response.take();
            // The runner ends the drill in this sleep if the response may be from another term.
            self.sleep(POLL_US).await;
            polls += 1;
            match response {
                Some(response) if !is_transient(first_error(&response)) => {
                    return Answer { api_key: response.api_key(), code: first_error(&response), response };
                }
                None if polls < POLLS_MAX => {}
                _ => self.give_up().await,
            }
        }
    }

    pub async fn sleep_until(&self, at: u64) {
        self.perform(Action::SleepUntil(at)).await;
    }

    pub async fn sleep(&self, us: u64) {
        self.sleep_until(self.now() + us).await;
    }

    /// Ends the drill without a verdict. This never returns.
    pub async fn give_up(&self) {
        self.perform(Action::GiveUp).await;
    }

    /// Lets the drill continue with another coordinator, and sometimes kills the present one. All state of the group
    /// must be in the log, and until `forbid_failover` no request may change it, because requests are repeated.
    pub async fn allow_failover(&mut self) {
        self.mailbox.borrow_mut().allows_failover = true;
        if self.random.one_in(4) {
            self.perform(Action::KillCoordinator).await;
        }
    }

    pub fn forbid_failover(&self) {
        self.mailbox.borrow_mut().allows_failover = false;
    }
}
