//! The connections between three real nodes: clients cannot use them up, their password changes by the steps of
//! docs/security/secure-cluster.md, and a node reports when a new one would fail.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use client::protocol::extensions::findings::{Impact, Report};
use client::protocol::extensions::{client_ids, status};
use client::{Admin, Cluster};
use cluster_jobs::users;
use testkit::{ChildNode, free_port};
use tls::Properties;

use super::node::{WAIT, cluster, launch, until_logged, with};
use super::rolling::Writer;
use crate::nodes::PROGRAM;

const PLAIN: &str = "PLAIN";
const SCRAM: &str = "SCRAM-SHA-512";
const SCRAM_NUMBER: i8 = 2;

struct Three {
    nodes: [ChildNode; 3],
    ports: [u16; 3],
    controller_ports: [u16; 3],
}

impl Three {
    async fn start(settings: &str) -> Three {
        let [ports, controller_ports] = [(); 2].map(|()| [(); 3].map(|()| free_port()));
        let mut three = Three { nodes: Default::default(), ports, controller_ports };
        for index in 0..3 {
            let properties = three.properties(index, settings);
            let mut format = Command::new(PROGRAM);
            format.args(["storage", "format", "-t", "QmFybmFiYXMgdGVzdCBvbg", "-c"]);
            format.arg(three.nodes[index].configure(&properties));
            for user in ["old", "admin"] {
                format.arg("--add-scram").arg(format!("{SCRAM}=[name={user},password={user}-secret]"));
            }
            let output = format.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            launch(&mut three.nodes[index], &properties);
        }
        for node in &three.nodes {
            until_logged(node, "is ready", 1).await;
        }
        three
    }

    fn properties(&self, index: usize, settings: &str) -> String {
        let [a, b, c] = self.controller_ports;
        format!(
            "node.id={index}\nlisteners=SHARED://127.0.0.1:{},CONTROLLER://127.0.0.1:{}\n\
             inter.broker.listener.name=SHARED\ncontroller.quorum.voters=0@127.0.0.1:{a},1@127.0.0.1:{b},2@127.0.0.1:{c}\n\
             min.insync.replicas=2\ndefault.replication.factor=3\nnum.partitions=3\nreplica.fetch.wait.max.ms=100\n{settings}",
            self.ports[index], self.controller_ports[index]
        )
    }

    async fn restart(&mut self, index: usize, settings: &str) {
        let properties = self.properties(index, settings);
        launch(&mut self.nodes[index], &properties);
        until_logged(&self.nodes[index], "is ready", 1).await;
    }

    async fn roll(&mut self, settings: &str, cluster: &Cluster) {
        for index in 0..3 {
            self.restart(index, settings).await;
            self.until_in_sync(cluster).await;
        }
    }

    /// Asks every broker, because one may not know yet that another has left.
    async fn until_in_sync(&self, cluster: &Cluster) {
        for port in self.ports {
            let mut options = cluster.config().clone();
            options.bootstrap_servers = vec![format!("127.0.0.1:{port}")];
            let admin = Admin::new(Cluster::new(options));
            let is_in_sync = async || {
                let Ok(answer) = admin.metadata(Some(&["events"])).await else { return false };
                let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.filter(|partition| partition.isr_nodes.len() == 3).count() == 3
            };
            WAIT.until_async(async || is_in_sync().await.then_some(()).ok_or_else(|| self.logs())).await;
        }
    }

    fn logs(&self) -> String {
        self.nodes.iter().map(|node| node.process().log()).collect()
    }

    /// Waits until a node has a finding of this kind, or until it has none.
    async fn until_finding(
        &self,
        cluster: &Cluster,
        index: usize,
        kind: &str,
        is_raised: bool,
    ) -> Option<Report> {
        let ask = async || {
            let connection = cluster.connect(&format!("127.0.0.1:{}", self.ports[index])).await.ok()?;
            let response = connection.call(&status::request("", &[status::FINDINGS])).await.ok()?;
            let mut reports = status::values(&response, status::FINDINGS).filter_map(Report::decode);
            Some(reports.find(|report| report.kind == kind)).filter(|found| found.is_some() == is_raised)
        };
        WAIT.until_async(async || ask().await.ok_or_else(|| self.logs())).await
    }
}

/// Opens connections that send one request, until the node refuses one. Then adds some that send nothing.
fn leak(port: u16) -> Vec<TcpStream> {
    const API_VERSIONS: &[u8] = b"\0\0\0\x0e\0\x12\0\0\0\0\0\x01\0\x04leak";
    let mut sockets = Vec::new();
    loop {
        let mut socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        if socket.write_all(API_VERSIONS).and_then(|()| socket.read_exact(&mut [0; 4])).is_err() {
            break;
        }
        sockets.push(socket);
        assert!(sockets.len() < 400, "the node has no limit");
    }
    sockets.extend((0..30).map(|_| TcpStream::connect(("127.0.0.1", port)).unwrap()));
    sockets
}

#[tokio::test]
async fn a_follower_returns_while_clients_have_used_up_the_limits() {
    const PLAINTEXT: &str = "listener.security.protocol.map=SHARED:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
    let mut three = Three::start(&format!("{PLAINTEXT}max.connections=20")).await;
    let properties = three.properties(1, &format!("{PLAINTEXT}barnabas.shards=2"));
    let mut limited = Command::new("sh");
    three.nodes[1]
        .start(limited.args(["-c", "ulimit -n 400 && exec \"$0\" server \"$1\"", PROGRAM]), &properties);
    until_logged(&three.nodes[1], "is ready", 1).await;
    let operator = cluster(&three.ports, with(Properties::new(), &[("client.id", client_ids::ADMIN)]));
    let writer = Writer::start(&operator);
    three.until_in_sync(&operator).await;
    writer.stop().await;

    three.nodes[2].stop_with(rustix::process::Signal::TERM);
    // The controller listeners share the limits.
    let leaked = [three.ports[0], three.ports[1], three.controller_ports[0]].map(leak);
    three.restart(2, PLAINTEXT).await;
    three.until_in_sync(&operator).await;
    // Connections that were in use during the first leak may have been closed since.
    let more = [three.ports[0], three.ports[1]].map(leak);
    for (index, cause) in [(0, "max.connections is reached: 20"), (1, "ulimit -n")] {
        let finding = three.until_finding(&operator, index, "clients_refused", true).await.unwrap().finding;
        assert!(finding.cause.contains(cause) && finding.evidence.contains("from 127.0.0.1"), "{finding:?}");
    }
    drop((leaked, more));
    three.until_finding(&operator, 0, "clients_refused", false).await;
}

fn jaas(mechanism: &str, user: &str) -> String {
    let module = if mechanism == PLAIN { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    format!("org.apache.kafka.common.security.{module} required username={user} password=\"{user}-secret\"")
}

/// The nodes log in as `user`, and accept `accepted`. The first mechanism is that of brokers, the second of controllers.
fn secured(mechanisms: [&str; 2], user: &str, accepted: &[&str]) -> String {
    let mut text = format!(
        "listener.security.protocol.map=SHARED:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:admin;User:{}\nsasl.mechanism.inter.broker.protocol={}\nsasl.mechanism.controller.protocol={}\n",
        accepted.join(";User:"),
        mechanisms[0],
        mechanisms[1]
    );
    for (listener, mechanism) in ["shared", "controller"].into_iter().zip(mechanisms) {
        let mut line = jaas(mechanism, user);
        if mechanism == PLAIN {
            line.extend(
                accepted.iter().chain(&["admin"]).map(|name| format!(" user_{name}=\"{name}-secret\"")),
            );
        }
        text += &format!("listener.name.{listener}.sasl.enabled.mechanisms={mechanism}\n");
        text += &format!("listener.name.{listener}.{}.sasl.jaas.config={line};\n", mechanism.to_lowercase());
    }
    text
}

async fn change_password(mechanisms: [&str; 2], refusing: &str) {
    const KIND: &str = "new_connections_fail";
    let mut three = Three::start(&secured(mechanisms, "old", &["old"])).await;
    let login = jaas(mechanisms[0], "admin") + ";";
    let security = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", mechanisms[0]),
        ("sasl.jaas.config", &login),
    ];
    let cluster = cluster(&three.ports, with(Properties::new(), &security));
    let admin = Admin::new(cluster.clone());
    let writer = Writer::start(&cluster);
    three.until_in_sync(&cluster).await;

    // The mistake: the password changes in place.
    users::set_password(&admin, "old", SCRAM_NUMBER, "other", None).await.unwrap();
    let finding = three.until_finding(&cluster, 0, KIND, true).await.unwrap().finding;
    assert!(finding.impact == Impact::FailsAtRestart && finding.summary.contains(refusing), "{finding:?}");
    assert_eq!(finding.command, "barnabas users add old");
    let file = three.nodes[0].path("admin.properties");
    std::fs::write(&file, security.map(|(key, value)| format!("{key}={value}\n")).concat()).unwrap();
    let mut maintenance = Command::new(PROGRAM);
    maintenance.args(["broker", "maintenance", "1", "--dry-run", "--command-config"]).arg(file);
    maintenance.arg(format!("--bootstrap-server=127.0.0.1:{}", three.ports[0]));
    // The writer and the connections need the runtime meanwhile.
    let output = tokio::task::spawn_blocking(move || maintenance.output()).await.unwrap().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("A restart would fail"), "{output:?}");
    users::set_password(&admin, "old", SCRAM_NUMBER, "old-secret", None).await.unwrap();
    for index in 0..3 {
        three.until_finding(&cluster, index, KIND, false).await;
    }

    users::set_password(&admin, "new", SCRAM_NUMBER, "new-secret", None).await.unwrap();
    three.roll(&secured(mechanisms, "old", &["old", "new"]), &cluster).await;
    for (user, accepted) in [("new", &["old", "new"][..]), ("new", &["new"])] {
        assert!(!three.logs().contains("cannot open a new connection"), "{}", three.logs());
        three.roll(&secured(mechanisms, user, accepted), &cluster).await;
    }
    users::delete(&admin, "old", SCRAM_NUMBER).await.unwrap();

    let written = writer.stop().await;
    let wanted = [0, 1, 2].map(|partition| (types::TopicPartition { topic: "events".into(), partition }, -1));
    let stored: i64 = admin.offsets(&wanted).await.unwrap().into_values().map(Result::unwrap).sum();
    assert_eq!(stored, written);
    assert!(!three.logs().contains("failed login"), "{}", three.logs());
}

#[tokio::test]
async fn the_password_changes_with_scram_between_brokers_and_plain_to_controllers() {
    change_password([SCRAM, PLAIN], "to broker").await;
}

#[tokio::test]
async fn the_password_changes_with_plain_between_brokers_and_scram_to_controllers() {
    change_password([PLAIN, SCRAM], "to controller").await;
}
