//! Does the least that the machine has to do for a load, without a broker. `sink` writes bytes from a socket to a file
//! and computes their CRC, `echo` answers each frame with a small one, and `sendfile` sends a file to a socket. `node`
//! is one of the three nodes of the production mix.

mod echo;
mod node;
mod tls;

use std::fs::File;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use anyhow::{Context, Result, bail};
use crc_fast::{CrcAlgorithm, Digest};

/// Size of a buffer: as large as a produce request with many batches.
const BUFFER: usize = 1 << 20;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [what, address, rest @ ..] = arguments.as_slice() else {
        bail!("usage: sink|echo|sendfile|node ADDRESS [FILE [OPTION...]]")
    };
    let listener = TcpListener::bind(address)?;
    match what.as_str() {
        "echo" => echo::serve(&listener),
        "node" => node::serve(&listener, rest),
        "sink" => each(&listener, rest.first().context("no file")?, sink),
        "sendfile" => each(&listener, rest.first().context("no file")?, send),
        other => bail!("unknown: {other}"),
    }
}

fn each(
    listener: &TcpListener,
    file: &str,
    serve: impl Fn(TcpStream, &str) -> Result<()> + Copy + Send + 'static,
) -> Result<()> {
    loop {
        let (connection, _) = listener.accept()?;
        let file = file.to_owned();
        thread::spawn(move || serve(connection, &file).unwrap_or_else(|error| eprintln!("{error:#}")));
    }
}

/// Reads until the client sends nothing more, and writes the bytes to a new file.
fn sink(mut connection: TcpStream, file: &str) -> Result<()> {
    let _ = std::fs::remove_file(file);
    let mut file = File::create(file)?;
    let mut buffer = vec![0; BUFFER];
    let mut checksum = 0;
    loop {
        let mut filled = 0;
        while let Some(rest) = buffer.get_mut(filled..)
            && !rest.is_empty()
        {
            match connection.read(rest)? {
                0 => break,
                read => filled += read,
            }
        }
        let Some(bytes) = buffer.get(..filled) else { break };
        if bytes.is_empty() {
            break;
        }
        let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
        digest.update(bytes);
        checksum ^= digest.finalize();
        file.write_all(bytes)?;
    }
    println!("{checksum:x}");
    Ok(())
}

/// Sends the whole file with sendfile.
fn send(connection: TcpStream, file: &str) -> Result<()> {
    let file = File::open(file)?;
    let size = file.metadata()?.len();
    let mut at = 0;
    while at < size {
        let want = usize::try_from(size - at)?.min(4 << 20);
        if rustix::fs::sendfile(&connection, &file, Some(&mut at), want)? == 0 {
            break;
        }
    }
    Ok(())
}
