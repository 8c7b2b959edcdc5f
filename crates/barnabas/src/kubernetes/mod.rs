//! `barnabas kubernetes`: the steps for which the scripts of the Helm chart would need kubectl and OpenSSL, which the
//! image lacks. Only the chart calls it, so `barnabas --help` does not list it.

mod api;
mod placement;
mod secrets;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;

use api::Api;

/// Serves the scripts of the Helm chart. Its commands may change with the chart.
#[derive(Parser)]
#[command(bin_name = "barnabas kubernetes")]
enum Command {
    /// Prints a label of a Kubernetes node
    NodeLabel { node: String, label: String },
    /// Prints the external address of a Kubernetes node, or else its internal one
    NodeAddress { node: String },
    /// Prints the node port of a service
    NodePort { service: String },
    /// Prints the address of a service's load balancer
    LoadBalancer { service: String },
    /// Creates a secret with a random password, unless it exists
    CreatePassword { secret: String },
    /// Creates a secret with a CA's certificate and one with its key, unless they exist
    CreateAuthority { secret: String, key_secret: String },
    /// Prints a new key and its certificate, signed with the key secret that is mounted in the directory
    Issue { directory: PathBuf, hosts: Vec<String> },
}

pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let output = execute(crate::arguments::parse(arguments));
    crate::node::exit_code(output.map(|text| println!("{text}")))
}

fn execute(command: Command) -> Result<String> {
    match command {
        Command::NodeLabel { node, label } => placement::label(&Api::of_pod()?.node(&node)?, &label),
        Command::NodeAddress { node } => placement::node_address(&Api::of_pod()?.node(&node)?),
        Command::NodePort { service } => placement::node_port(&Api::of_pod()?.service(&service)?),
        Command::LoadBalancer { service } => placement::load_balancer(&Api::of_pod()?.service(&service)?),
        Command::CreatePassword { secret } => secrets::create_password(&Api::of_pod()?, &secret),
        Command::CreateAuthority { secret, key_secret } => {
            secrets::create_authority(&Api::of_pod()?, &secret, &key_secret)
        }
        Command::Issue { directory, hosts } => secrets::issue(&directory, &hosts),
    }
}
