//! `barnabas users`: lists, adds and removes the users who log in with SCRAM. A password never appears on the command
//! line, where other users of the machine could read it.

use std::process::ExitCode;

use cluster_jobs::users::{self, ITERATIONS, MECHANISMS, UsedByNodes, Users, mechanism_name};
use protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use serde_json::{Value, json};

use crate::admin::Admin;
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::say;
use crate::{ToolExit, own_command, prompts, spelling};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "users",
    about: "Manages the users who authenticate with SCRAM.",
    options: &[
        flag("list", "Lists the users."),
        flag("add", "Adds a user, or changes the password."),
        flag("remove", "Removes a user."),
        text("user", "name", "The user."),
        text("mechanism", "name", "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)."),
        integer("iterations", "count", "Of the hash, from 4096 to 16384 (default: as before, or 4096)."),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("bootstrap-controller", "host:port,…", "The controllers to connect to, instead of brokers."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.check_invalid("list", &["add", "remove"])?;
    parsed.check_invalid("add", &["remove"])?;
    let mechanisms = mechanisms(parsed)?;
    let iterations = parsed.number::<i32>("iterations")?;
    if iterations.is_some_and(|count| !ITERATIONS.contains(&count)) {
        return Err(ToolExit::error("--iterations must be from 4096 to 16384."));
    }
    block_on(async {
        let admin = crate::admin::connect(parsed, "describeUserScramCredentials").await?;
        if parsed.has("list") {
            print_users(&users::describe(&admin, None).await?, parsed.has("json"));
            return Ok(());
        }
        let user = parsed.required("user")?;
        let user = user.strip_prefix("User:").unwrap_or(user);
        match parsed.has("add") {
            true => add(&admin, user, &mechanisms, iterations).await,
            false => remove(&admin, user, &mechanisms).await,
        }
    })
}

fn mechanisms(parsed: &Parsed) -> Result<Vec<i8>, ToolExit> {
    let Some(wanted) = parsed.value("mechanism")? else {
        return Ok(MECHANISMS.map(|(number, _)| number).into());
    };
    let found = MECHANISMS.iter().find(|(_, name)| name.eq_ignore_ascii_case(wanted));
    found.map(|(number, _)| vec![*number]).ok_or_else(|| {
        let hint = spelling::hint(wanted, MECHANISMS.map(|(_, name)| name));
        ToolExit::error(format!("unknown mechanism '{wanted}' {hint}"))
    })
}

pub async fn warn_if_of_nodes(admin: &Admin, user: &str) {
    if !own_command::is_running() {
        return;
    }
    let verb = match users::used_by_nodes(admin, user).await {
        UsedByNodes::Yes => "authenticate",
        UsedByNodes::Possibly => "may authenticate",
        UsedByNodes::NoEvidence => return,
    };
    let argument = if cluster_jobs::permissions::is_plain(user) { user } else { "USER" };
    eprintln!(
        "WARN The nodes {verb} to each other as {user}. They cannot reconnect unless their user has the password in \
         their sasl.jaas.config. To restore it: barnabas users add {argument}. To change it without an outage, see \
         docs/security/secure-cluster.md#change-the-nodes-password"
    );
}

fn print_users(users: &Users, as_json: bool) {
    if as_json {
        let credential = |info: &CredentialInfo| json!({ "mechanism": mechanism_name(info.mechanism), "iterations": info.iterations });
        let user = |(name, infos): (&String, &Vec<_>)| json!({ "name": name, "credentials": infos.iter().map(credential).collect::<Value>() });
        return say!("{:#}", users.iter().map(user).collect::<Value>());
    }
    let width = users.keys().map(|name| name.chars().count()).max().unwrap_or(0);
    for (name, infos) in users {
        say!("{name:width$}  {}", names(infos.iter().map(|info| info.mechanism)));
    }
}

async fn add(admin: &Admin, user: &str, mechanisms: &[i8], iterations: Option<i32>) -> Result<(), ToolExit> {
    // Ask the cluster first, so that a missing permission shows before the password is typed.
    let before = users::credentials(admin, user).await?;
    if before.is_empty() {
        cluster_jobs::access_rules::check_user(user)?;
    } else {
        warn_if_of_nodes(admin, user).await;
    }
    let password = prompts::new_password(user)?;
    for &mechanism in mechanisms {
        users::set_password(admin, user, mechanism, &password, iterations).await?;
    }
    let done = if before.is_empty() { "Added" } else { "Changed the password of" };
    say!("{done} user {user} for {}.", names(mechanisms.iter().copied()));
    for kept in before.iter().filter(|info| !mechanisms.contains(&info.mechanism)) {
        say!("The password for {} is unchanged.", mechanism_name(kept.mechanism));
    }
    Ok(())
}

async fn remove(admin: &Admin, user: &str, mechanisms: &[i8]) -> Result<(), ToolExit> {
    let infos = users::credentials(admin, user).await?;
    let found: Vec<i8> =
        infos.iter().map(|info| info.mechanism).filter(|one| mechanisms.contains(one)).collect();
    if found.is_empty() {
        let wanted = names(mechanisms.iter().copied());
        let known = users::describe(admin, None).await.unwrap_or_default();
        let near_miss = crate::commands::missing::near_miss(user, known.keys().map(String::as_str));
        return Err(ToolExit::error(format!(
            "There is no user {user} for {wanted}. {near_miss}To see the users, use: barnabas users list"
        )));
    }
    warn_if_of_nodes(admin, user).await;
    for &mechanism in &found {
        users::delete(admin, user, mechanism).await?;
    }
    say!("Removed user {user} for {}. The user's ACLs remain.", names(found.into_iter()));
    Ok(())
}

fn names(mechanisms: impl Iterator<Item = i8>) -> String {
    mechanisms.map(mechanism_name).collect::<Vec<_>>().join(", ")
}
