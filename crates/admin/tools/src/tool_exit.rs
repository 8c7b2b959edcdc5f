//! The result of a tool that ends before its work is complete.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

/// Set by `note_failure`. A global flag is enough, because a process runs only one tool.
static HAS_FAILED: AtomicBool = AtomicBool::new(false);

/// Records a failure after which Kafka's tool still exits with 0. If the tool was run without the prefix `kafka-`, it
/// exits with 1 instead.
pub fn note_failure() {
    HAS_FAILED.store(true, Ordering::Relaxed);
}

/// Whether the tool has called `note_failure`.
pub fn has_failed() -> bool {
    HAS_FAILED.load(Ordering::Relaxed)
}

/// Replaces success by failure if the tool has called `note_failure`.
pub fn with_failures(code: ExitCode) -> ExitCode {
    if code == ExitCode::SUCCESS && has_failed() { ExitCode::FAILURE } else { code }
}

/// How a tool exits early: its final message and its exit code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToolExit {
    /// The command line is wrong. Prints the message and then the help on stderr; exit code 1.
    Usage(String),
    /// Prints the message on stderr; exit code 1.
    Error(String),
    /// Exits with this code. All output has already been printed.
    Code(u8),
}

impl ToolExit {
    pub fn usage(message: impl Into<String>) -> ToolExit {
        ToolExit::Usage(message.into())
    }

    pub fn error(message: impl Into<String>) -> ToolExit {
        ToolExit::Error(message.into())
    }

    pub fn into_message(self) -> String {
        match self {
            ToolExit::Usage(message) | ToolExit::Error(message) => message,
            ToolExit::Code(code) => format!("exit code {code}"),
        }
    }

    /// Prints the message and returns the exit code. After a usage error, the text that `help` returns is printed as
    /// well.
    pub fn report(self, help: impl FnOnce() -> String) -> ExitCode {
        match self.for_short_form() {
            ToolExit::Usage(message) => {
                eprintln!("{message}\n{}", help());
                ExitCode::FAILURE
            }
            ToolExit::Error(message) => {
                eprintln!("{message}");
                ExitCode::FAILURE
            }
            ToolExit::Code(code) => ExitCode::from(code),
        }
    }

    /// Prints the failure of one of several names. The command ends with exit code 1 later.
    pub fn report_and_go_on(self) {
        let _ = self.report(String::new);
        note_failure();
    }

    /// A short form does not show the help of its tool, whose options differ from its own.
    fn for_short_form(self) -> ToolExit {
        let Some(form) = crate::short_forms::current() else { return self };
        match crate::connecting::without_java_class(self) {
            ToolExit::Usage(message) => {
                let message = form.with_verbs(message.trim_end().trim_end_matches('.'));
                ToolExit::Error(format!("barnabas {}: {message} (see --help)", form.title()))
            }
            stop => stop,
        }
    }
}

/// The hint that is printed when a broker has accepted a request but does not respond. The most common cause is that
/// the broker is waiting for the controllers.
const HINT: &str = "Without a majority of the controllers, brokers cannot serve requests that need them. To see which \
                    nodes run and who leads, use: barnabas cluster status --bootstrap-server host:port";

impl From<client::Error> for ToolExit {
    fn from(error: client::Error) -> ToolExit {
        crate::own_command::note_denial(&error);
        match error {
            client::Error::TimedOut(text) => ToolExit::Error(format!("{text}\n{HINT}")),
            error => ToolExit::Error(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_suggest_a_look_at_the_cluster_status() {
        let stop = ToolExit::from(client::Error::TimedOut("h:1: no response within 30000 ms".to_owned()));
        let ToolExit::Error(text) = stop else { panic!("{stop:?}") };
        assert!(
            text.starts_with("h:1: no response within 30000 ms\nWithout a majority of the controllers"),
            "{text}"
        );
    }
}
