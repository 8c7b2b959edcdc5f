//! What one broker does for the whole cluster: it copies topics, configs, group offsets and ACLs, and ends mirrors.
//! Each runs by itself, so a source that is down does not hold up a failover.

pub mod acls;
pub mod endings;
pub mod groups;
mod promotion;
pub mod topics;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use mirror_rules::state::Phase;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use crate::service::Mirror;
use crate::{MirroredTopic, ReportLine, Result};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Topics,
    Groups,
    Acls,
}

pub struct Coordinator {
    mirror: Rc<Mirror>,
    problems: RefCell<BTreeMap<Subject, Vec<String>>>,
    /// Why the topics in a phase are still in it.
    waiting: RefCell<BTreeMap<Phase, String>>,
    /// Held while offsets are copied, so that older ones never follow the last ones of a promotion.
    copies_offsets: Mutex<()>,
    /// The groups that have had offsets to copy, and whether they are share groups.
    known_groups: RefCell<BTreeMap<String, bool>>,
    /// The result of `groups::hidden`. The source logs each refusal, so it is asked only once, and for a promotion.
    hidden_groups: RefCell<Option<Option<String>>>,
    paused_since: Cell<Option<Instant>>,
}

impl Coordinator {
    pub fn new(mirror: Rc<Mirror>) -> Coordinator {
        Coordinator {
            mirror,
            problems: RefCell::default(),
            waiting: RefCell::default(),
            copies_offsets: Mutex::default(),
            known_groups: RefCell::default(),
            hidden_groups: RefCell::default(),
            paused_since: Cell::default(),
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
        line.warning = self.hidden_groups.borrow().clone().flatten();
        line.has_refreshed = problems.len() == 3;
        let has_topics = |wanted: Phase| !self.topics_in(|phase| phase == wanted).is_empty();
        let waiting = self.waiting.borrow();
        line.waiting = waiting.iter().rfind(|(phase, _)| has_topics(**phase)).map(|(_, why)| why.clone());
        // A pause that is forgotten must raise the alert of a lag.
        let since = has_topics(Phase::Paused).then(|| self.paused_since.get().unwrap_or_else(Instant::now));
        self.paused_since.set(since);
        line.lag_ms = since.map_or(0, |since| since.elapsed().as_millis() as i64);
    }

    pub async fn run(self: Rc<Self>) {
        tokio::join!(
            self.refresh(Subject::Topics, async || topics::copy(&self.mirror).await),
            self.refresh(Subject::Groups, async || self.copy_offsets().await),
            self.refresh(Subject::Acls, async || acls::copy(&self.mirror).await),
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
            let outcome = copy().await;
            // One failure that may pass is not worth an alert.
            let is_first_failure = !has_failed && outcome.as_ref().is_err_and(|error| error.is_retriable());
            has_failed = outcome.is_err();
            if is_first_failure {
                sleep(CHECK_INTERVAL * 10).await;
                continue;
            }
            let what = match subject {
                Subject::Topics => "topics",
                Subject::Groups => "group offsets",
                Subject::Acls => "ACLs",
            };
            let problems = outcome.unwrap_or_else(|error| vec![format!("{what} are not copied: {error}")]);
            let known = self.problems.borrow_mut().insert(subject, problems.clone()).unwrap_or_default();
            for problem in problems.iter().filter(|problem| !known.contains(problem)) {
                tracing::warn!("mirror {}: {problem}", self.mirror.name);
            }
            sleep(self.mirror.settings.refresh_interval).await;
        }
    }

    async fn copy_offsets(&self) -> Result<Vec<String>> {
        let _guard = self.copies_offsets.lock().await;
        let (mut found, mut problems) = self.read_groups(&self.topics_in(Phase::is_copying)).await?;
        // A topic may have been failed over meanwhile, and its groups may have moved on.
        let mut topics = self.topics_in(Phase::is_copying);
        if !found.is_empty() {
            // Offsets in another history than the copy's mean nothing here.
            let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
            let originals = self.mirror.source()?.topics(Some(&names)).await?;
            topics.retain(|topic| originals.original(topic).is_ok() && !self.has_diverged(topic));
        }
        groups::retain_topics(&mut found, &topics);
        let failures = groups::write(&self.mirror.destination, &found).await?;
        problems
            .extend(failures.into_iter().filter(|failure| !failure.has_members).map(|failure| failure.text));
        Ok(problems)
    }

    /// The source's groups with their offsets in these topics, and why others cannot be read.
    async fn read_groups(&self, topics: &[MirroredTopic]) -> Result<(groups::Groups, Vec<String>)> {
        if topics.is_empty() {
            return Ok(Default::default());
        }
        if self.hidden_groups.borrow().is_none() {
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
