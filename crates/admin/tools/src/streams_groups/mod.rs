//! kafka-streams-groups: lists, describes and deletes the groups of Kafka Streams applications (KIP-1071), and resets
//! and deletes their offsets. The work on offsets is shared with kafka-consumer-groups.

mod delete;
pub mod describe;
mod group;
mod json;
pub mod list;
pub mod options;
mod reset;

use std::process::ExitCode;

use crate::ToolExit;
use crate::connecting::block_on;
use crate::consumer_groups::{cluster, print_error};
use crate::options::Parsed;

pub use group::{has_generated_ending, has_generated_name};
pub use options::COMMAND_LINE;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    options::check(parsed)?;
    let cluster = cluster(parsed)?;
    let outcome = block_on(async {
        let admin = &crate::admin::connect_to(cluster, "listNodes").await?;
        match options::action(parsed)? {
            _ if parsed.has("json") => json::run(admin, parsed).await,
            "list" => list::run(admin, parsed).await,
            "describe" => describe::run(admin, parsed).await,
            "delete" => delete::groups(admin, parsed).await,
            "delete-offsets" => delete::offsets(admin, parsed).await,
            _ => reset::run(admin, parsed).await,
        }
    });
    match outcome {
        Err(ToolExit::Error(message)) if !parsed.has("json") => {
            print_error(&format!("Executing streams group command failed due to {message}"));
            Err(ToolExit::Code(1))
        }
        other => other,
    }
}
