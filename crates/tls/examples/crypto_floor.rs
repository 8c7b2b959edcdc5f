//! Measures the cryptography alone, with the library that the broker uses. `cargo xtask bench` shows these figures as
//! the lower bounds of its TLS loads.

use std::time::Duration;

use anyhow::{Result, bail};
use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{RSA_PSS_SHA256, RsaKeyPair};

/// The most plain bytes in one TLS record.
const RECORD: usize = 16 << 10;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["cipher", bytes] => println!("{}", cipher_seconds(bytes.parse()?)?),
        ["rsa"] => println!("{}", rsa_signatures_per_second()?),
        _ => bail!("usage: crypto_floor cipher BYTES | rsa"),
    }
    Ok(())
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

/// The CPU time that this thread has used.
fn thread_cpu_time() -> Result<Duration> {
    Ok(Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime))?)
}
