//! kafka-configs: shows and changes the configs of topics, brokers, groups, client metrics and loggers, as
//! well as quotas and SCRAM credentials.

pub mod alter;
pub mod credentials;
mod describe;
mod entity;
mod options;
pub mod quotas;

use std::process::ExitCode;

use crate::ToolExit;
use crate::admin::java_text;
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::secrets::without_secrets;

pub use alter::{Change, alter_or_validate};
pub use describe::resources;
pub use options::COMMAND_LINE;

pub fn main(arguments: Vec<String>) -> ExitCode {
    let line = arguments.iter().map(|word| without_secrets(word)).collect::<Vec<_>>().join(" ");
    // The whole command line is kept, because error messages quote it.
    GIVEN_ARGUMENTS.with(|given| given.replace(line));
    crate::options::main(&options::COMMAND_LINE, arguments, run)
}

thread_local! {
    static GIVEN_ARGUMENTS: std::cell::RefCell<String> = const { std::cell::RefCell::new(String::new()) };
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    options::check(parsed)?;
    let entities = entity::read(parsed)?;
    let change = parsed.has("alter").then(|| alter::read(parsed, &entities)).transpose()?;
    let cluster = options::cluster(parsed)?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "describeConfigs").await?;
        match change {
            Some(change) => alter::run(&admin, &entities, &change).await,
            None => describe::run(&admin, parsed, &entities).await,
        }
    })
}

/// The error for a request that the cluster refused, with the text of Kafka's tool.
fn refused(error: client::Error) -> ToolExit {
    let line = GIVEN_ARGUMENTS.with(|given| given.borrow().clone());
    let text = format!("java.util.concurrent.ExecutionException: {}", java_text(&error));
    ToolExit::error(format!("Error while executing config command with args '{line}'\n{text}"))
}

/// The error for a command that failed before a request was sent.
fn failed(text: &str) -> ToolExit {
    let line = GIVEN_ARGUMENTS.with(|given| given.borrow().clone());
    ToolExit::error(format!("Error while executing config command with args '{line}'\n{text}"))
}
