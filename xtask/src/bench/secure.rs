//! The benchmarks of TLS and SASL. The broker has a secure listener beside its plain one, with a self-signed certificate.

use std::time::Duration;
use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};
use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{RSA_PSS_SHA256, RsaKeyPair};
use rcgen::{CertificateParams, KeyPair, SignatureAlgorithm};

use super::MeasuredSystem;
use super::floor::Floor;
use super::loads::{GIB, broker};
use super::run::{Bench, Figure, Seen, less, measured, more, thread_cpu_time};
use crate::subject::{Subject, free_port};

pub const ECDSA: &SignatureAlgorithm = &rcgen::PKCS_ECDSA_P256_SHA256;
pub const RSA: &SignatureAlgorithm = &rcgen::PKCS_RSA_SHA256;
/// The most plain bytes in one TLS record.
const RECORD: usize = 16 << 10;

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
        key: &'static SignatureAlgorithm,
    ) -> Result<Option<SecureBroker>> {
        let Some(settings) = bench.settings(party)? else { return Ok(None) };
        let key = KeyPair::generate_for(key)?;
        let certificate = CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&key)?;
        let store = settings.folder.join("server.pem");
        fs::create_dir_all(&settings.folder)?;
        fs::write(&store, key.serialize_pem() + &certificate.pem())?;
        let [address, controller] = [free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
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
    // Java compiles its fast cipher code late, so the warm-up is as long as the measurement.
    broker.load(bench, "produce", &[("bytes", bytes.to_string())])?;
    let (_, cpu) = broker.load(bench, "produce", &[("bytes", bytes.to_string())])?;
    broker.subject.stop()?;
    Ok(vec![less("broker CPU", cpu * GIB / bytes as f64, "s/GiB")])
}

pub fn fetch(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let bytes = bench.sizes.bytes;
    let options = [("bytes", bytes.to_string())];
    let Some(broker) = SecureBroker::start(bench, party, "SSL", ECDSA)? else {
        fs::write(bench.floor_file()?, vec![7; usize::try_from(bytes)?])?;
        let floor = Floor::start(bench, "copy")?;
        let (_, cpu) = floor.measured(|| bench.load(&floor.address, "fetch", &[("topic", String::new())]))?;
        return Ok(vec![less("broker CPU", (cpu + cipher_seconds(bytes)?) * GIB / bytes as f64, "s/GiB")]);
    };
    bench.load(&broker.subject.settings.bootstrap(), "produce", &options)?;
    broker.load(bench, "fetch", &options)?;
    let (seen, cpu) = broker.load(bench, "fetch", &options)?;
    broker.subject.stop()?;
    Ok(vec![less("broker CPU", cpu * GIB / seen.number("bytes")?, "s/GiB")])
}

/// The CPU seconds that AES-128-GCM needs to encrypt `bytes` bytes in full TLS records.
fn cipher_seconds(bytes: u64) -> Result<f64> {
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &[1; 16])?);
    let mut record = vec![7; RECORD];
    let began = thread_cpu_time()?;
    for _ in 0..bytes / RECORD as u64 {
        let nonce = Nonce::assume_unique_for_key([0; 12]);
        let _tag = key.seal_in_place_separate_tag(nonce, Aad::from([0; 5]), &mut record)?;
    }
    Ok((thread_cpu_time()? - began).as_secs_f64())
}

pub fn logins(bench: &Bench, party: MeasuredSystem, key: &'static SignatureAlgorithm) -> Result<Vec<Figure>> {
    let figure = |per_second| vec![more("connections per CPU second", per_second, "1/s")];
    let Some(broker) = SecureBroker::start(bench, party, "SASL_SSL", key)? else {
        return Ok(if key == RSA { figure(rsa_signatures_per_second()?) } else { Vec::new() });
    };
    bench.load(&broker.subject.settings.bootstrap(), "adduser", &[])?;
    let options = |seconds: u64| [("connections", "8".to_owned()), ("seconds", seconds.to_string())];
    broker.load(bench, "logins", &options(bench.sizes.seconds))?;
    let (seen, cpu) = broker.load(bench, "logins", &options(bench.sizes.seconds / 4 + 1))?;
    broker.subject.stop()?;
    Ok(figure(seen.number("count")? / cpu))
}

fn rsa_signatures_per_second() -> Result<f64> {
    const SIGNATURES: u32 = 2000;
    let key = RsaKeyPair::generate(KeySize::Rsa2048)?;
    let (random, mut signature) = (aws_lc_rs::rand::SystemRandom::new(), vec![0; key.public_modulus_len()]);
    let began = thread_cpu_time()?;
    for _ in 0..SIGNATURES {
        key.sign(&RSA_PSS_SHA256, &random, b"handshake", &mut signature)?;
    }
    Ok(f64::from(SIGNATURES) / (thread_cpu_time()? - began).as_secs_f64())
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
    p99_ms()?;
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
