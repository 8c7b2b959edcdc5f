//! What one broker does for the whole cluster: it copies topics, configs, group offsets and ACLs, and ends mirrors.
//! Each runs by itself, so a source that is down does not hold up a failover.

pub mod acls;
mod audit;
pub mod configs;
pub mod endings;
pub mod groups;
mod promotion;
mod restore;
pub mod topics;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use client::{Admin, Cluster, TopicPartition};
use mirror_rules::copying::committer_client_id;
use mirror_rules::state::Phase;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::contents::Digest;
use crate::defects::Lacking;
use crate::service::Mirror;
use crate::{MirroredTopic, ReportLine, Result};

/// How soon a promotion can go on after the mirror's user was allowed to see all groups.
const HIDDEN_GROUPS_INTERVAL: std::time::Duration = std::time::Duration::from_secs(60);

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Topics,
    Groups,
    Acls,
    Offsets,
    Keys,
}

pub struct Coordinator {
    mirror: Rc<Mirror>,
    problems: RefCell<BTreeMap<Subject, Vec<String>>>,
    /// Why the topics in a phase are still in it.
    waiting: RefCell<BTreeMap<Phase, String>>,
    /// Held while offsets are copied, so that older ones never follow the last ones of a promotion.
    copies_offsets: Mutex<()>,
    /// The same for ACLs.
    copies_acls: Mutex<()>,
    /// Its client id lets the groups' coordinators fence this one.
    committer: Admin,
    /// The groups that have had offsets to copy, and whether they are share groups.
    known_groups: RefCell<BTreeMap<String, bool>>,
    /// The result of `groups::hidden`. The source logs each refusal, so it is asked again only rarely.
    hidden_groups: RefCell<Option<Option<String>>>,
    hidden_groups_asked: Cell<Instant>,
    /// A default of the source that this cluster's rules for topics refuse.
    refused_default: RefCell<Option<String>>,
    paused_since: Cell<Option<Instant>>,
    /// The last result of `defects::lacking_offsets`. It stays while the source is down, for a failover to report.
    lacking: RefCell<Lacking>,
    /// The source's last records that a promotion has read, with their offsets and when. A quota may allow only a few
    /// in each attempt.
    last_records: RefCell<BTreeMap<TopicPartition, (i64, Instant, Digest)>>,
}

impl Coordinator {
    pub fn new(mirror: Rc<Mirror>) -> Coordinator {
        let mut options = mirror.destination.admin.cluster.config().clone();
        options.client_id = committer_client_id(mirror.plan().node);
        Coordinator {
            committer: Admin::new(Cluster::new(options)),
            mirror,
            problems: RefCell::default(),
            waiting: RefCell::default(),
            copies_offsets: Mutex::default(),
            copies_acls: Mutex::default(),
            hidden_groups_asked: Cell::new(Instant::now()),
            known_groups: RefCell::default(),
            hidden_groups: RefCell::default(),
            refused_default: RefCell::default(),
            paused_since: Cell::default(),
            lacking: RefCell::default(),
            last_records: RefCell::default(),
        }
    }

    pub fn report(&self, line: &mut ReportLine) {
        if !self.mirror.plan().is_coordinator {
            return;
        }
        let problems = self.problems.borrow();
        for problem in problems.values().flatten() {
            line.add_problem(problem);
        }
        line.topic_problem = problems.get(&Subject::Topics).and_then(|problems| problems.first().cloned());
        let warnings = [self.hidden_groups.borrow().clone().flatten(), self.refused_default.borrow().clone()];
        line.warning = warnings.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"));
        line.has_hidden_groups = matches!(*self.hidden_groups.borrow(), Some(Some(_)));
        line.has_refreshed = problems.range(..=Subject::Acls).count() == 3;
        let has_topics = |wanted: Phase| !self.topics_in(|phase| phase == wanted).is_empty();
        let waiting = self.waiting.borrow();
        line.waiting = waiting.iter().rfind(|(phase, _)| has_topics(**phase)).map(|(_, why)| why.clone());
        // A pause that is forgotten must raise the alert of a lag.
        let since = has_topics(Phase::Paused).then(|| self.paused_since.get().unwrap_or_else(Instant::now));
        self.paused_since.set(since);
        line.lag_ms = since.map_or(0, |since| since.elapsed().as_millis() as i64);
    }

    pub async fn run(self: Rc<Self>) {
        if self.mirror.settings.is_restore() {
            // A promotion always fails, but its command learns why.
            tokio::join!(self.watch_restore_forever(), self.promote_forever(), self.end_forever());
            return;
        }
        tokio::join!(
            self.refresh(Subject::Topics, async || Ok(self.copy_topics().await?.into_values().collect())),
            self.refresh(Subject::Groups, async || self.copy_offsets().await),
            self.refresh(Subject::Acls, async || self.copy_acls().await),
            self.refresh(Subject::Offsets, async || self.find_lacking_offsets().await),
            self.refresh(Subject::Keys, async || self.compare_keys().await),
            self.promote_forever(),
            self.end_forever()
        );
    }

    async fn refresh(&self, subject: Subject, copy: impl AsyncFn() -> Result<Vec<String>>) {
        let mut has_failed = false;
        loop {
            if !self.mirror.plan().is_coordinator {
                self.problems.borrow_mut().remove(&subject);
                sleep(CHECK_INTERVAL).await;
                continue;
            }
            let topic_count = self.mirror.plan().topic_count();
            let outcome = copy().await;
            // One failure that may pass is not worth an alert.
            let is_first_failure = !has_failed && outcome.as_ref().is_err_and(|error| error.is_retriable());
            has_failed = outcome.is_err();
            if is_first_failure {
                sleep(CHECK_INTERVAL * 10).await;
                continue;
            }
            let what = match subject {
                Subject::Topics => "topics are not copied",
                Subject::Groups => "group offsets are not copied",
                Subject::Acls => "ACLs are not copied",
                Subject::Offsets => "log start offsets are not compared",
                Subject::Keys => "keys are not compared",
            };
            let problems = outcome.unwrap_or_else(|error| vec![format!("{what}: {error}")]);
            let known = self.problems.borrow_mut().insert(subject, problems.clone()).unwrap_or_default();
            for problem in problems.iter().filter(|problem| !known.contains(problem)) {
                tracing::warn!("mirror {}: {problem}", self.mirror.name);
            }
            // A new copy needs the rest of its configs, and one that now follows the source is no conflict any more.
            let is_outdated =
                || subject == Subject::Topics && self.mirror.plan().topic_count() != topic_count;
            let due = Instant::now() + self.mirror.settings.refresh_interval;
            while Instant::now() < due && !is_outdated() {
                sleep(CHECK_INTERVAL).await;
            }
        }
    }

    async fn copy_topics(&self) -> Result<topics::Problems> {
        let mut warning = None;
        let problems = topics::copy(&self.mirror, &mut warning).await?;
        self.refused_default.replace(warning);
        Ok(problems)
    }

    async fn copy_acls(&self) -> Result<Vec<String>> {
        let _guard = self.copies_acls.lock().await;
        acls::copy(&self.mirror).await
    }

    async fn copy_offsets(&self) -> Result<Vec<String>> {
        let _guard = self.copies_offsets.lock().await;
        let (mut found, mut problems) = self.read_groups(&self.topics_in(Phase::is_copying)).await?;
        // A topic may have been failed over meanwhile, and its groups may have moved on.
        let mut topics = self.topics_in(Phase::is_copying);
        if !found.is_empty() {
            // Offsets in another history than the copy's mean nothing here.
            topics = self.comparable(topics).await?;
        }
        groups::retain_topics(&mut found, &topics);
        let failures = groups::write(&self.committer, &found).await?;
        problems
            .extend(failures.into_iter().filter(|failure| !failure.is_expected).map(|failure| failure.text));
        Ok(problems)
    }

    /// The source's groups with their offsets in these topics, and why others cannot be read.
    async fn read_groups(&self, topics: &[MirroredTopic]) -> Result<(groups::Groups, Vec<String>)> {
        if topics.is_empty() {
            return Ok(Default::default());
        }
        let is_due = self.hidden_groups.borrow().as_ref().is_none_or(|warning| {
            warning.is_some() && self.hidden_groups_asked.get().elapsed() >= HIDDEN_GROUPS_INTERVAL
        });
        if is_due {
            self.hidden_groups_asked.set(Instant::now());
            let warning = groups::hidden(&self.mirror.source()?, &self.mirror.settings).await?;
            self.hidden_groups.replace(Some(warning));
        }
        let mut known = self.known_groups.borrow().clone();
        let (mut found, problems) =
            groups::read(&self.mirror.source()?, &self.mirror.settings, &known).await?;
        if problems.is_empty() {
            known.retain(|name, _| !found[name].offsets.is_empty());
        }
        groups::retain_topics(&mut found, topics);
        known.extend(found.iter().map(|(name, group)| (name.clone(), group.is_share)));
        self.known_groups.replace(known);
        Ok((found, problems))
    }

    fn has_diverged(&self, topic: &MirroredTopic) -> bool {
        let plan = self.mirror.plan();
        (0..topic.partition_count).any(|partition| plan.state().has_diverged(topic.id, partition))
    }

    /// The topics of this mirror that are in such a phase. None if another broker is the coordinator.
    fn topics_in(&self, is_wanted: impl Fn(Phase) -> bool) -> Vec<MirroredTopic> {
        let plan = self.mirror.plan();
        let mut topics = if plan.is_coordinator { plan.topics_of(&self.mirror.name) } else { Vec::new() };
        topics.retain(|topic| is_wanted(topic.entry.phase));
        topics
    }

    fn note_waiting(&self, phase: Phase, outcome: Result<()>) {
        let mut waiting = self.waiting.borrow_mut();
        match outcome {
            Ok(()) => drop(waiting.remove(&phase)),
            Err(error) => drop(waiting.insert(phase, error.to_string())),
        }
    }
}
