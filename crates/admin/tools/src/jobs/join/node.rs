//! A node on this machine. It is formatted and started by the commands that an operator would use, which also check it.

use std::fs::OpenOptions;
use std::io::Write;
use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use client::{Properties, Uuid};
use metadata::configs::StaticConfig;

use super::NewFiles;
use crate::ToolExit;

pub struct Node {
    /// The absolute path of its properties.
    pub file: PathBuf,
    pub config: StaticConfig,
    /// The files that are still to be written.
    pub new_files: NewFiles,
}

impl Node {
    pub fn new(file: PathBuf, properties: &Properties, new_files: NewFiles) -> Result<Node, ToolExit> {
        let (resolved, _) = client::resolve_properties(properties)?;
        let mut config = StaticConfig::parse(&resolved)
            .map_err(|error| ToolExit::error(format!("{}: {error}", file.display())))?;
        if let Some(directory) = configuration::default_log_directory(&config) {
            config.log_dirs = vec![directory.display().to_string()];
        }
        Ok(Node { file, config, new_files })
    }

    pub fn id(&self) -> i32 {
        self.config.node_id
    }

    pub fn log(&self) -> PathBuf {
        let name = format!("broker-{}.log", self.id());
        std::env::var_os("LOG_DIR").map_or_else(PathBuf::new, PathBuf::from).join(name)
    }

    fn metadata_directory(&self) -> &str {
        let first = self.config.log_dirs.first().map(String::as_str);
        self.config.str("metadata.log.dir").or(first).unwrap_or_default()
    }

    pub fn directories(&self) -> Vec<&str> {
        let mut all = Vec::from_iter(self.config.log_dirs.iter().map(String::as_str));
        if !all.contains(&self.metadata_directory()) {
            all.push(self.metadata_directory());
        }
        all
    }

    pub fn empty_directories(&self) -> Vec<&str> {
        let mut all = self.directories();
        all.retain(|directory| !Path::new(directory).join("meta.properties").exists());
        all
    }

    /// The id of the directory with the metadata log, by which a dynamic quorum knows a voter. None until it is formatted.
    pub fn directory_id(&self) -> Option<Uuid> {
        identity(self.metadata_directory()).get("directory.id")?.parse().ok()
    }

    /// Whether something on this machine has the node's first port.
    pub fn is_listening(&self) -> bool {
        self.config.listeners.first().is_some_and(|one| is_open(&one.host, one.port))
    }

    /// The first of the node's ports that something on this machine has.
    pub fn open_port(&self) -> Option<u16> {
        self.config.listeners.iter().find(|one| is_open(&one.host, one.port)).map(|one| one.port)
    }

    /// Nothing is overwritten. The files may have passwords and keys, so only their owner can read them.
    pub fn write_files(&self) -> Result<(), ToolExit> {
        for (position, (path, text)) in self.new_files.iter().enumerate() {
            let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
            if let Err(error) =
                file.and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
            {
                self.remove_files(position);
                return Err(ToolExit::error(format!("Cannot write {}: {error}", path.display())));
            }
        }
        Ok(())
    }

    fn remove_files(&self, count: usize) {
        for (path, _) in &self.new_files[..count] {
            let _ = std::fs::remove_file(path);
        }
    }

    /// Formats the directories that are empty, and fails if another belongs to a different cluster.
    pub fn format(&self, cluster_id: &str) -> Result<(), ToolExit> {
        let mut command = own_program()?;
        command.args([
            "storage",
            "format",
            "--ignore-formatted",
            "--no-initial-controllers",
            "--cluster-id",
            cluster_id,
        ]);
        // The same command line must work again, once the operator has corrected --data.
        run(command.arg("--config").arg(&self.file))
            .map(drop)
            .inspect_err(|_| self.remove_files(self.new_files.len()))
    }

    /// Returns the line that names the process and its log.
    pub fn start(&self) -> Result<String, ToolExit> {
        run(own_program()?.arg("server").arg(&self.file).arg("--daemon").arg("--log-file").arg(self.log()))
    }
}

/// The directory's `meta.properties`. Empty until it is formatted.
pub fn identity(directory: &str) -> Properties {
    let bytes = std::fs::read(Path::new(directory).join("meta.properties")).unwrap_or_default();
    client::parse_properties(&bytes).unwrap_or_default()
}

fn is_open(host: &str, port: u16) -> bool {
    let host = if matches!(host, "" | "0.0.0.0" | "::") { "localhost" } else { host };
    // Binding would be quieter, but could take the port from a node that is starting.
    let mut addresses = (host, port).to_socket_addrs().into_iter().flatten();
    addresses.any(|address| TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok())
}

fn own_program() -> Result<Command, ToolExit> {
    let program = std::env::current_exe()
        .map_err(|error| ToolExit::error(format!("Cannot find this program: {error}")))?;
    Ok(Command::new(program))
}

/// Returns the standard output. The command prints its warnings and errors itself.
fn run(command: &mut Command) -> Result<String, ToolExit> {
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| {
        ToolExit::error(format!("Cannot run {}: {error}", command.get_program().display()))
    })?;
    if !output.status.success() {
        return Err(ToolExit::Code(1));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}
