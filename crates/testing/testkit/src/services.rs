//! Faults for the processes in which a node's services run.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use rustix::process::Pid;

/// The name of each service, the setting of its memory limit, and a path that takes a JSON body.
pub const SERVICES: [(&str, &str, &str); 3] = [
    ("console", "barnabas.console.memory.max.bytes", "/topics/t"),
    ("schema-registry", "barnabas.schema.registry.memory.max.bytes", "/subjects/s/versions"),
    ("connect", "barnabas.connect.memory.max.bytes", "/connectors"),
];
/// A limit that an idle service is below, and that `fill_memory` exceeds.
pub const SMALL_MEMORY_BYTES: u64 = 40 << 20;
const BODY_BYTES: usize = 900_000;
const CONNECTIONS: usize = 100;

/// The process in which the node runs this service now.
pub fn process_of(node: u32, service: &str) -> Option<Pid> {
    let is_wanted = |pid: &i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        let fields: Vec<&str> = stat.split(' ').collect();
        matches!(fields[..], [_, name, state, parent, ..]
            if name == format!("({service})") && state != "Z" && parent == node.to_string())
    };
    let entries = std::fs::read_dir("/proc").ok()?.flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .find(is_wanted)
        .and_then(Pid::from_raw)
}

/// Sends many requests that each lack their last byte, so that the service holds their bodies while the returned
/// connections are open. It stops early when the service dies.
pub fn fill_memory(port: u16, path: &str) -> Vec<TcpStream> {
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n\"{}",
        BODY_BYTES + 2,
        "x".repeat(BODY_BYTES)
    );
    let send = |_| {
        let mut socket = TcpStream::connect(("127.0.0.1", port)).ok()?;
        socket.set_write_timeout(Some(Duration::from_secs(10))).ok()?;
        socket.write_all(request.as_bytes()).ok()?;
        Some(socket)
    };
    (0..CONNECTIONS).map_while(send).collect()
}
