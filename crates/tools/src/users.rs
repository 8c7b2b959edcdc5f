//! `barnabas users`: lists, adds and removes the users who log in with SCRAM. A password never appears on the command
//! line, where other users of the machine could read it.

use std::collections::BTreeMap;
use std::process::ExitCode;

use client::Error;
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use protocol::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};
use serde_json::{Value, json};

use crate::admin::Admin;
use crate::configs::credentials::{Credential, ITERATIONS, MECHANISMS, mechanism_name};
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::say;
use crate::{ToolExit, prompts, spelling};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "users",
    about: "Manages the users who authenticate with SCRAM.",
    options: &[
        flag("list", "Lists the users."),
        flag("add", "Adds a user, or changes the password."),
        flag("remove", "Removes a user."),
        text("user", "name", "The user."),
        text("mechanism", "name", "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)."),
        integer("iterations", "count", "Iterations of the password's hash, from 4096 to 16384.")
            .default_value("4096"),
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("bootstrap-controller", "host:port,…", "The controllers to connect to, instead of brokers."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[],
};

type Users = BTreeMap<String, Vec<CredentialInfo>>;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.check_invalid("list", &["add", "remove"])?;
    parsed.check_invalid("add", &["remove"])?;
    let mechanisms = mechanisms(parsed)?;
    let iterations = parsed.number("iterations")?.filter(|count| ITERATIONS.contains(count));
    let iterations = iterations.ok_or_else(|| ToolExit::error("--iterations must be from 4096 to 16384."))?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "describeUserScramCredentials").await?;
        if parsed.has("list") {
            print_users(&users(&admin).await?, parsed.has("json"));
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

/// An empty list asks for all users. So does a null, but Kafka does not answer that one if it refuses the request.
pub async fn users(admin: &Admin) -> Result<Users, Error> {
    let response = admin.call(&DescribeUserScramCredentialsRequest { users: Some(Vec::new()) }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    Ok(response.results.into_iter().map(|one| (one.user.to_string(), one.credential_infos)).collect())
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

async fn add(admin: &Admin, user: &str, mechanisms: &[i8], iterations: i32) -> Result<(), ToolExit> {
    // Ask the cluster first, so that a missing permission shows before the password is typed.
    let before = users(admin).await?.remove(user);
    let password = prompts::new_password(user)?;
    for &mechanism in mechanisms {
        let upsertions = vec![Credential { mechanism, iterations, password: &password }.upsertion(user)?];
        alter(admin, AlterUserScramCredentialsRequest { upsertions, ..Default::default() }).await?;
    }
    let done = if before.is_some() { "Changed the password of" } else { "Added" };
    say!("{done} user {user} for {}.", names(mechanisms.iter().copied()));
    for kept in before.iter().flatten().filter(|info| !mechanisms.contains(&info.mechanism)) {
        say!("The password for {} is unchanged.", mechanism_name(kept.mechanism));
    }
    Ok(())
}

async fn remove(admin: &Admin, user: &str, mechanisms: &[i8]) -> Result<(), ToolExit> {
    let infos = users(admin).await?.remove(user).unwrap_or_default();
    let found: Vec<i8> =
        infos.iter().map(|info| info.mechanism).filter(|one| mechanisms.contains(one)).collect();
    if found.is_empty() {
        let wanted = names(mechanisms.iter().copied());
        return Err(ToolExit::error(format!(
            "There is no user {user} for {wanted}. To see the users, use: barnabas users list"
        )));
    }
    for &mechanism in &found {
        let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism }];
        alter(admin, AlterUserScramCredentialsRequest { deletions, ..Default::default() }).await?;
    }
    say!(
        "Removed user {user} for {}. The user's ACLs and open connections remain.",
        names(found.into_iter())
    );
    Ok(())
}

/// A request can change only one credential of a user.
pub async fn alter(admin: &Admin, request: AlterUserScramCredentialsRequest) -> Result<(), Error> {
    let response = admin.call(&request).await?;
    response.results.iter().try_for_each(|one| Error::check(one.error_code, one.error_message.as_ref()))
}

fn names(mechanisms: impl Iterator<Item = i8>) -> String {
    mechanisms.map(mechanism_name).collect::<Vec<_>>().join(", ")
}
