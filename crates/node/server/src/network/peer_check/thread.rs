//! The thread that makes the attempts. It starts when the node first has a peer, and ends with the node.

use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use actor::event::{PeerListener, Permissions};
use actor::findings::Finding;

use super::attempt::{self, Step};
use super::finding;
use super::schedule::Schedule;
use crate::network::transport::Transport;

type Report = Arc<dyn Fn(Option<Finding>) + Send + Sync>;

enum Change {
    Listeners(Vec<PeerListener>),
    Credentials,
}

/// The main thread's handle of the check.
pub struct PeerCheck {
    transport: Arc<Transport>,
    report: Report,
    changes: Option<mpsc::Sender<Change>>,
    permissions: Option<Arc<Permissions>>,
}

impl PeerCheck {
    /// `report` is called on the check's thread whenever the finding changes.
    pub fn new(
        transport: Arc<Transport>,
        report: impl Fn(Option<Finding>) + Send + Sync + 'static,
    ) -> PeerCheck {
        PeerCheck { transport, report: Arc::new(report), changes: None, permissions: None }
    }

    pub fn set_listeners(&mut self, listeners: Vec<PeerListener>) {
        if self.changes.is_none() && !listeners.is_empty() {
            let (changes, received) = mpsc::channel();
            let transport = Arc::clone(&self.transport);
            let report = Arc::clone(&self.report);
            let thread = std::thread::Builder::new().name("peer-check".to_owned());
            match thread.spawn(move || run(&transport, &received, &report)) {
                Ok(_) => self.changes = Some(changes),
                Err(error) => tracing::error!("new connections to other nodes are not checked: {error}"),
            }
        }
        self.send(Change::Listeners(listeners));
    }

    /// Checks at once if the SCRAM credentials of this node's own user have changed.
    pub fn set_permissions(&mut self, new: &Arc<Permissions>) {
        let Some(old) = self.permissions.replace(Arc::clone(new)) else { return };
        let users = [false, true].map(|to_controller| self.transport.keys.user(to_controller));
        let is_own = |name: &str| users.iter().flatten().any(|user| user == name);
        let [old, new] = [&old, new].map(|known| known.scram.iter().filter(|((name, _), _)| is_own(name)));
        if old.ne(new) {
            self.on_credentials_changed();
        }
    }

    pub fn on_credentials_changed(&self) {
        self.send(Change::Credentials);
    }

    fn send(&self, change: Change) {
        if let Some(changes) = &self.changes {
            let _ = changes.send(change);
        }
    }
}

fn run(transport: &Transport, changes: &mpsc::Receiver<Change>, report: &Report) {
    let started = Instant::now();
    let now_ms = || started.elapsed().as_millis() as u64;
    let mut schedule = Schedule::default();
    let mut reported: Option<Finding> = None;
    loop {
        let wait_ms = schedule.next_due_ms().map_or(u64::MAX, |due_ms| due_ms.saturating_sub(now_ms()));
        match changes.recv_timeout(Duration::from_millis(wait_ms)) {
            Ok(Change::Listeners(listeners)) => schedule.set_listeners(listeners, now_ms()),
            Ok(Change::Credentials) => schedule.on_credentials_changed(now_ms()),
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                let Some(target) = schedule.take_due(now_ms()) else { continue };
                let route = transport.keys.route(target.listener.is_controller);
                let route = route.map_err(|reason| Step::Login.failure(reason));
                // The request for the permission counts as an error at the other broker, so the routine leaves it out.
                let result =
                    route.and_then(|route| attempt::run(&target.listener, route, !target.is_routine()));
                let is_connected = target.reached.is_some_and(|at| transport.limits.has_connection_to(at));
                target.record(result, is_connected, now_ms());
            }
        }
        let found = finding::of(transport, &schedule.certain_failures());
        if found == reported {
            continue;
        }
        match &found {
            // One line is enough for a cause that reaches one peer after the other.
            Some(new) if reported.as_ref().is_some_and(|old| old.cause == new.cause) => {}
            Some(Finding { summary, cause, evidence, .. }) => {
                tracing::warn!("{summary}: {cause} ({})", evidence.replace(char::is_control, "?"));
            }
            None => tracing::warn!("new connections to other nodes no longer fail"),
        }
        report(found.clone());
        reported = found;
    }
}
