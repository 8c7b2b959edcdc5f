//! `cargo xtask interop kerberos`: three nodes with GSSAPI on all listeners, a real KDC, and the clients of Kafka and Barnabas.
//! `BARNABAS_BINARY` must name a build with the feature `gssapi`.

mod garbage;
mod kdc;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use kdc::{Kdc, REALM};

use crate::support::install;
use crate::support::quorum_nodes::{Nodes, Voters};
use crate::support::shell::{cargo, root};
use crate::support::subject::{self, Kind};

const HOUR: Duration = Duration::from_secs(3600);
/// The nodes' tickets expire during the test.
const NODE_TICKET_LIFE: Duration = Duration::from_secs(30);
const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required";
const PROPERTIES: &[(&str, &str)] = &[
    ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"),
    ("inter.broker.listener.name", "PLAINTEXT"),
    ("sasl.kerberos.service.name", "kafka"),
    ("sasl.kerberos.principal.to.local.rules", "RULE:[2:$1](kafka),RULE:[1:$1@$0](.*@BARNABAS.TEST)s/@.*//L"),
    ("min.insync.replicas", "3"),
];

struct Trial {
    folder: PathBuf,
    binary: PathBuf,
    kdc: Kdc,
    nodes: Nodes,
}

pub fn run() -> Result<()> {
    install::packages(&[
        ("krb5kdc", "krb5-kdc"),
        ("kadmin.local", "krb5-admin-server"),
        ("kinit", "krb5-user"),
    ])?;
    let mut trial = Trial::start(build()?)?;
    let alice = trial.kdc.add("Alice", HOUR)?;
    let with_keytab = trial.client("alice", "kafka", &keytab_line("Alice", &alice))?;
    trial.replicate("first", &with_keytab)?;
    trial.expect_entry(&["User:alice", "GSSAPI"])?;
    trial.expect_entry(&["User:kafka", "CONTROLLER"])?;
    println!("ok: our client logs in with a keytab, and the nodes log in to each other");

    let with_tickets_since = Instant::now();
    trial.accept_other_clients()?;
    trial.refuse_wrong_principals(&alice)?;
    garbage::send(&trial.nodes.node(1)?.settings.bootstrap())?;
    trial.nodes.check()?;
    println!("ok: random tokens are refused");

    std::thread::sleep(NODE_TICKET_LIFE.saturating_sub(with_tickets_since.elapsed()));
    trial.kdc.change_key("kafka/localhost", &trial.folder.join("kdc/kafka-localhost.keytab"))?;
    let node = trial.nodes.node(3)?;
    node.stop()?;
    node.start()?;
    trial.replicate("second", &with_keytab)?;
    println!("ok: the nodes get new tickets, and take a new key from their keytab");

    trial.kdc.stop();
    expect_failure(trial.ours("kafka-topics --list", &with_keytab), "Cannot contact any KDC")?;
    println!("kerberos: all checks passed");
    Ok(())
}

/// Builds into a folder of its own, so that the release binary stays one without Kerberos.
fn build() -> Result<PathBuf> {
    if std::env::var_os("BARNABAS_BINARY").is_some() {
        return subject::binary();
    }
    // The ordinary binary formats the nodes.
    subject::build(Kind::Barnabas)?;
    install::kerberos_headers()?;
    let options = ["--package", "barnabas", "--features", "gssapi", "--target-dir", "target/gssapi"];
    cargo(&[&["clippy"], &options[..], &["--", "-D", "warnings"]].concat())?;
    cargo(&[&["build"], &options[..]].concat())?;
    Ok(root().join("target/gssapi/debug/barnabas"))
}

fn keytab_line(principal: &str, keytab: &Path) -> String {
    format!(
        "{MODULE} useKeyTab=true storeKey=true keyTab=\"{}\" principal=\"{principal}@{REALM}\";",
        keytab.display()
    )
}

fn expect_failure(outcome: Result<String>, part: &str) -> Result<()> {
    match outcome {
        Ok(output) => bail!("expected a failure with `{part}`, but the command printed: {output}"),
        Err(error) if error.to_string().contains(part) => Ok(()),
        Err(error) => bail!("expected a failure with `{part}`, but got: {error}"),
    }
}

impl Trial {
    /// The nodes get their JAAS file and the Kerberos configuration as Kafka does, through `KAFKA_OPTS`.
    fn start(binary: PathBuf) -> Result<Trial> {
        let folder = root().join("target/kerberos");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let kdc = Kdc::start(&folder.join("kdc"))?;
        let keytab = kdc.add("kafka/localhost", NODE_TICKET_LIFE)?;
        fs::write(
            folder.join("jaas.conf"),
            format!("KafkaServer {{ {} }};", keytab_line("kafka/localhost", &keytab)),
        )?;
        let (script, place) = (folder.join("node.sh"), folder.display());
        let text = format!(
            "#!/bin/sh\nunset KRB5_CONFIG\nexport KRB5RCACHEDIR='{place}'\nexport KAFKA_OPTS='-Djava.security.krb5.conf={} \
             -Djava.security.auth.login.config={place}/jaas.conf'\nexec '{}' \"$@\"\n",
            kdc.configuration().display(),
            binary.display()
        );
        fs::write(&script, text)?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
        let mut nodes = Nodes::format(&folder, &[Kind::Barnabas; 3], Voters::Static, &[])?;
        for node in &mut nodes.0 {
            let settings = &mut node.settings;
            // The host of a service principal is the name that the client connects to.
            for (_, value) in settings.properties.iter_mut().filter(|(key, _)| key != "listeners") {
                *value = value.replace("127.0.0.1", "localhost");
            }
            let audit = settings.folder.join("audit.log");
            settings.properties.push(("barnabas.audit.file".to_owned(), audit.display().to_string()));
            settings
                .properties
                .extend(PROPERTIES.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())));
            settings.program = Some(script.clone());
        }
        nodes.0.iter_mut().try_for_each(|node| node.start())?;
        Ok(Trial { folder, binary, kdc, nodes })
    }

    fn accept_other_clients(&mut self) -> Result<()> {
        let bob = self.kdc.add("bob", HOUR)?;
        let with_cache = self.client("cache", "kafka", &format!("{MODULE} useTicketCache=true;"))?;
        expect_failure(self.ours("kafka-topics --list", &with_cache), "Run kinit")?;
        self.kdc.kinit("bob", &bob)?;
        ensure!(self.ours("kafka-topics --list", &with_cache)?.contains("first"), "the topic is not listed");
        self.expect_entry(&["User:bob"])?;
        println!("ok: our client logs in with the ticket cache");

        let of_java = self.client("java", "kafka", &keytab_line("java", &self.kdc.add("java", HOUR)?))?;
        ensure!(self.list_with_java(&of_java)?.contains("first"), "Kafka's tool does not list the topic");
        self.expect_entry(&["User:java"])?;
        println!("ok: Kafka's Java client logs in");
        Ok(())
    }

    fn refuse_wrong_principals(&mut self, alice: &Path) -> Result<()> {
        const REFUSED: &str = "invalid credentials with SASL mechanism GSSAPI";
        let stranger = keytab_line("mallory/localhost", &self.kdc.add("mallory/localhost", HOUR)?);
        let stranger = self.client("mallory", "kafka", &stranger)?;
        expect_failure(self.ours("kafka-topics --list", &stranger), REFUSED)?;
        expect_failure(self.list_with_java(&stranger), REFUSED)?;
        self.expect_entry(&["mallory/localhost", "no rule"])?;
        for (service, principal, part) in [
            ("mallory", "Alice", REFUSED),
            ("unknown", "Alice", "not found in Kerberos database"),
            ("kafka", "bob", "Check keyTab and principal"),
        ] {
            let client = self.client("wrong", service, &keytab_line(principal, alice))?;
            expect_failure(self.ours("kafka-topics --list", &client), part)?;
        }
        println!(
            "ok: a principal without a rule, a ticket for another service and a wrong keytab are refused"
        );
        Ok(())
    }

    /// Writes to a new topic that has a leader on each node, and needs all replicas for each record.
    fn replicate(&mut self, topic: &str, client: &Path) -> Result<()> {
        let create = format!(
            "kafka-topics --create --if-not-exists --topic {topic} --replica-assignment 1:2:3,2:3:1,3:1:2"
        );
        let mut create = self.tool(&create, client);
        self.nodes.until("the topic", |_| install::quietly(&mut create).map(Some))?;
        let records = self.folder.join("records");
        fs::write(&records, (0..30).map(|key| format!("{key}\tvalue\n")).collect::<String>())?;
        let produce =
            format!("kafka-console-producer --topic {topic} --sync --reader-property parse.key=true");
        install::quietly(self.tool(&produce, client).stdin(fs::File::open(records)?))?;
        let offsets = self.ours(&format!("kafka-get-offsets --topic {topic}"), client)?;
        let counts: Vec<u32> =
            offsets.lines().filter_map(|line| line.rsplit(':').next()?.parse().ok()).collect();
        ensure!(counts.iter().sum::<u32>() == 30 && !counts.contains(&0), "records are missing:\n{offsets}");
        Ok(())
    }

    /// Waits for an entry with all these parts in the audit log of a node.
    fn expect_entry(&mut self, parts: &[&str]) -> Result<()> {
        self.nodes.until(&format!("an audit entry with {parts:?}"), |nodes| {
            let logs = nodes.0.iter().map(|node| fs::read_to_string(node.settings.folder.join("audit.log")));
            let text = logs.collect::<Result<String, _>>()?;
            Ok(text.lines().any(|line| parts.iter().all(|part| line.contains(part))).then_some(()))
        })
    }

    /// Writes the properties of a client.
    fn client(&self, name: &str, service: &str, jaas: &str) -> Result<PathBuf> {
        let path = self.folder.join(format!("{name}.properties"));
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name={service}\nsasl.jaas.config={jaas}\n"
        );
        fs::write(&path, text)?;
        Ok(path)
    }

    fn connect(&self, command: &mut Command, client: &Path) {
        let servers = self.nodes.bootstrap(None).replace("127.0.0.1", "localhost");
        command.args(["--bootstrap-server", &servers, "--command-config"]).arg(client);
    }

    fn tool(&self, line: &str, client: &Path) -> Command {
        let mut command = Command::new("timeout");
        command.arg("150").arg(&self.binary).args(line.split(' '));
        command.env("KRB5_CONFIG", self.kdc.configuration()).env_remove("KRB5CCNAME");
        self.connect(&mut command, client);
        command
    }

    fn ours(&self, line: &str, client: &Path) -> Result<String> {
        install::quietly(&mut self.tool(line, client))
    }

    fn list_with_java(&self, client: &Path) -> Result<String> {
        let mut settings = self.nodes.0[0].settings.clone();
        settings.java.push(format!("-Djava.security.krb5.conf={}", self.kdc.configuration().display()));
        let mut command = settings.kafka("org.apache.kafka.tools.TopicCommand")?;
        self.connect(command.arg("--list"), client);
        install::quietly(&mut command)
    }
}
