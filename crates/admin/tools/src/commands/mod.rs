//! `barnabas topics`, `groups`, `acls` and `quotas`. On a terminal they print tables. Into a pipe, the verbs that Kafka's
//! tools have print what those print, because scripts read it. Errors and advice go to standard error.

pub mod acls;
mod group_details;
pub mod group_list;
pub mod groups;
pub mod missing;
mod permissions;
pub mod quotas;
mod reset;
mod topic_details;
pub mod topics;
pub mod trim;

use std::io::IsTerminal;
use std::time::Duration;

use serde_json::Value;

use crate::options::{OptionDefinition, Parsed, flag};
use crate::{ToolExit, prompts};

const TABLE: OptionDefinition = flag("table", "Prints the table that a terminal gets, also into a pipe.");

/// How long a command waits for figures that it can do without, such as sizes. A broker may hang.
const FIGURES_TIMEOUT: Duration = Duration::from_secs(3);

fn prints_table(parsed: &Parsed) -> bool {
    parsed.has("table") || std::io::stdout().is_terminal()
}

/// A size for a table.
fn size_cell(bytes: Option<i64>) -> Value {
    bytes.map(crate::live::size).into()
}

/// A group's name can have control characters, which must not reach a terminal.
fn printable(name: &str) -> String {
    name.replace(char::is_control, "?")
}

/// Lists the groups that `--all-groups` has selected, and asks on a terminal.
fn confirm_all_groups(parsed: &Parsed, names: &[String], question: &str) -> Result<(), ToolExit> {
    if !parsed.has("all-groups") || names.is_empty() {
        return Ok(());
    }
    eprintln!("--all-groups selects {}:", text::plural(names.len(), "group"));
    for name in names {
        eprintln!("  {}", printable(name));
    }
    if prompts::confirm_on_terminal(question)? {
        Ok(())
    } else {
        Err(ToolExit::error("No group was changed."))
    }
}
