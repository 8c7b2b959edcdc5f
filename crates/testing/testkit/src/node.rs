//! A whole node on threads of the test's process.

use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use client::{Cluster, Properties};
use server::configuration::ConfigurationValues;
use server::services::NodeHandle;
use tempfile::TempDir;

use crate::free_port;

/// A node that stops when this is dropped.
pub struct TestNode {
    handle: Arc<NodeHandle>,
    thread: Option<JoinHandle<()>>,
    is_secured: bool,
    configuration: Arc<ConfigurationValues>,
    folder: TempDir,
}

impl TestNode {
    pub fn start() -> TestNode {
        TestNode::start_with(&[])
    }

    /// A node with an authorizer, whose clients log in with PLAIN. `admin` is a super user, and `ann` and `bob` have no
    /// rights. The password of each is the name followed by `-secret`.
    pub fn secured(settings: &[(&str, &str)]) -> TestNode {
        let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="admin"
            password="admin-secret" user_admin="admin-secret" user_ann="ann-secret" user_bob="bob-secret";"#;
        let own = [
            ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
            ("inter.broker.listener.name", "PLAINTEXT"),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("listener.name.plaintext.plain.sasl.jaas.config", jaas),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", "User:admin;User:ANONYMOUS"),
            ("connection.failed.authentication.delay.ms", "0"),
        ];
        let mut node = TestNode::start_with(&[&own, settings].concat());
        node.is_secured = true;
        node
    }

    /// Returns when the node is ready.
    pub fn start_with(settings: &[(&str, &str)]) -> TestNode {
        let folder = TempDir::new().unwrap();
        let mut given = ConfigurationValues::standard(folder.path());
        let listeners =
            format!("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", free_port(), free_port());
        let own = [
            ("listeners", listeners.as_str()),
            ("barnabas.metrics.listener", ""),
            ("barnabas.shards", "1"),
            ("log.flush.interval.messages", "9223372036854775807"),
            ("offsets.topic.num.partitions", "3"),
            ("transaction.state.log.num.partitions", "3"),
        ];
        for (key, value) in own.iter().chain(settings) {
            given.add_override(&format!("{key}={value}")).unwrap();
        }
        given.resolve().unwrap();
        let configuration = Arc::new(given);
        let (handle, thread) = spawn(Arc::clone(&configuration));
        TestNode { handle, thread: Some(thread), is_secured: false, configuration, folder }
    }

    /// Stops the node, calls `while_down` with its data directory, and starts it on the same ports.
    pub fn restart(&mut self, while_down: impl FnOnce(&Path)) {
        self.stop();
        while_down(self.folder.path());
        let (handle, thread) = spawn(Arc::clone(&self.configuration));
        self.handle = handle;
        self.thread = Some(thread);
    }

    fn stop(&mut self) {
        self.handle.stop();
        let _ = self.thread.take().map(JoinHandle::join);
    }

    /// `host:port`.
    pub fn bootstrap(&self) -> String {
        self.handle.address("PLAINTEXT").unwrap()
    }

    /// The properties of a client that may do everything.
    pub fn properties(&self) -> Properties {
        self.handle.own_login().unwrap()
    }

    /// A client that may do everything.
    pub async fn cluster(&self) -> Cluster {
        Cluster::from_properties(&self.properties()).unwrap()
    }

    /// The properties of a schema registry for this node, on a free port.
    pub fn registry_properties(&self, more: &[(&str, &str)]) -> Properties {
        let own = [("listeners", "http://127.0.0.1:0"), ("kafkastore.timeout.ms", "100000")];
        let own = own.iter().chain(more).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        self.properties()
            .into_iter()
            .map(|(key, value)| (format!("kafkastore.{key}"), value))
            .chain(own)
            .collect()
    }

    /// The node as a cluster of a gateway, whose callers log in if the node is secured.
    pub fn target(&self) -> gateway::Target {
        let mut properties = Properties::from([("bootstrap.servers".to_owned(), self.bootstrap())]);
        if self.is_secured {
            properties.insert("security.protocol".to_owned(), "SASL_PLAINTEXT".to_owned());
        }
        let mut target = gateway::Target::new("test", properties).unwrap();
        let (handle, own) = (Arc::clone(&self.handle), self.properties());
        target.metrics = Some(Arc::new(move |out| handle.metrics(out)));
        target.own_login = Some(Arc::new(move || Ok(own.clone())));
        target
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Returns when the node is ready.
fn spawn(given: Arc<ConfigurationValues>) -> (Arc<NodeHandle>, JoinHandle<()>) {
    let (send_handle, handles) = mpsc::channel();
    let (send_ready, ready) = mpsc::channel();
    let thread = std::thread::spawn(move || {
        let services = |handle: &Arc<NodeHandle>| {
            send_handle.send(Arc::clone(handle)).unwrap();
            Ok(Vec::new())
        };
        server::node::run_as_guest(&given, &services, &|| send_ready.send(()).unwrap()).unwrap();
    });
    ready.recv().expect("the node starts");
    (handles.recv().unwrap(), thread)
}
