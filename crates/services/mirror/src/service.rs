//! The service of one broker: it runs the tasks of each mirror as the plan says, and reports on them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use client::{Admin, Cluster, Properties};
use tokio::sync::watch;
use tokio::task::{JoinSet, LocalSet};

use crate::coordinator::Coordinator;
use crate::copier::Copier;
use crate::{Destination, Plan, ReportLine, Result, Settings, Source};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The node refuses a message of more than 1 MiB.
const REPORT_BYTES_MAX: usize = 900 << 10;

/// What all tasks of a mirror share.
pub(crate) struct Mirror {
    pub name: String,
    pub settings: Settings,
    pub destination: Destination,
    plan: RefCell<Rc<Plan>>,
    /// `None` until the client could be made. A failover must work without it.
    source: RefCell<Option<Result<Source>>>,
}

impl Mirror {
    /// A key store that was missing may be there at the next call.
    pub fn source(&self) -> Result<Source> {
        let mut source = self.source.borrow_mut();
        if source.is_none() {
            *source = Some(Ok(Source::new(&self.settings)?));
        }
        source.clone().expect("it was just set")
    }

    pub fn plan(&self) -> Rc<Plan> {
        Rc::clone(&self.plan.borrow())
    }
}

/// Dropping it ends the tasks.
struct Running {
    mirror: Rc<Mirror>,
    copier: Rc<Copier>,
    coordinator: Rc<Coordinator>,
    tasks: JoinSet<()>,
}

impl Running {
    fn start(name: &str, properties: &Properties, own: &Cluster, plan: &Rc<Plan>) -> Running {
        let parsed = Settings::parse(properties);
        let mirror = Rc::new(Mirror {
            name: name.to_owned(),
            source: RefCell::new(parsed.as_ref().err().cloned().map(Err)),
            settings: parsed
                .or_else(|_| Settings::parse(&Properties::new()))
                .expect("the defaults are valid"),
            destination: Destination { admin: Admin::new(own.with_own_connections()) },
            plan: RefCell::new(Rc::clone(plan)),
        });
        let copier = Rc::new(Copier::new(Rc::clone(&mirror)));
        let coordinator = Rc::new(Coordinator::new(Rc::clone(&mirror)));
        let mut tasks = JoinSet::new();
        tasks.spawn_local(Rc::clone(&copier).run());
        tasks.spawn_local(Rc::clone(&coordinator).run());
        copier.follow_plan();
        Running { mirror, copier, coordinator, tasks }
    }
}

/// Runs until `plans` is closed. `own` is a client of this node's cluster.
pub async fn serve(mut plans: watch::Receiver<Plan>, own: Cluster, mut report: impl FnMut(Vec<ReportLine>)) {
    let mut mirrors: BTreeMap<String, (Properties, Running)> = BTreeMap::new();
    let mut ticks = tokio::time::interval(REPORT_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let run = async {
        plans.mark_changed();
        loop {
            tokio::select! {
                changed = plans.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                _ = ticks.tick() => {
                    report(lines(&mut mirrors));
                    continue;
                }
            }
            let plan = Rc::new(plans.borrow_and_update().clone());
            let wanted = plan.state().mirrors();
            mirrors.retain(|name, (properties, _)| wanted.get(name.as_str()) == Some(properties));
            for (_, running) in mirrors.values() {
                running.mirror.plan.replace(Rc::clone(&plan));
                running.copier.follow_plan();
            }
            for (name, properties) in wanted {
                if !mirrors.contains_key(name) {
                    let running = Running::start(name, &properties, &own, &plan);
                    mirrors.insert(name.to_owned(), (properties, running));
                }
            }
        }
    };
    LocalSet::new().run_until(run).await;
}

fn lines(mirrors: &mut BTreeMap<String, (Properties, Running)>) -> Vec<ReportLine> {
    let mut all = Vec::new();
    let mut of_topics = Vec::new();
    for (name, (_, running)) in mirrors {
        let mut total = ReportLine { mirror: name.clone(), ..ReportLine::default() };
        // The tasks never return, so one has panicked. The node starts a new process.
        assert!(running.tasks.try_join_next().is_none(), "a task of the mirror {name} has ended");
        let copied = running.copier.report();
        // The status shows the first problem. Partitions whose source is down have a more exact one.
        if copied.iter().all(|line| line.problem_count == 0) {
            running.copier.report_unconfirmed_leaders(&mut total);
        }
        running.coordinator.report(&mut total);
        for line in copied.into_iter().chain(running.coordinator.report_defects()) {
            total.add(&line);
            of_topics.push(line);
        }
        all.push(total);
    }
    of_topics.sort_by_key(|line| std::cmp::Reverse((line.problem_count, line.lag_ms)));
    let mut bytes = 0;
    all.extend(of_topics.into_iter().take_while(|line| {
        bytes += serde_json::to_string(line).map_or(0, |text| text.len() + 1);
        bytes < REPORT_BYTES_MAX
    }));
    all
}
