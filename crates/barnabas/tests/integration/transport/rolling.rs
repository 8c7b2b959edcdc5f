//! A cluster with plain listeners becomes secure in the three rolling restarts of docs/security/secure-cluster.md, while producers
//! write with acks=all. Afterwards brokers use SASL_SSL with short sessions, and controllers use certificates.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use client::{Admin, Cluster, Producer, ProducerConfig, ProducerRecord};
use testkit::{ChildNode, free_port};
use tls::{Authority, Properties, Validity};
use tokio::task::JoinHandle;

use super::node::{WAIT, cluster, launch, until_logged, with};
use crate::nodes::PROGRAM;

const LOGIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
                          super.users=User:node;User:CN=node;User:app\n";
const SESSION_MS: u64 = 2000;
const DIRECTORY_IDS: [&str; 3] =
    ["AQAAAAAAAAAAAAAAAAAAAQ", "AgAAAAAAAAAAAAAAAAAAAg", "AwAAAAAAAAAAAAAAAAAAAw"];

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Stage {
    Plain,
    BothOpen,
    SecureUsed,
    SecureOnly,
}

struct Rolling {
    nodes: [ChildNode; 3],
    authority: Authority,
    has_static_voters: bool,
    plain: [u16; 3],
    controller: [u16; 3],
    secure: [u16; 3],
    secure_controller: [u16; 3],
}

impl Rolling {
    fn properties(&self, index: usize, stage: Stage) -> String {
        let both = |first: &str, second: &str, ports: [&[u16; 3]; 2]| {
            format!("{first}://127.0.0.1:{},{second}://127.0.0.1:{}", ports[0][index], ports[1][index])
        };
        let plain = both("PLAINTEXT", "CONTROLLER", [&self.plain, &self.controller]);
        let secure = both("SECURE", "SECURE_CONTROLLER", [&self.secure, &self.secure_controller]);
        let (listeners, controller_names) = match stage {
            Stage::Plain => (plain, "CONTROLLER"),
            Stage::BothOpen => (format!("{plain},{secure}"), "CONTROLLER,SECURE_CONTROLLER"),
            Stage::SecureUsed => (format!("{plain},{secure}"), "SECURE_CONTROLLER,CONTROLLER"),
            Stage::SecureOnly => (secure, "SECURE_CONTROLLER"),
        };
        let (between_brokers, ports) = match stage < Stage::SecureUsed {
            true => ("PLAINTEXT", self.controller),
            false => ("SECURE", self.secure_controller),
        };
        let [a, b, c] = ports.map(|port| format!("127.0.0.1:{port}"));
        let quorum = match self.has_static_voters {
            true => format!("voters=0@{a},1@{b},2@{c}"),
            false => format!("bootstrap.servers={a},{b},{c}"),
        };
        let [keys, trust] =
            ["node.pem", "ca.pem"].map(|name| self.nodes[index].path(name).display().to_string());
        let audit = self.nodes[index].path("audit").display().to_string();
        let authorizer = if stage == Stage::SecureOnly { AUTHORIZER } else { "" };
        format!(
            "{authorizer}barnabas.audit.file={audit}\n\
             node.id={index}\nlisteners={listeners}\n\
             controller.listener.names={controller_names}\ninter.broker.listener.name={between_brokers}\n\
             controller.quorum.{quorum}\nmin.insync.replicas=2\ndefault.replication.factor=3\nnum.partitions=3\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL,SECURE_CONTROLLER:SSL\n\
             ssl.keystore.type=PEM\nssl.keystore.location={keys}\nssl.truststore.type=PEM\nssl.truststore.location={trust}\n\
             ssl.client.auth=required\nsasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
             connections.max.reauth.ms={SESSION_MS}\nreplica.fetch.wait.max.ms=100\n\
             listener.name.secure.plain.sasl.jaas.config={LOGIN} username=node password=a user_node=a user_app=b;"
        )
    }

    async fn start(has_static_voters: bool) -> Rolling {
        let [plain, controller, secure, secure_controller] = [(); 4].map(|()| [(); 3].map(|()| free_port()));
        let (nodes, authority) =
            ([(); 3].map(|()| ChildNode::default()), Authority::new("authority").unwrap());
        let mut rolling =
            Rolling { nodes, authority, has_static_voters, plain, controller, secure, secure_controller };
        let voters = (0..3).map(|id| format!("{id}@127.0.0.1:{}:{}", controller[id], DIRECTORY_IDS[id]));
        let voters = voters.collect::<Vec<_>>().join(",");
        for index in 0..3 {
            let properties = rolling.properties(index, Stage::Plain);
            let node = &mut rolling.nodes[index];
            let issued = rolling.authority.issue("node", &["127.0.0.1"], Validity::days(100)).unwrap();
            fs::write(node.path("node.pem"), issued.key_store_pem()).unwrap();
            fs::write(node.path("ca.pem"), rolling.authority.certificate_pem()).unwrap();
            let mut format = Command::new(PROGRAM);
            format
                .args(["storage", "format", "-t", "QmFybmFiYXMgdGVzdCBvbg", "-c"])
                .arg(node.configure(&properties));
            if !has_static_voters {
                format.args(["--initial-controllers", &voters]);
            }
            let output = format.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            launch(node, &properties);
        }
        for node in &rolling.nodes {
            until_logged(node, "is ready", 1).await;
        }
        rolling
    }

    fn secure_cluster(&self) -> Cluster {
        let login = format!("{LOGIN} username=app password=b;");
        let more =
            [("security.protocol", "SASL_SSL"), ("sasl.mechanism", "PLAIN"), ("sasl.jaas.config", &login)];
        cluster(&self.secure, with(self.authority.properties(), &more))
    }

    async fn roll(&mut self, stage: Stage, cluster: &Cluster) {
        for index in 0..3 {
            self.until_in_sync(cluster).await;
            let properties = self.properties(index, stage);
            launch(&mut self.nodes[index], &properties);
            until_logged(&self.nodes[index], "is ready", 1).await;
        }
        self.until_in_sync(cluster).await;
    }

    async fn until_in_sync(&self, cluster: &Cluster) {
        let is_in_sync = async || {
            let Ok(answer) = Admin::new(cluster.clone()).metadata(Some(&["events"])).await else {
                return false;
            };
            let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.filter(|partition| partition.isr_nodes.len() == 3).count() == 3
        };
        let logs = || self.nodes.iter().map(|node| node.process().log()).collect::<String>();
        WAIT.until_async(async || is_in_sync().await.then_some(()).ok_or_else(logs)).await;
    }
}

/// Writes to all partitions until it is stopped. Every write must succeed.
pub struct Writer {
    is_stopped: Arc<AtomicBool>,
    task: JoinHandle<i64>,
}

impl Writer {
    pub fn start(cluster: &Cluster) -> Writer {
        // A producer closes its connection when the leader moves, which would fail the test's other requests.
        let cluster = Cluster::new(cluster.config().clone());
        let producer = Producer::new(cluster, ProducerConfig::default());
        let is_stopped = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&is_stopped);
        let task = tokio::spawn(async move {
            let mut count = 0;
            while !stop.load(Ordering::Relaxed) {
                let partition = Some((count % 3) as i32);
                let record =
                    ProducerRecord { topic: "events".into(), partition, ..ProducerRecord::default() };
                producer.send(record).await.unwrap().wait().await.unwrap();
                count += 1;
            }
            count
        });
        Writer { is_stopped, task }
    }

    pub async fn stop(self) -> i64 {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.task.await.unwrap()
    }
}

async fn become_secure(has_static_voters: bool) {
    let mut rolling = Rolling::start(has_static_voters).await;
    let (plain, secure) = (cluster(&rolling.plain, Properties::new()), rolling.secure_cluster());
    let old = Writer::start(&plain);
    rolling.roll(Stage::BothOpen, &plain).await;
    let new = Writer::start(&secure);
    rolling.roll(Stage::SecureUsed, &secure).await;
    let written_plain = old.stop().await;
    rolling.roll(Stage::SecureOnly, &secure).await;
    let is_renewal = |line: &str| line.contains("\"User:node\"") && line.contains("reauthentication");
    let audit = || {
        rolling.nodes.iter().map(|node| fs::read_to_string(node.path("audit")).unwrap()).collect::<String>()
    };
    WAIT.until_async(async || audit().lines().any(is_renewal)).await;
    let written_secure = new.stop().await;
    assert!(written_plain > 0 && written_secure > 0);

    let wanted = [0, 1, 2].map(|partition| (types::TopicPartition { topic: "events".into(), partition }, -1));
    let stored: i64 =
        Admin::new(secure).offsets(&wanted).await.unwrap().into_values().map(Result::unwrap).sum();
    assert_eq!(stored, written_plain + written_secure);
}

#[tokio::test]
async fn a_cluster_with_dynamic_voters_becomes_secure() {
    become_secure(false).await;
}

#[tokio::test]
async fn a_cluster_with_static_voters_becomes_secure() {
    become_secure(true).await;
}
