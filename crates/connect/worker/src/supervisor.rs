//! The thread of a connector or a task. It runs the instance, restarts it after a failure, and ends on a stop.
//!
//! run -> FAILED -> (delay) -> RESTARTING -> run. From any point: stop -> ended or abandoned -> UNASSIGNED.
//! No restart follows a permanent error.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::{Duration, Instant};

use crate::instance::{Instance, Subject};
use crate::metrics::now_ms;
use crate::panics::Panic;
use crate::{Error, Event, State, threads};

/// The delays before automatic restarts.
#[derive(Clone, Copy, Debug)]
pub struct RestartDelays {
    pub first: Duration,
    pub max: Duration,
}

impl RestartDelays {
    /// The delay doubles with each failure. It starts again after a run that has lasted for the longest delay.
    fn next(&self, last: Option<Duration>, run_time: Duration) -> Duration {
        match last {
            Some(last) if run_time < self.max => backoff::exponential(last, self.max, 1),
            _ => self.first.min(self.max),
        }
    }
}

/// Starts the thread. `run` returns `Ok` only after a stop. It is first called when `predecessor` is released.
pub fn start(
    instance: &Arc<Instance>,
    predecessor: Option<Arc<Instance>>,
    delays: Option<RestartDelays>,
    run: impl AsyncFnMut(&Arc<Instance>) -> connect_api::Result<()> + Send + 'static,
) {
    let own = Arc::clone(instance);
    let started = threads::spawn(instance.subject.connector(), move || {
        supervise(&own, predecessor, delays, run);
        own.has_ended.send_replace(true);
    });
    if let Err(error) = started {
        refuse(instance, error);
    }
}

/// Fails an instance that gets no thread.
pub fn refuse(instance: &Instance, error: Error) {
    fail(instance, &error.into());
    instance.has_ended.send_replace(true);
}

/// Fails an instance again with the trace of an earlier permanent failure. It gets no thread.
pub fn keep_failed(instance: &Instance, trace: String) {
    tracing::error!("{} stays failed until the operator restarts it: {trace}", instance.subject);
    let _ = instance.permanent_failure.set(trace);
    instance.report_status(State::Failed, None);
    instance.has_ended.send_replace(true);
}

fn supervise(
    instance: &Arc<Instance>,
    mut predecessor: Option<Arc<Instance>>,
    delays: Option<RestartDelays>,
    mut run: impl AsyncFnMut(&Arc<Instance>) -> connect_api::Result<()>,
) {
    let mut delay = None;
    loop {
        let started = Instant::now();
        instance.health.on_start();
        let outcome = unless_abandoned(instance, async {
            if let Some(predecessor) = predecessor.take() {
                predecessor.released().await;
                instance.inherit_late_warnings(&predecessor);
            }
            run(instance).await
        });
        let error = match outcome {
            Ok(Ok(None | Some(Ok(())))) => return,
            Ok(Ok(Some(Err(error)))) => error,
            Ok(Err(Panic { location, message })) => {
                // A panic commits nothing, so each restart would repeat the records since the last commit.
                instance.forbids_restart.store(true, Ordering::Relaxed);
                connect_api::Error::failed(format_args!("A bug has caused a panic at {location}: {message}"))
            }
            Err(error) => error.into(),
        };
        if error.is_permanent() {
            instance.forbids_restart.store(true, Ordering::Relaxed);
        } else if instance.is_stopping() {
            return instance.warn(format_args!("The stop has failed: {error}"));
        }
        let delays = delays.filter(|_| !instance.forbids_restart.load(Ordering::Relaxed));
        match delays {
            Some(_) => instance.health.on_restart(&error),
            None => instance.health.on_end(),
        }
        delay = delays.map(|delays| delays.next(delay, started.elapsed()));
        let due = delay.map(|delay| now_ms().saturating_add(delay.as_millis() as i64));
        instance.meter.update(|totals| totals.next_restart_ms = due);
        fail(instance, &error);
        if !delay.is_some_and(|delay| wait_to_restart(instance, delay)) {
            return;
        }
        instance
            .meter
            .update(|totals| (totals.restarts, totals.next_restart_ms) = (totals.restarts + 1, None));
        instance.report(State::Restarting);
    }
}

fn fail(instance: &Instance, error: &connect_api::Error) {
    let trace = format!("{}: {}", error.java_class(), instance.scrub(error));
    if error.is_permanent() {
        tracing::error!(
            "{} has failed, and stays so until the operator restarts it: {trace}",
            instance.subject
        );
        let _ = instance.permanent_failure.set(trace.clone());
    } else {
        tracing::error!("{} has failed: {trace}", instance.subject);
    }
    instance.report_status(State::Failed, Some(trace));
}

/// Returns false after a stop.
fn wait_to_restart(instance: &Instance, delay: Duration) -> bool {
    let waiting = threads::block_on(async { tokio::time::timeout(delay, instance.stopping()).await });
    if waiting.is_err() {
        std::thread::sleep(delay);
    }
    !instance.is_stopping()
}

/// Runs `work` until the instance is abandoned. Producers send from tasks of this thread, and the check follows each
/// poll of `work`. So a plugin that wakes from a blocking call can queue records, but they are never sent. That does not
/// hold for a consumer's commits, which another thread sends at once: `Sink::commit` makes a check of its own.
fn unless_abandoned<T>(
    instance: &Instance,
    work: impl Future<Output = T>,
) -> Result<Result<Option<T>, Panic>, Error> {
    threads::run_plugin(async {
        let mut work = Box::pin(work);
        let mut abandoned = pin!(instance.wished(|wish| wish.is_abandoned));
        poll_fn(|context| match work.as_mut().poll(context) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            Poll::Pending if instance.wish().is_abandoned => Poll::Ready(None),
            Poll::Pending => abandoned.as_mut().poll(context).map(|_| None),
        })
        .await
    })
}

/// Waits for the end of a stopping instance, and abandons it after the time limit.
pub async fn release(instance: &Instance, limit: Duration) {
    let mut has_ended = instance.has_ended.subscribe();
    if tokio::time::timeout(limit, has_ended.wait_for(|has_ended| *has_ended)).await.is_err() {
        instance.wish.send_modify(|wish| wish.is_abandoned = true);
        tracing::error!(
            "{} has not stopped within task.shutdown.graceful.timeout.ms. It can no longer write to Kafka or commit.",
            instance.subject
        );
    }
    if let Subject::Task(id) = &instance.subject {
        instance.send(Event::Ended { id: id.clone(), health: instance.health.report(State::Unassigned) });
    }
    instance.report_status(State::Unassigned, None);
    instance.is_released.send_replace(true);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_their_limit_and_start_again_after_a_long_run() {
        let seconds = Duration::from_secs;
        let delays = RestartDelays { first: seconds(1), max: seconds(10) };
        let mut last = None;
        let found = [0, 0, 9, 0, 0, 0, 10, 0].map(|run_time| {
            let next = delays.next(last, seconds(run_time));
            last.insert(next).as_secs()
        });
        assert_eq!(found, [1, 2, 4, 8, 10, 10, 1, 2]);
    }
}
