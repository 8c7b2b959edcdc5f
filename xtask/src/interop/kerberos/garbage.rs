//! Sends random GSSAPI tokens to a node of the test. The fuzz tests of crate `sasl` cannot, because they have no keytab.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Result, ensure};
use platform::Random;

/// SaslHandshake version 0 for GSSAPI, after which tokens are bare frames.
const HANDSHAKE: &[u8] = b"\0\x11\0\0\0\0\0\x01\xff\xff\0\x06GSSAPI";
/// The OID of Kerberos, and the mark of a request with a ticket (RFC 4121, section 4.1).
const KERBEROS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\x00\x6e";
const TOKENS: u64 = 100;

pub fn send(address: &str) -> Result<()> {
    let mut random = Random::new(1);
    let mut connections = Vec::new();
    for length in 0..TOKENS {
        let noise: Vec<u8> = (0..length).map(|_| random.next_u64() as u8).collect();
        let header = [&[0x60, (KERBEROS.len() + noise.len()) as u8], KERBEROS].concat();
        let token = if length % 2 == 0 { noise } else { [header, noise].concat() };
        let mut connection = TcpStream::connect(address)?;
        connection.set_read_timeout(Some(Duration::from_secs(60)))?;
        for frame in [HANDSHAKE, &token] {
            connection.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())?;
        }
        connections.push(connection);
    }
    for mut connection in connections {
        let mut answer = Vec::new();
        connection.read_to_end(&mut answer)?;
        ensure!(answer.ends_with(b"GSSAPI"), "expected only the answer to the handshake, but got {answer:?}");
    }
    Ok(())
}
