//! The reactor's timers. They close idle connections, and resume connections that were muted by a quota or were waiting
//! for request memory.

use actor::event::Event;
use platform::Time;

use super::{Actor, Reactor};
use crate::network::connection::TcpConnection;

const SWEEP_US: u64 = 5_000_000;

impl<A: Actor> Reactor<A> {
    pub(super) fn on_time(&mut self, now: Time) {
        for (level, text) in self.actor_log_limiter.due(now.monotonic_us) {
            crate::observability::logging::write(self.id, level, &text);
        }
        for (_, text) in self.network_log_limiter.due(now.monotonic_us) {
            tracing::warn!("{text}");
        }
        for (_, text) in self.refusal_log_limiter.due(now.monotonic_us) {
            crate::observability::logging::write_refusal(&text);
        }
        self.summarize_activity(now.monotonic_us);
        if self.resume_accepting_us.is_some_and(|at| at <= now.monotonic_us) {
            self.resume_accepting();
        }
        if self.review_limits_us.is_some_and(|at| at <= now.monotonic_us) {
            self.review_limits(now);
        }
        self.wake_starved(now);
        if self.throttling.due_us.is_some_and(|at| at <= now.monotonic_us) {
            self.end_throttles(now);
        }
        if self.wake_at_us.is_some_and(|at| at <= now.monotonic_us) {
            self.wake_at_us = None;
            self.step(now, Event::Tick);
        }
        if now.monotonic_us >= self.next_sweep_us {
            let shortest_us = self.settings.idle_us.min(self.settings.transport.login_timeout_us());
            self.next_sweep_us =
                now.monotonic_us + SWEEP_US.min(shortest_us / 2 + 1).min(self.settings.stalled_after_us);
            self.sweep(now);
        }
    }

    /// Closes connections that were idle for too long, or whose client has not logged in.
    pub(super) fn sweep(&mut self, now: Time) {
        let idle_us = self.settings.idle_us;
        // A connection that is waiting for a response from the broker does not count as idle, unless its peer is not
        // reading responses or has stopped sending. Nor does a connection count as idle while this thread has paused
        // reading from it.
        let idle = self.connections.ids(|c| {
            now.monotonic_us.saturating_sub(c.last_active_us) > idle_us
                && !c.starved
                && !c.delays_wakeups()
                && (c.unanswered.is_empty() || c.closing || !c.is_open() || c.has_output())
        });
        for id in idle {
            self.traffic.closed_idle += 1;
            self.close(now, id);
        }
        for id in self.connections.ids(|c| c.login_deadline_us.is_some_and(|at| at <= now.monotonic_us)) {
            self.warn_closed(now, id, "the client did not authenticate within barnabas.login.timeout.ms");
            self.close(now, id);
        }
        self.close_stalled(now);
        self.report_open_sockets();
        // Reset the receive threshold of sockets that have one, so that any amount of data wakes the thread. The bytes
        // that a slow peer has sent are then read, and count as activity at the next sweep.
        for id in self.connections.ids(TcpConnection::delays_wakeups) {
            if let Some(connection) = self.connections.get_mut(id) {
                connection.stop_delaying_wakeups();
            }
        }
    }
}
