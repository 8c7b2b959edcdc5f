//! The floor: a program that does only the minimum work that a benchmark requires. It gives a lower bound for any
//! broker on this machine.

use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};
use testkit::{Wait, free_port};

use super::run::{Bench, processors};
use super::secure;
use crate::support::process::Process;
use crate::support::subject::cpu_seconds;
use crate::support::{install, launch};

pub struct Floor {
    process: Process,
    pub address: String,
}

impl Floor {
    /// Starts the nodes of the production mix. Like brokers in a cluster, they run on all processors.
    pub fn start_cluster(bench: &Bench, nodes: usize, partitions: u64) -> Result<Vec<Floor>> {
        let key_store = secure::write_key_store(&bench.folder.join("keys"), secure::ECDSA)?;
        let addresses = Vec::from_iter((0..nodes).map(|_| format!("127.0.0.1:{}", free_port())));
        let mut floors = Vec::new();
        for address in &addresses {
            let mut command = Command::new(install::rust("bench/floor", "bench-floor")?);
            command.args(["node", address]).arg(bench.floor_file()?).arg(partitions.to_string());
            command.arg(&key_store).args(addresses.iter().filter(|peer| *peer != address));
            floors.push(Floor::spawn(command, address.clone())?);
        }
        Ok(floors)
    }

    /// Starts the floor program in the mode `what` (`sink`, `echo` or `sendfile`), pinned to one processor.
    pub fn start(bench: &Bench, what: &str) -> Result<Floor> {
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = Command::new("taskset");
        command
            .args(["-c", &processors(1)])
            .arg(install::rust("bench/floor", "bench-floor")?)
            .args([what, &address])
            .arg(bench.floor_file()?);
        Floor::spawn(command, address)
    }

    fn spawn(mut command: Command, address: String) -> Result<Floor> {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let process = Process::spawn("floor", &mut command)?;
        let floor = Floor { process, address };
        // Wait until the program is listening, without connecting to it. The sink would mistake a test connection for a
        // client that sends an empty stream.
        let is_ready =
            launch::poll(Wait::new(Duration::from_secs(10)).every_ms(5), || listens(&floor.address))?;
        ensure!(is_ready, "the floor program does not listen at {} after 10 s", floor.address);
        Ok(floor)
    }

    pub fn cpu_seconds(&self) -> Result<f64> {
        cpu_seconds(self.process.id())
    }

    /// Runs `action`. Returns its result, and the CPU seconds that the floor program used meanwhile.
    pub fn measured<T>(&self, action: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
        let before = self.cpu_seconds()?;
        let result = action()?;
        Ok((result, self.cpu_seconds()? - before))
    }
}

/// Whether something listens on the address's port, according to the kernel's socket table. In that table, ports are
/// hexadecimal and state 0A means listening.
fn listens(address: &str) -> Result<bool> {
    let Some((_, port)) = address.rsplit_once(':') else { return Ok(TcpStream::connect(address).is_ok()) };
    let wanted = format!(":{:04X} 00000000:0000 0A", port.parse::<u16>()?);
    Ok(std::fs::read_to_string("/proc/net/tcp")?.contains(&wanted))
}
