//! Keeps the snapshot of one login. A request that finds the snapshot old starts a round, so nothing is read while nobody
//! looks. A round publishes the layout first, and then each kind of figures as it arrives. The interval between rounds is ten
//! times the length of a round, which limits the load on a large cluster.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use client::{Cluster, Error, boxed};
use gateway::{Access, ApiError};
use tokio::sync::watch::Sender;
use tokio::time::{Instant, timeout, timeout_at};

use super::lags::Lags;
use super::read::ages::Ages;
use super::snapshot::{Control, Layout, Sizes, Snapshot, Traffic};

const INTERVAL_MIN: Duration = Duration::from_secs(2);
const INTERVAL_MAX: Duration = Duration::from_secs(30);
/// A request waits this long for the figures of a round, unless rounds are known to take longer.
const FIGURES_WAIT: Duration = Duration::from_millis(120);
/// A request waits for a new layout instead of showing one that is older than this.
const AGE_MAX: Duration = Duration::from_secs(60);
/// An export waits this long for its figures, because nobody will load it again.
const EXPORT_WAIT: Duration = Duration::from_secs(20);
/// The snapshot is dropped after this time without a round. The login may live on for other purposes.
const IDLE_MAX: Duration = Duration::from_secs(300);

#[derive(Default)]
pub struct Watch {
    state: Sender<State>,
    forwarding: OnceLock<Cluster>,
    pub ages: Ages,
}

/// Rounds are numbered. `finished <= laid_out <= wanted` always holds.
#[derive(Default)]
struct State {
    snapshot: Option<Snapshot>,
    /// Why the last round has no layout.
    error: Option<Error>,
    wanted: u64,
    laid_out: u64,
    finished: u64,
    /// The last round that was started for a change, or because the snapshot was missing or too old.
    needed: u64,
    ended_at: Option<Instant>,
    /// How long the last two rounds read topics and groups. One alone may have waited for a broker that has died.
    lengths: [Option<Duration>; 2],
    has_task: bool,
}

/// A snapshot, and whether figures that matter are still loading.
pub struct Look {
    pub snapshot: Snapshot,
    pub is_loading: bool,
}

/// The snapshot for a list.
pub async fn look_for(access: &Access, query: &crate::list::ListQuery) -> Result<Look, ApiError> {
    look_within(access, query.fresh, query.is_export().then_some(EXPORT_WAIT)).await
}

/// The snapshot of the caller's login. If `fresh` is true, its layout is read after this call began.
pub async fn look(access: &Access, fresh: bool) -> Result<Look, ApiError> {
    look_within(access, fresh, None).await
}

async fn look_within(access: &Access, fresh: bool, wait: Option<Duration>) -> Result<Look, ApiError> {
    let began = Instant::now();
    let watch = access.shared::<Watch>();
    let (needed, wanted, is_quick) = watch.want(&access.cluster, fresh);
    let mut states = watch.state.subscribe();
    // The sender lives in `watch`, so the waits cannot fail.
    drop(states.wait_for(|state| state.laid_out >= needed).await);
    if let Some(wait) = wait.or(is_quick.then_some(FIGURES_WAIT)) {
        drop(timeout_at(began + wait, states.wait_for(|state| state.finished >= wanted)).await);
    }
    let state = states.borrow();
    match (&state.snapshot, &state.error) {
        (Some(snapshot), None) => {
            Ok(Look { snapshot: snapshot.clone(), is_loading: state.finished < state.needed })
        }
        (_, Some(error)) => Err(error.clone().into()),
        (None, None) => Err(Error::TimedOut("The console has not read the cluster yet.".to_owned()).into()),
    }
}

/// Makes the next look show a change that the caller has just made.
pub fn changed(access: &Access) {
    let watch = access.shared::<Watch>();
    if watch.state.borrow().has_task {
        watch.want(&access.cluster, true);
    }
}

/// Connections for the requests that brokers pass on to the controller.
pub fn forwarding(access: &Access) -> Cluster {
    access.shared::<Watch>().forwarding(&access.cluster).clone()
}

impl Watch {
    fn forwarding(&self, cluster: &Cluster) -> &Cluster {
        self.forwarding.get_or_init(|| cluster.with_own_connections())
    }

    /// Starts a round if one is due. Returns the round whose layout the caller needs, the newest round, and whether
    /// rounds are worth waiting for.
    fn want(self: &Arc<Watch>, cluster: &Cluster, fresh: bool) -> (u64, u64, bool) {
        let mut outcome = (0, 0, false);
        self.state.send_modify(|state| {
            let age = state.ended_at.map_or(Duration::MAX, |end| end.elapsed());
            let took = state.lengths.into_iter().flatten().min().unwrap_or_default();
            let is_idle = state.finished == state.wanted;
            if fresh || (is_idle && (age > AGE_MAX || state.error.is_some())) {
                state.wanted += 1;
                state.needed = state.wanted;
            } else if is_idle && age > (took * 10).clamp(INTERVAL_MIN, INTERVAL_MAX) {
                state.wanted += 1;
            }
            if !std::mem::replace(&mut state.has_task, true) {
                tokio::spawn(boxed(Arc::clone(self).run(cluster.clone())));
            }
            outcome = (state.needed, state.wanted, took < FIGURES_WAIT);
        });
        outcome
    }

    async fn run(self: Arc<Watch>, cluster: Cluster) {
        let mut states = self.state.subscribe();
        loop {
            let (round, began) = (states.borrow().wanted, Instant::now());
            let layout = Layout::read(&cluster).await.map(Arc::new);
            self.state.send_modify(|state| state.lay_out(round, layout.clone()));
            // A change makes the figures of this round old before they are complete.
            let read_at = match layout {
                Ok(layout) => tokio::select! {
                    read_at = self.read_figures(&cluster, &layout) => read_at,
                    _ = states.wait_for(|state| state.wanted > round) => continue,
                },
                Err(_) => Instant::now(),
            };
            self.state.send_modify(|state| {
                (state.finished, state.ended_at) = (round, Some(Instant::now()));
                state.lengths = [Some(read_at - began), state.lengths[0]];
            });
            drop(timeout(IDLE_MAX, states.wait_for(|state| state.wanted > round)).await);
            if self.state.send_if_modified(State::forget_if_idle) {
                return;
            }
        }
    }

    /// Returns when the figures were complete. Waiting for the controller after that is no load on the cluster.
    async fn read_figures(&self, cluster: &Cluster, layout: &Layout) -> Instant {
        let Some(earlier) = self.state.borrow().snapshot.clone() else { return Instant::now() };
        let figures = async {
            let traffic = Arc::new(Traffic::read(cluster, &layout.topics, earlier.traffic.as_deref()).await);
            self.publish(|snapshot| snapshot.traffic = Some(Arc::clone(&traffic)));
            let lags = Lags::read(cluster, layout, &traffic, &self.ages).await;
            self.publish(|snapshot| snapshot.lags = Some(Arc::new(lags)));
            let sizes = match layout.brokers.may_describe {
                true => Some(Arc::new(Sizes::read(cluster, layout, earlier.sizes.as_deref()).await)),
                false => None,
            };
            self.publish(|snapshot| snapshot.sizes = sizes);
            Instant::now()
        };
        let control = async {
            let control = Control::read(cluster, self.forwarding(cluster), layout, &earlier.control).await;
            self.publish(|snapshot| snapshot.control = Arc::new(control));
        };
        tokio::join!(figures, control).0
    }

    fn publish(&self, change: impl FnOnce(&mut Snapshot)) {
        self.state.send_modify(|state| {
            if let Some(snapshot) = &mut state.snapshot {
                change(snapshot);
            }
        });
    }
}

impl State {
    fn lay_out(&mut self, round: u64, layout: Result<Arc<Layout>, Error>) {
        (self.laid_out, self.error) = (round, layout.as_ref().err().cloned());
        self.snapshot = layout.ok().map(|layout| match self.snapshot.take() {
            Some(earlier) => Snapshot { layout, ..earlier },
            None => Snapshot { layout, traffic: None, sizes: None, lags: None, control: Arc::default() },
        });
    }

    fn forget_if_idle(&mut self) -> bool {
        let is_idle = self.finished == self.wanted;
        if is_idle {
            (self.snapshot, self.ended_at, self.has_task) = (None, None, false);
        }
        is_idle
    }
}
