//! The node's end of one process of a service. Nothing here waits for the process, except for its exit.

use std::ffi::OsStr;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpListener;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus};
use std::time::Instant;

use rustix::event::{PollFd, PollFlags};
use serde::Serialize;

use super::messages::{self, Start, ToNode};

/// The command that runs a service. Only a node calls it.
pub const COMMAND: &str = "node-service";
const READ_BYTES: usize = 16 << 10;

pub struct Process {
    child: Child,
    socket: UnixStream,
    input: Vec<u8>,
    output: Vec<u8>,
    pub started: Instant,
    pub ping_at: Instant,
    /// Pings are counted instead of timed, so that a pause of the whole machine kills no process.
    pub unanswered_pings: u32,
    /// Why the process is ending, if the node or the process knows more than its exit status.
    pub failure: Option<String>,
}

impl Process {
    /// The kernel kills the process when the calling thread ends.
    pub fn spawn(start: &Start, listeners: &[TcpListener]) -> io::Result<Process> {
        let (socket, other_end) = UnixStream::pair()?;
        let stdin = io::stdin();
        let mut descriptors = vec![stdin.as_fd()];
        descriptors.extend(listeners.iter().map(AsFd::as_fd));
        messages::send_descriptors(&socket, &descriptors)?;
        socket.set_nonblocking(true)?;
        // Without `pre_exec`, the standard library uses `posix_spawn`, which does not stop the broker's threads to copy
        // its page tables.
        let mut command = Command::new(own_program());
        command.arg0("barnabas").args([COMMAND, start.role.name()]).stdin(OwnedFd::from(other_end));
        let early = start.environment.iter().filter(|(name, _)| is_read_before_main(name));
        command.env_clear().envs(early.cloned());
        let child = command.spawn()?;
        let output = messages::encode(start);
        let started = Instant::now();
        Ok(Process {
            child,
            socket,
            input: Vec::new(),
            output,
            started,
            ping_at: started,
            unanswered_pings: 0,
            failure: None,
        })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn send(&mut self, message: &impl Serialize) {
        self.output.extend(messages::encode(message));
    }

    /// The bytes that the process has not read yet.
    pub fn backlog_bytes(&self) -> usize {
        self.output.len()
    }

    pub fn poll_entry(&self) -> PollFd<'_> {
        let flags = if self.output.is_empty() { PollFlags::IN } else { PollFlags::IN | PollFlags::OUT };
        PollFd::new(&self.socket, flags)
    }

    /// Writes and reads what the socket allows. An error means that the process has exited or is broken.
    pub fn exchange(&mut self) -> io::Result<Vec<ToNode>> {
        // After a failed write, the process's last words are still to be read.
        if let Ok(written) = self.socket.write(&self.output) {
            self.output = self.output.split_off(written);
        }
        let mut bytes = [0; READ_BYTES];
        match self.socket.read(&mut bytes) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(count) => self.input.extend(&bytes[..count]),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            Err(error) => return Err(error),
        }
        let taken = std::iter::from_fn(|| messages::take(&mut self.input).transpose());
        taken.collect::<io::Result<_>>().inspect_err(|error| {
            self.failure = Some(format!("it has sent an invalid message: {error}"));
        })
    }

    /// Kills the process if it still runs, and returns why it has ended.
    pub fn end(mut self) -> String {
        let _ = self.child.kill();
        let status = self.child.wait();
        self.failure.unwrap_or_else(|| status.map_or_else(|error| error.to_string(), describe))
    }
}

/// The link in /proc still leads to the running program after an upgrade has replaced the file. It is the second choice,
/// because under an emulator it can start the emulator.
pub fn own_program() -> PathBuf {
    let path = std::env::current_exe().ok().filter(|path| path.exists());
    path.unwrap_or_else(|| PathBuf::from("/proc/self/exe"))
}

/// The loader, the allocator and the panic hook read these before the first message arrives.
fn is_read_before_main(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name.starts_with("LD_") || ["_RJEM_MALLOC_CONF", "RUST_BACKTRACE", "RUST_MIN_STACK"].contains(&&*name)
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(0), _) => "it was stopped with SIGTERM".to_owned(),
        (_, Some(signal_hook::consts::SIGKILL)) => {
            "it was killed with SIGKILL, by an operator or because the machine ran out of memory".to_owned()
        }
        _ => format!("it has crashed ({status}). This is a bug in Barnabas, and the log has the details"),
    }
}
