//! Runs `async` functions as clients of both clusters, so that the models can read like the service. A task waits for
//! one response or timer at a time. It is polled between two events, so it may look at both worlds.

use std::cell::{OnceCell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::ops::Deref;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use platform::Random;
use protocol::{Request, Response};

use super::sites::Sites;
use super::{MILLISECOND, Side};
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{Client, MachineIndex, SECOND};

/// The connection is closed after this time. The request may still be carried out later.
const REQUEST_TIMEOUT: u64 = 5 * SECOND / 2;

type Woken = Rc<RefCell<VecDeque<usize>>>;

#[derive(Default)]
struct Mailbox {
    /// The correlation id of the request that is on its way.
    awaited: Option<i32>,
    is_done: bool,
    response: Option<Response>,
}

/// A task's client in one world.
struct Port {
    mailbox: Rc<RefCell<Mailbox>>,
    woken: Woken,
}

impl Program for Port {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        self.mailbox.borrow_mut().is_done = true;
        self.woken.borrow_mut().push_back(api.client);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        if self.mailbox.borrow().awaited == Some(reply.correlation) {
            let error = actor::response_error::first_error(&reply.response);
            api.count_error(reply.response.api_key(), error.code());
            *self.mailbox.borrow_mut() = Mailbox { response: Some(reply.response), ..Mailbox::default() };
            self.wake(api);
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.mailbox.borrow().awaited.is_some() {
            self.wake(api);
        }
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "a task of the mirror's run"
    }
}

pub struct Task {
    sites: Rc<Sites>,
    /// The same in both worlds.
    client: usize,
    mailboxes: [Rc<RefCell<Mailbox>>; 2],
    random: RefCell<Random>,
    /// Replaces the usual client id in the destination.
    pub client_id: OnceCell<String>,
}

impl Deref for Task {
    type Target = Sites;

    fn deref(&self) -> &Sites {
        &self.sites
    }
}

impl Task {
    pub fn below(&self, limit: u64) -> u64 {
        self.random.borrow_mut().below(limit)
    }

    pub fn one_in(&self, count: u64) -> bool {
        self.random.borrow_mut().one_in(count)
    }

    pub fn any_machine(&self, side: Side) -> MachineIndex {
        self.below(self.world(side).machines.len() as u64) as usize
    }

    pub fn log_line(&self, text: impl FnOnce() -> String) {
        self.world_mut(Side::Destination).log_line(|| format!("task {}: {}", self.client, text()));
    }

    pub fn act(&self, side: Side, act: impl FnOnce(&mut ClientContext<'_>)) {
        self.world_mut(side).run_program(self.client, |_, api| act(api));
    }

    /// `None` if no response arrives.
    pub async fn call(
        &self,
        side: Side,
        machine: MachineIndex,
        version: i16,
        request: impl Into<Request>,
    ) -> Option<Response> {
        self.wait(side, |api| {
            if api.machine != Some(machine) || !api.is_connected {
                api.close();
                api.connect_to(Some(machine));
            }
            api.wake_in(REQUEST_TIMEOUT);
            Some(match (side, self.client_id.get()) {
                (Side::Destination, Some(id)) => api.send_as(id.into(), version, request),
                _ => api.send(version, request),
            })
        })
        .await
    }

    pub async fn sleep(&self, us: u64) {
        self.wait(Side::Source, |api| {
            api.wake_in(us);
            None
        })
        .await;
    }

    /// Sleeps for this time or up to twice as long.
    pub async fn sleep_about_ms(&self, ms: u64) {
        self.sleep(ms * MILLISECOND + self.below(ms * MILLISECOND)).await;
    }

    pub async fn sleep_until(&self, at: u64) {
        self.sleep(at.saturating_sub(self.now())).await;
    }

    pub async fn wait_for(&self, condition: impl Fn() -> bool) {
        while !condition() {
            self.sleep_about_ms(30).await;
        }
    }

    /// Repeats an attempt until it succeeds.
    pub async fn retry<T>(&self, attempt: impl AsyncFn() -> Option<T>) -> T {
        loop {
            if let Some(value) = attempt().await {
                return value;
            }
            self.sleep_about_ms(50).await;
        }
    }

    /// `begin` returns the correlation id if it has sent a request.
    async fn wait(
        &self,
        side: Side,
        begin: impl FnOnce(&mut ClientContext<'_>) -> Option<i32>,
    ) -> Option<Response> {
        let mailbox = &self.mailboxes[side as usize];
        // A new request must not wait behind one that was given up.
        if mailbox.take().awaited.is_some() {
            self.act(side, |api| api.close());
        }
        self.act(side, |api| mailbox.borrow_mut().awaited = begin(api));
        poll_fn(|_| if mailbox.borrow().is_done { Poll::Ready(()) } else { Poll::Pending }).await;
        mailbox.borrow_mut().response.take()
    }
}

/// Runs `work`, but drops it instead of waking it once `is_over` holds. That is how a process dies.
pub async fn until(is_over: impl Fn() -> bool, work: impl Future<Output = ()>) {
    let mut work = pin!(work);
    poll_fn(|context| if is_over() { Poll::Ready(()) } else { work.as_mut().poll(context) }).await;
}

pub struct Tasks {
    sites: Rc<Sites>,
    random: Random,
    /// `None` for a task that has ended.
    futures: Vec<Option<Pin<Box<dyn Future<Output = ()>>>>>,
    woken: Woken,
}

impl Tasks {
    pub fn new(sites: Rc<Sites>, random: Random) -> Tasks {
        Tasks { sites, random, futures: Vec::new(), woken: Woken::default() }
    }

    pub fn spawn(&mut self, work: impl AsyncFnOnce(&Task) + 'static) {
        let client = self.futures.len();
        let random = RefCell::new(self.random.fork());
        let task = Task {
            sites: Rc::clone(&self.sites),
            client,
            mailboxes: Default::default(),
            random,
            client_id: OnceCell::new(),
        };
        for side in Side::BOTH {
            let mailbox = Rc::clone(&task.mailboxes[side as usize]);
            let program = Box::new(Port { mailbox, woken: Rc::clone(&self.woken) });
            let client = Client { program, link: None, random: self.random.fork(), token: 0 };
            self.sites.world_mut(side).clients.push(client);
        }
        self.futures.push(Some(Box::pin(async move { work(&task).await })));
        self.woken.borrow_mut().push_back(client);
    }

    pub fn poll_woken(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        let next = || self.woken.borrow_mut().pop_front();
        while let Some(client) = next() {
            self.futures[client].take_if(|future| future.as_mut().poll(&mut context).is_ready());
        }
    }
}
