//! A node of RabbitMQ from Debian's package. It keeps its files in a folder of the run and listens on 127.0.0.1 only.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use testkit::free_port;

use crate::support::install;
use crate::support::process::Process;
use crate::support::program::command;

/// The script in `/usr/sbin` would change to the user and the folders of the system's node.
const SERVER: &str = "/usr/lib/rabbitmq/bin/rabbitmq-server";

pub struct Rabbit {
    pub address: String,
    pub process: Process,
    _port_mapper: Process,
}

impl Rabbit {
    /// Starts the node on the first processor. It accepts connections some seconds later.
    pub fn start(folder: &Path) -> Result<Rabbit> {
        install::debian("rabbitmq-server")?;
        fs::create_dir_all(folder)?;
        let (address, mapper_port) = (format!("127.0.0.1:{}", free_port()), free_port().to_string());
        let (config, log) = (folder.join("rabbitmq.conf"), folder.join("server.log"));
        fs::write(
            &config,
            format!("listeners.tcp.default = {address}\ndistribution.listener.interface = 127.0.0.1\n"),
        )?;
        // Erlang would start a port mapper that outlives the node.
        let mut mapper = command(Path::new("epmd"), &log)?;
        let _port_mapper =
            Process::spawn("epmd", mapper.args(["-address", "127.0.0.1", "-port", &mapper_port]))?;
        let mut server = command(Path::new("taskset"), &log)?;
        server.args(["-c", "0", SERVER]);
        server.env("HOME", folder).env("ERL_EPMD_PORT", mapper_port).env("RABBITMQ_CONFIG_FILE", config);
        server.env("RABBITMQ_NODENAME", "bench@localhost").env("RABBITMQ_DIST_PORT", free_port().to_string());
        server.env("RABBITMQ_MNESIA_BASE", folder.join("data")).env("RABBITMQ_LOG_BASE", folder);
        server.env("RABBITMQ_ENABLED_PLUGINS_FILE", folder.join("plugins"));
        // With this variable the script replaces itself with the virtual machine, whose processor time is measured.
        server
            .env("RUNNING_UNDER_SYSTEMD", "true")
            .env("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-start_epmd false");
        let process = Process::spawn("RabbitMQ", &mut server).context("install Debian's rabbitmq-server")?;
        Ok(Rabbit { address, process, _port_mapper })
    }
}
