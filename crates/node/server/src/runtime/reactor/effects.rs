//! Carries out the effects of the actor, in their order.

use std::sync::Arc;

use actor::event::{ActorId, ConnectionId, DirectoryIndex, DiskToken, Effect, Event, Level};
use actor::message::Message;
use platform::Time;
use tiering::store::{StoreCall, StoreError, StoreReply};

use super::{Actor, Mail, Notice, Reactor, mark_dirty};
use crate::disks::disk::JobContext;
use crate::network::parts::ends_request;
use crate::observability::log_limiter;

impl<A: Actor> Reactor<A> {
    /// Carries out the actor's effects until none are left. Sending a response may unblock more frames, and delivering
    /// those produces more effects.
    pub(super) fn run_effects(&mut self, now: Time) {
        while !self.effects.is_empty() {
            self.decided_us = self.clock.now().monotonic_us;
            let mut effects = std::mem::take(&mut self.effects);
            for effect in effects.drain(..) {
                self.run_effect(now, effect);
            }
            if self.effects.is_empty() {
                // Put the empty vector back, so that its allocation is reused.
                self.effects = effects;
            }
        }
        // A thread that was woken for the first message could run at once, and sleep again before the second.
        for to in self.to_wake.drain(..) {
            if let Some(sender) = self.mailboxes.of(to) {
                sender.wake();
            }
        }
    }

    fn run_effect(&mut self, now: Time, effect: Effect) {
        match effect {
            Effect::Reply { connection, chunks } => self.on_response(now, connection, chunks),
            Effect::NoReply { connection } => self.on_response(now, connection, Vec::new()),
            Effect::Dial { connection, address, is_probe } => self.dial(now, connection, address, is_probe),
            Effect::Request { connection, chunks } => self.send_request(now, connection, chunks),
            Effect::CountRetransmissions { connection } => self.count_retransmissions(now, connection),
            Effect::Close { connection } if connection.is_dialed() => {
                self.dials.cancel(connection);
                self.secure_dials.remove(&connection);
                self.remove(connection);
            }
            Effect::Close { connection } => {
                if let Some(connection) = self.connections.get_mut(connection) {
                    connection.closing = true;
                    connection.drop_undelivered();
                    mark_dirty(connection, &mut self.dirty);
                }
            }
            Effect::Mute { connection, until_monotonic_us } => self.mute(connection, until_monotonic_us),
            Effect::FetchKeys { url } => self.notify(Notice::FetchKeys(url)),
            Effect::Authenticated { connection, principal } => {
                if let Some(connection) = self.connections.get_mut(connection) {
                    connection.login_deadline_us = None;
                    connection.unclassified = Some(principal);
                }
            }
            Effect::Send { to, message } => self.send(to, message),
            Effect::Audit(entry) => crate::observability::audit::record(*entry),
            Effect::Permissions(permissions) => self.notify(Notice::Permissions(permissions)),
            Effect::Peers(peers) => self.notify(Notice::Peers(peers)),
            Effect::Metadata(offset, image) => self.notify(Notice::Metadata(offset, image)),
            Effect::ConnectionQuotas(rates, windows) => self.notify(Notice::ConnectionQuotas(rates, windows)),
            Effect::Flush { token, directory, files, directories } => {
                self.disk.sync(self.job_context(token, directory), files, directories)
            }
            Effect::CommitJournal { token, directory, commit } => {
                if let Err(error) = self.disk.commit(self.job_context(token, directory), commit) {
                    self.notify(Notice::Fatal(format!("cannot start a thread for the journal: {error}")));
                }
            }
            Effect::WriteFile { token, directory, path, content } => {
                self.disk.write(self.job_context(token, directory), path, content)
            }
            Effect::Clean { cleaning, bytes } => {
                if let Err(error) = self.disk.clean(cleaning, bytes, self.own.clone()) {
                    self.notify(Notice::Fatal(format!("cannot start a thread for the log cleaner: {error}")));
                }
            }
            Effect::Integrity(job) => {
                if let Err(error) = self.disk.check_integrity(job, self.own.clone()) {
                    self.notify(Notice::Fatal(format!("cannot start a thread to verify logs: {error}")));
                }
            }
            Effect::Prefetch { token, slice } => self.disk.prefetch(slice, token, self.own.clone()),
            Effect::Uncache(slice) => self.disk.uncache(slice),
            Effect::WriteBack(slice) => self.disk.write_back(slice),
            Effect::Plan(planning) => {
                if let Err(error) = self.disk.plan(planning, self.own.clone()) {
                    self.notify(Notice::Fatal(format!("cannot start a thread for the balancer: {error}")));
                }
            }
            Effect::Store(call) => self.call_store(*call),
            Effect::Scrape => self.notify(Notice::ScrapeForShard(self.id)),
            Effect::CheckSchema(question) => self.notify(Notice::CheckSchema(self.id, question)),
            Effect::WakeAt { monotonic_us } => self.wake_at_us = Some(monotonic_us),
            Effect::Metrics(metrics) => {
                self.traffic.request_bytes = self.held.all() as i64;
                let mut traffic = self.traffic.snapshot(now.monotonic_us);
                traffic.queued_requests += self.starved.count() as u64;
                self.notify(Notice::Metrics(self.id, Box::new((*metrics, traffic))));
            }
            Effect::Findings { kind, findings } => {
                self.notify(Notice::Findings(actor::findings::Source::Actor(self.id), kind, findings));
            }
            Effect::Log { level, text } => self.log(now, level, &text),
            Effect::ClusterEvent(event) if event.kind.is_activity() => {
                if self.activity_limiter.may_log(now.monotonic_us, &event) {
                    crate::observability::logging::write_activity(&event.text);
                }
                self.settings.events.record(now.wall_ms, *event);
            }
            Effect::ClusterEvent(event) => {
                let level = event.kind.level();
                if self.actor_log_limiter.may_log_event(now.monotonic_us, level, &event.text) {
                    crate::observability::logging::write(self.id, level, &event.text);
                }
                self.settings.events.record(now.wall_ms, *event);
            }
            Effect::WarnAboutClient { text } => self.warn_about_client(now, &text),
            Effect::LogRefusal { text } => {
                let limiter = &mut self.refusal_log_limiter;
                if limiter.may_log(now.monotonic_us, Level::Warning, &text, log_limiter::SIMILAR_MAX) {
                    crate::observability::logging::write_refusal(&text);
                }
            }
            Effect::LogLevels(levels) => crate::observability::logging::set_levels(&levels),
            Effect::Reconfigured { properties } => self.notify(Notice::Reconfigured(properties)),
            Effect::Fatal { reason } => self.notify(Notice::Fatal(reason)),
            Effect::Ready => self.notify(Notice::Ready),
            Effect::Serving(serves) => self.notify(Notice::Serving(serves)),
            Effect::Watch(watch) => self.notify(Notice::Watch(watch)),
            Effect::Left => self.notify(Notice::Left),
            Effect::Stopped => {
                self.summarize_activity(u64::MAX);
                self.stopped = true;
                self.notify(Notice::Stopped(self.id));
            }
        }
    }

    fn call_store(&self, call: StoreCall) {
        let own = self.own.clone();
        let reply = move |reply| own.send(Mail::Event(Event::Stored(Box::new(reply))));
        match &self.settings.remote_store {
            Some(store) => store.call(call, reply),
            None => {
                let error =
                    StoreError::Failed("this node has no object store. Set barnabas.remote.url".to_owned());
                reply(StoreReply { id: call.id, result: Err(error) });
            }
        }
    }

    pub(super) fn summarize_activity(&mut self, now_us: u64) {
        for text in self.activity_limiter.due(now_us) {
            crate::observability::logging::write_activity(&text);
        }
    }

    /// Writes a log line. Repeated warnings and errors are rate-limited.
    fn log(&mut self, now: Time, level: Level, text: &str) {
        if level < Level::Warning
            || self.actor_log_limiter.may_log(now.monotonic_us, level, text, log_limiter::SIMILAR_MAX)
        {
            crate::observability::logging::write(self.id, level, text);
        }
    }

    /// Logs a warning that clients can trigger as often as they like. It goes to the `kafka.network` logger, unlike the
    /// lines that the actor logs.
    pub(super) fn warn_about_client(&mut self, now: Time, text: &str) {
        if self.network_log_limiter.may_log(
            now.monotonic_us,
            Level::Warning,
            text,
            log_limiter::SIMILAR_OF_CLIENTS_MAX,
        ) {
            tracing::warn!("{text}");
        }
    }

    pub(super) fn job_context(&self, token: DiskToken, directory: DirectoryIndex) -> JobContext {
        JobContext { token, directory, file_system: Arc::clone(&self.file_system), to: self.own.clone() }
    }

    pub(super) fn on_response(&mut self, now: Time, id: ConnectionId, chunks: Vec<protocol::Chunk>) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.last_active_us = now.monotonic_us;
        let done = connection.finish_oldest();
        // As with any other request, the response time of a split request is measured from the moment it has arrived
        // completely, so only its last part is recorded.
        if let Some(done) = done.filter(|done| ends_request(done.part))
            && let Some(api) = self.traffic.api_mut(done.api_key)
        {
            api.on_response(self.decided_us.saturating_sub(done.since_us));
        }
        match connection.join(done.and_then(|done| done.part), chunks) {
            Ok(chunks) => connection.push(chunks),
            Err(why) => {
                self.warn_closed(now, id, &why.to_string());
                return self.close(now, id);
            }
        }
        mark_dirty(connection, &mut self.dirty);
        if connection.has_undelivered() {
            self.deliver_frames(now, id);
        }
    }

    fn send(&mut self, to: ActorId, message: Message) {
        let Some(sender) = self.mailboxes.of(to) else { return };
        let is_urgent = message.is_urgent();
        sender.queue(Mail::Event(Event::Message { from: self.id, message }));
        if !is_urgent {
            return;
        }
        if let (Some(count), ActorId::Shard(own), ActorId::Shard(other)) = (self.thread_count, self.id, to)
            && usize::from(own.0.abs_diff(other.0)).is_multiple_of(count)
        {
            self.receivers_on_this_thread.push(other.0.into());
        } else if !self.to_wake.contains(&to) {
            self.to_wake.push(to);
        }
    }

    pub(super) fn notify(&self, notice: Notice) {
        let _ = self.notices.send(notice);
    }
}
