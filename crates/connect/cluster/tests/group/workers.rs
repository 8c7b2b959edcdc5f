//! Workers in one process. Each has a runtime of its own, so that a test can kill it. Their requests to the leader are
//! calls instead of HTTP.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use client::Properties;
use connect_api::Plugins;
use connect_cluster::{
    DistributedConfig, Error, Herder, InternalAnswer, InternalRequest, State, Surroundings,
};
use connect_worker::{Events, Mode, Worker, WorkerSettings};
use testkit::{TestNode, wait_until_async};
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::counter::Counter;

const PROPERTIES: &str = "group.id=workers
heartbeat.interval.ms=50
session.timeout.ms=120000
worker.sync.timeout.ms=120000
scheduled.rebalance.max.delay.ms=0
key.converter=StringConverter
value.converter=StringConverter
config.storage.topic=configs
offset.storage.topic=offsets
status.storage.topic=statuses
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=2
";

pub async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    wait_until_async(async || look().await.ok_or(what)).await
}

pub fn node() -> TestNode {
    TestNode::start_with(&[
        ("group.min.session.timeout.ms", "100"),
        ("group.initial.rebalance.delay.ms", "0"),
    ])
}

pub fn counter(name: &str, tasks: u32) -> Properties {
    let text = format!("name={name}\nconnector.class=Counter\ntasks.max={tasks}");
    client::parse_properties(text.as_bytes()).unwrap()
}

pub fn new_worker(node: &TestNode, mode: Mode, more: &str) -> (Worker, Events, Properties) {
    let text = format!("{PROPERTIES}bootstrap.servers={}\n{more}", node.bootstrap());
    let properties = client::parse_properties(text.as_bytes()).unwrap();
    let settings = WorkerSettings::read(&properties, mode, &DistributedConfig::knows).unwrap();
    let mut plugins = Plugins::default();
    connect_converters::register(&mut plugins);
    plugins.add_source::<Counter>();
    let (worker, events) = Worker::new(settings, Arc::new(plugins)).unwrap();
    (worker, events, properties)
}

struct Process {
    herder: Herder,
    runtime: Handle,
    /// Dropping this ends the runtime.
    _life: oneshot::Sender<()>,
}

/// The workers by their ids.
#[derive(Default)]
pub struct Workers(Mutex<BTreeMap<String, Process>>);

impl Surroundings for Workers {
    fn send(&self, request: InternalRequest) -> InternalAnswer {
        let InternalRequest { worker_url, path, body, signature, .. } = request;
        let call = self.0.lock().unwrap().get(id(&worker_url)).map(|Process { herder, runtime, .. }| {
            let herder = herder.clone();
            runtime.spawn(async move {
                match path.split('/').collect::<Vec<_>>()[..] {
                    ["connectors", name, "tasks"] => herder.put_task_configs(name, &body, signature).await,
                    ["connectors", name, "fence"] => herder.fence_zombies(name, &body, signature).await,
                    _ => panic!("{path}"),
                }
            })
        });
        let gone = || Error::new(500, "the worker is gone");
        Box::pin(async move { call.ok_or_else(gone)?.await.map_err(|_| gone())? })
    }

    fn set_log_level(&self, _: &str, _: &str) {}
}

fn id(url: &str) -> &str {
    url.trim_start_matches("test://").trim_end_matches('/')
}

impl Workers {
    pub async fn start(self: &Arc<Self>, node: &TestNode, id: &str, more: &str) -> Result<(), Error> {
        let (worker, events, properties) = new_worker(node, Mode::Distributed, more);
        let config = DistributedConfig::from_properties(&properties).unwrap();
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let herder = {
            let _context = runtime.enter();
            Herder::distributed(worker, events, config, format!("test://{id}/"), Arc::<Workers>::clone(self))
        };
        let (_life, end) = oneshot::channel();
        let process = Process { herder: herder.clone(), runtime: runtime.handle().clone(), _life };
        self.0.lock().unwrap().insert(id.to_owned(), process);
        std::thread::spawn(move || runtime.block_on(end));
        herder.started().await
    }

    pub fn get(&self, id: &str) -> Herder {
        self.0.lock().unwrap()[id].herder.clone()
    }

    pub fn kill(&self, id: &str) {
        self.0.lock().unwrap().remove(id);
    }

    pub async fn stop(&self, id: &str) {
        self.get(id).stop().await;
        self.kill(id);
    }

    /// Waits until the connector has this many running tasks, spread evenly. Returns the worker of each.
    pub async fn settled(&self, connector: &str, tasks: usize) -> Vec<String> {
        let ids: Vec<String> = self.0.lock().unwrap().keys().cloned().collect();
        until(&format!("{tasks} tasks of {connector} on {ids:?}"), async || {
            let status = self.get(&ids[0]).connector_status(connector).await.ok()?;
            let runs_there = |task: &&connect_cluster::InstanceStatus| {
                task.state == State::Running
                    && ids.contains(&task.worker_id)
                    && self.get(&task.worker_id).worker().tasks().iter().any(|own| Some(own.task) == task.id)
            };
            let owners: Vec<String> =
                status.tasks.iter().filter(runs_there).map(|task| task.worker_id.clone()).collect();
            let share = tasks / ids.len()..=tasks.div_ceil(ids.len());
            let is_even =
                ids.iter().all(|id| share.contains(&owners.iter().filter(|owner| *owner == id).count()));
            let is_alone = (0..tasks as u32).all(|task| crate::counter::copies(connector, task).running == 1);
            (status.tasks.len() == tasks && owners.len() == tasks && is_even && is_alone).then_some(owners)
        })
        .await
    }
}
