//! The benchmarks of TLS and SASL. The broker has a secure listener beside its plain one, with a self-signed certificate.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};
use testkit::free_port;

use super::MeasuredSystem;
use super::loads::{GIB, broker};
use super::run::{Bench, Figure, Seen, less, measured, more, warm_up};
use crate::bench::warm_up::warm_up_longer;
use crate::support::install::{self, quietly};
use crate::support::subject::Subject;

/// Java would choose AES-256, which costs more.
pub const CIPHER: (&str, &str) = ("ssl.cipher.suites", "TLS_AES_128_GCM_SHA256");
/// The kinds of keys, as arguments of `openssl req -newkey`.
pub const ECDSA: &str = "ec -pkeyopt ec_paramgen_curve:P-256";
pub const RSA: &str = "rsa:2048";

struct SecureBroker {
    subject: Subject,
    /// The address of the secure listener.
    address: String,
}

impl SecureBroker {
    /// Starts a broker with a topic of six partitions. `None` for the floor.
    fn start(
        bench: &Bench,
        party: MeasuredSystem,
        protocol: &str,
        key: &str,
    ) -> Result<Option<SecureBroker>> {
        let Some(settings) = bench.settings(party)? else { return Ok(None) };
        let store = write_key_store(&settings.folder, key)?;
        let [address, controller] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
        let plain = settings.bootstrap();
        let login = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
        let settings = settings
            .property(
                "listeners",
                format!("PLAINTEXT://{plain},SECURE://{address},CONTROLLER://{controller}"),
            )
            .property("controller.quorum.bootstrap.servers", controller)
            .property(
                "listener.security.protocol.map",
                format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:{protocol}"),
            )
            .property("socket.listen.backlog.size", 1024)
            .property(CIPHER.0, CIPHER.1)
            .property("ssl.keystore.type", "PEM")
            .property("ssl.keystore.location", store.display())
            .property("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .property("listener.name.secure.scram-sha-256.sasl.jaas.config", login);
        Ok(Some(SecureBroker { subject: broker(bench, &settings, 6)?, address }))
    }

    /// Runs a load at the secure listener. Returns its figures and the broker's CPU seconds.
    fn load(&self, bench: &Bench, load: &str, options: &[(&str, String)]) -> Result<(Seen, f64)> {
        let options = [options, &[("tls", "true".to_owned())]].concat();
        measured(&self.subject, || bench.load(&self.address, load, &options))
    }
}

pub fn produce(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(broker) = SecureBroker::start(bench, party, "SSL", ECDSA)? else { return Ok(Vec::new()) };
    let bytes = bench.sizes.bytes;
    warm_up(&broker.subject, || broker.load(bench, "produce", &[("bytes", (bytes / 8).to_string())]))?;
    let (_, cpu) = broker.load(bench, "produce", &[("bytes", bytes.to_string())])?;
    broker.subject.stop()?;
    Ok(vec![less("broker CPU", cpu * GIB / bytes as f64, "s/GiB")])
}

pub fn fetch(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let bytes = bench.sizes.bytes;
    let options = [("bytes", bytes.to_string())];
    let Some(broker) = SecureBroker::start(bench, party, "SSL", ECDSA)? else {
        return Ok(Vec::new());
    };
    bench.load(&broker.subject.settings.bootstrap(), "produce", &options)?;
    warm_up(&broker.subject, || broker.load(bench, "fetch", &options))?;
    let (seen, cpu) = broker.load(bench, "fetch", &options)?;
    broker.subject.stop()?;
    Ok(vec![less("broker CPU", cpu * GIB / seen.number("bytes")?, "s/GiB")])
}

/// Writes a new key and its self-signed certificate into one PEM file. Returns its path.
pub fn write_key_store(folder: &Path, key: &str) -> Result<PathBuf> {
    install::debian("openssl")?;
    fs::create_dir_all(folder)?;
    let line = format!(
        "req -x509 -newkey {key} -nodes -keyout server.key -out server.crt -days 365 -subj /CN=bench \
         -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    );
    quietly(Command::new("openssl").args(line.split_whitespace()).current_dir(folder))?;
    let store = folder.join("server.pem");
    fs::write(&store, [fs::read(folder.join("server.key"))?, fs::read(folder.join("server.crt"))?].concat())?;
    Ok(store)
}

pub fn logins(bench: &Bench, party: MeasuredSystem, key: &str) -> Result<Vec<Figure>> {
    let Some(broker) = SecureBroker::start(bench, party, "SASL_SSL", key)? else {
        return Ok(Vec::new());
    };
    bench.load(&broker.subject.settings.bootstrap(), "adduser", &[])?;
    let options = |seconds: u64| [("connections", "8".to_owned()), ("seconds", seconds.to_string())];
    let pass = || broker.load(bench, "logins", &options(bench.sizes.seconds));
    warm_up_longer(&[broker.subject.process.id()], pass)?;
    let (seen, cpu) = broker.load(bench, "logins", &options(bench.sizes.seconds / 4 + 1))?;
    broker.subject.stop()?;
    Ok(vec![more("connections per CPU second", seen.number("count")? / cpu, "1/s")])
}

pub fn idle(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(broker) = SecureBroker::start(bench, party, "SSL", ECDSA)? else { return Ok(Vec::new()) };
    let count = bench.sizes.members * 10;
    let resident = |count: u64| {
        let options = [("count", count.to_string()), ("process", broker.subject.process.id().to_string())];
        broker.load(bench, "idle", &options)?.0.number("bytes")
    };
    let before = resident(1)?;
    let each = (resident(count)? - before) / count as f64;
    broker.subject.stop()?;
    Ok(vec![less("resident, each", each / 1024.0, "KiB")])
}

pub fn slow_handshakes(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(broker) = SecureBroker::start(bench, party, "SSL", ECDSA)? else { return Ok(Vec::new()) };
    let seconds = bench.sizes.seconds / 2;
    let p99_ms = || -> Result<f64> {
        let options = [("rate", "3000".to_owned()), ("seconds", seconds.to_string())];
        Ok(broker.load(bench, "endtoend", &options)?.0.number("p99")? / 1000.0)
    };
    warm_up(&broker.subject, p99_ms)?;
    let before = p99_ms()?;
    let options = [("connections", bench.sizes.members.to_string()), ("seconds", (seconds + 8).to_string())];
    let (beside, slow) = thread::scope(|scope| {
        // Otherwise the slow clients' own cryptography delays the client that measures.
        let slow = scope.spawn(|| bench.load_when_idle(&broker.address, "slow", &options));
        thread::sleep(Duration::from_secs(5));
        (p99_ms(), slow.join())
    });
    let completed = slow.map_err(|_| anyhow!("the slow clients' thread panicked"))??.number("count")?;
    ensure!(completed > 0.0, "no slow handshake has completed");
    broker.subject.stop()?;
    Ok(vec![less("end-to-end p99 before", before, "ms"), less("end-to-end p99 beside", beside?, "ms")])
}
