//! `barnabas secure`: creates the files of a cluster with TLS, logins and ACLs, and prints what to type next.

mod files;
mod plan;
mod properties;
mod report;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

pub use files::{CERTIFICATE_DAYS, create, password};
pub use plan::{ADMIN_FILE, AUTHORITY_FILE, Plan};
pub use properties::NODE_USER;
pub use report::login_command;

/// Creates a cluster with TLS, authentication and ACLs: a certificate authority, certificates, the user admin,
/// formatted nodes, and properties for nodes and clients.
/// It starts nothing, and never overwrites a file.
#[derive(Parser)]
#[command(after_help = "Examples:
  barnabas secure --host kafka.example.com                    one node on this machine
  barnabas secure --host localhost --nodes 3                  three nodes on this machine
  barnabas secure --host one --host two --host 192.0.2.3      three machines, with one directory for each
  barnabas cluster start --secure                             creates and starts three nodes on localhost")]
pub struct Arguments {
    /// The DNS name or IP address at which clients and other nodes reach a node. Repeat it for a node on each machine
    #[arg(long, required = true, value_delimiter = ',')]
    host: Vec<String>,
    /// Number of nodes, all on the one host [default: one for each host]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(plan::NODES_MAX)))]
    nodes: Option<u16>,
    /// The port for clients. The controller takes the next one, and more nodes on the same host the ports after that
    #[arg(long, default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,
    /// The directory to create
    #[arg(long, value_name = "DIR", default_value = "barnabas-secure")]
    folder: PathBuf,
    /// Print the files and addresses as JSON, for programs
    #[arg(long)]
    json: bool,
}

/// Runs the command. The first argument is its name.
pub fn run(mut arguments: Vec<OsString>) -> ExitCode {
    arguments[0] = "barnabas secure".into();
    let Arguments { host, nodes, port, folder, json } = crate::arguments::parse(arguments);
    crate::node::exit_code(Plan::new(&folder, &host, nodes, port).and_then(|plan| {
        create(&plan)?;
        print!("{}", if json { report::json(&plan) } else { report::text(&plan) });
        Ok(())
    }))
}
