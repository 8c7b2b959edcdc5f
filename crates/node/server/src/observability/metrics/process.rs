//! Metrics of the process, read from /proc. The names are those of Prometheus' client libraries and of Kafka.

use std::fmt::Display;
use std::io;

use super::text::Exposition;

/// The fields of `/proc/PID/stat` after the program's name. They are all 0 if the process has ended.
pub struct Stat(Vec<u64>);

impl Stat {
    pub fn of(pid: impl Display) -> Stat {
        let text = read(&format!("/proc/{pid}/stat"));
        // The name is in parentheses, and may contain spaces.
        let fields = text.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace();
        Stat(fields.map(|field| field.parse().unwrap_or(0)).collect())
    }

    pub fn cpu_seconds(&self) -> f64 {
        seconds(self.number(11) + self.number(12))
    }

    fn resident_bytes(&self) -> u64 {
        self.number(21) * system_constant(libc::_SC_PAGESIZE)
    }

    fn number(&self, index: usize) -> u64 {
        self.0.get(index).copied().unwrap_or(0)
    }
}

/// The CPU time in milliseconds and the resident bytes of this process. `None` without `/proc`.
pub fn process_usage() -> Option<(u64, u64)> {
    let stat = Stat::of("self");
    (stat.resident_bytes() > 0).then(|| ((stat.cpu_seconds() * 1000.0) as u64, stat.resident_bytes()))
}

fn seconds(ticks: u64) -> f64 {
    ticks as f64 / system_constant(libc::_SC_CLK_TCK) as f64
}

/// Not from rustix, which panics before Linux 6.4 if it cannot read `/proc/self/auxv`.
fn system_constant(name: libc::c_int) -> u64 {
    // SAFETY: the call takes no pointers.
    let value = unsafe { libc::sysconf(name) };
    value.max(1) as u64
}

pub fn write(out: &mut Exposition<'_>) -> io::Result<()> {
    let stat = Stat::of("self");
    out.counter("process_cpu_seconds_total", "Processor time used.", stat.cpu_seconds())?;
    out.gauge("process_resident_memory_bytes", "Memory in use.", stat.resident_bytes())?;
    out.gauge("process_virtual_memory_bytes", "Addresses in use.", stat.number(20))?;
    out.gauge("process_threads", "Threads.", stat.number(17))?;
    let boot_time = number_after("btime ", &read("/proc/stat")).unwrap_or(0);
    let started = boot_time as f64 + seconds(stat.number(19));
    out.gauge("process_start_time_seconds", "When the process began, since 1970.", started)?;
    out.gauge("process_open_fds", "Open file descriptors.", open_files())?;
    let most = rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX);
    out.gauge("process_max_fds", "File descriptors that may be open.", most)?;
    let disk = read("/proc/self/io");
    for (name, help, field) in [
        (
            "kafka_server_kafkaserver_linux_disk_read_bytes",
            "Bytes read from disks, not from the page cache.",
            "read_bytes:",
        ),
        ("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes written to disks.", "write_bytes:"),
    ] {
        out.family(name, "counter", help)?;
        // A kernel can be built without this accounting.
        if let Some(bytes) = number_after(field, &disk) {
            out.sample(&[], bytes)?;
        }
    }
    Ok(())
}

fn number_after(prefix: &str, text: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(prefix))?.trim().parse().ok()
}

fn open_files() -> usize {
    std::fs::read_dir("/proc/self/fd").map_or(0, |entries| entries.count().saturating_sub(1))
}

fn read(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}
