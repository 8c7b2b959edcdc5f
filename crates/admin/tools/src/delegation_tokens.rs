//! kafka-delegation-tokens: creates, renews, expires and describes delegation tokens (KIP-48).

use std::process::ExitCode;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use bytes::Bytes;
use client::Error;
use protocol::Str;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use protocol::messages::describe_delegation_token_response::DescribedDelegationToken;
use protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use serde_json::{Value, json};

use crate::ToolExit;
use crate::admin::{Admin, java_text};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, long, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "delegation-tokens",
    about: "This tool helps to create, renew, expire, or describe delegation tokens.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --command-config admin.properties --create --max-life-time-period -1",
        "--bootstrap-server localhost:9092 --command-config admin.properties --describe --json",
        "--bootstrap-server localhost:9092 --command-config admin.properties --renew --hmac HMAC --renew-time-period -1",
        "--bootstrap-server localhost:9092 --command-config admin.properties --expire --hmac HMAC --expiry-time-period -1",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "The brokers to connect to."),
    text("command-config", "file", "Properties of the client, with its credentials."),
    flag("create", "Creates a token."),
    flag("renew", "Extends the validity of a token."),
    flag("expire", "Ends a token now, or sets the time at which it ends."),
    flag("describe", "Shows the tokens that the user may see."),
    text(
        "owner-principal",
        "User:name",
        "With --create: the owner of the token. With --describe: shows only the tokens that this user \
         owns, has requested or may renew; can be repeated.",
    ),
    text("renewer-principal", "User:name", "With --create: another user who may renew it; can be repeated."),
    long(
        "max-life-time-period",
        "ms",
        "No renewal goes beyond this time. -1: delegation.token.max.lifetime.ms.",
    ),
    long("renew-time-period", "ms", "The new validity, from now. -1: delegation.token.expiry.time.ms."),
    long("expiry-time-period", "ms", "The remaining validity. -1: the token ends now."),
    text("hmac", "base64", "The HMAC of the token."),
    flag("json", "Prints JSON."),
];

/// An action, the options that it needs, and the options that it refuses.
type Action = (&'static str, &'static [&'static str], &'static [&'static str]);

const ACTIONS: [Action; 4] = [
    ("create", &["max-life-time-period"], &["hmac", "renew-time-period", "expiry-time-period"]),
    (
        "renew",
        &["hmac", "renew-time-period"],
        &["renewer-principal", "max-life-time-period", "expiry-time-period", "owner-principal"],
    ),
    (
        "expire",
        &["hmac", "expiry-time-period"],
        &["max-life-time-period", "renew-time-period", "owner-principal"],
    ),
    ("describe", &[], &["renew-time-period", "max-life-time-period", "hmac", "expiry-time-period"]),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let action = check(parsed)?;
    block_on(async {
        let admin = crate::admin::connect(parsed, &format!("{action}DelegationToken")).await?;
        match action {
            "create" => create(&admin, parsed).await,
            "describe" => describe(&admin, parsed).await,
            _ => set_expiry(&admin, parsed, action).await,
        }
    })
}

/// Returns the action.
fn check(parsed: &Parsed) -> Result<&'static str, ToolExit> {
    let mut given = ACTIONS.iter().filter(|(action, ..)| parsed.has(action));
    let (Some((action, needed, refused)), None) = (given.next(), given.next()) else {
        return Err(ToolExit::usage(
            "Command must include exactly one action: --create, --renew, --expire or --describe",
        ));
    };
    for name in ["bootstrap-server", "command-config"].iter().chain(*needed) {
        parsed.required(name)?;
    }
    parsed.check_invalid(action, refused)?;
    Ok(action)
}

async fn create(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let renewers = principals(parsed, "renewer-principal")?;
    let max_lifetime_ms = parsed.number("max-life-time-period")?.unwrap_or(-1);
    let names: Vec<String> = renewers.iter().map(|(kind, name)| format!("{kind}:{name}")).collect();
    if !parsed.has("json") {
        let names = names.join(", ");
        say!(
            "Calling create token operation with renewers :[{names}] , max-life-time-period :{max_lifetime_ms}"
        );
    }
    let (owner_principal_type, owner_principal_name) =
        principals(parsed, "owner-principal")?.into_iter().next().unzip();
    let renewer = |(principal_type, principal_name)| CreatableRenewers { principal_type, principal_name };
    let renewers = renewers.into_iter().map(renewer).collect();
    let request = CreateDelegationTokenRequest {
        owner_principal_type,
        owner_principal_name,
        renewers,
        max_lifetime_ms,
    };
    let created = admin.call(&request).await.map_err(failure)?;
    Error::check(created.error_code, None).map_err(failure)?;
    let token = Token {
        id: created.token_id.to_string(),
        hmac: STANDARD.encode(&created.hmac),
        owner: format!("{}:{}", created.principal_type, created.principal_name),
        requester: format!(
            "{}:{}",
            created.token_requester_principal_type, created.token_requester_principal_name
        ),
        renewers: names,
        times_ms: [created.issue_timestamp_ms, created.expiry_timestamp_ms, created.max_timestamp_ms],
    };
    match parsed.has("json") {
        true => say!("{:#}", token.json()),
        false => say!(
            "Created delegation token with tokenId : {}\n{}",
            token.id,
            table(std::slice::from_ref(&token))
        ),
    }
    Ok(())
}

/// Carries out `--renew` or `--expire`.
async fn set_expiry(admin: &Admin, parsed: &Parsed, action: &str) -> Result<(), ToolExit> {
    let is_renewal = action == "renew";
    let period_ms =
        parsed.number(if is_renewal { "renew-time-period" } else { "expiry-time-period" })?.unwrap_or(-1);
    let text = parsed.required("hmac")?;
    if !parsed.has("json") {
        say!("Calling {action} token operation with hmac :{text} , {action}-time-period :{period_ms}");
    }
    let hmac = STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')).map(Bytes::from);
    let hmac = hmac
        .map_err(|_| ToolExit::error("--hmac is not base64. Copy it from the column HMAC of --describe."))?;
    let answer = if is_renewal {
        let request = RenewDelegationTokenRequest { hmac, renew_period_ms: period_ms };
        admin.call(&request).await.map(|answer| (answer.error_code, answer.expiry_timestamp_ms))
    } else {
        let request = ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: period_ms };
        admin.call(&request).await.map(|answer| (answer.error_code, answer.expiry_timestamp_ms))
    };
    let (error_code, expiry_ms) = answer.map_err(failure)?;
    Error::check(error_code, None).map_err(failure)?;
    match parsed.has("json") {
        true => say!("{:#}", json!({ "expiry_timestamp_ms": expiry_ms })),
        false => say!("Completed {action} operation. New expiry date : {}", date(expiry_ms)),
    }
    Ok(())
}

async fn describe(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let owners = principals(parsed, "owner-principal")?;
    let names: Vec<String> = owners.iter().map(|(kind, name)| format!("{kind}:{name}")).collect();
    match (parsed.has("json"), names.is_empty()) {
        (true, _) => {}
        (false, true) => say!("Calling describe token operation for current user."),
        (false, false) => say!("Calling describe token operation for owners: [{}]", names.join(", ")),
    }
    let owner =
        |(principal_type, principal_name)| DescribeDelegationTokenOwner { principal_type, principal_name };
    // An empty list would match no token.
    let owners = (!owners.is_empty()).then(|| owners.into_iter().map(owner).collect());
    let described = admin.call(&DescribeDelegationTokenRequest { owners }).await.map_err(failure)?;
    Error::check(described.error_code, None).map_err(failure)?;
    let tokens: Vec<Token> = described.tokens.iter().map(Token::new).collect();
    match parsed.has("json") {
        true => say!("{:#}", Value::Array(tokens.iter().map(Token::json).collect())),
        false => say!("Total number of tokens : {}{}", tokens.len(), table(&tokens)),
    }
    Ok(())
}

/// The values of an option, as type and name.
fn principals(parsed: &Parsed, option: &str) -> Result<Vec<(Str, Str)>, ToolExit> {
    let split = |text: &str| match text.trim().split_once(':') {
        Some((kind, name)) => Ok((Str::from(kind), Str::from(name))),
        None => Err(ToolExit::error(format!(
            "expected a string in format principalType:principalName but got {}",
            text.trim()
        ))),
    };
    parsed.values(option).into_iter().map(split).collect()
}

fn failure(error: Error) -> ToolExit {
    ToolExit::error(java_text(&error))
}

struct Token {
    id: String,
    hmac: String,
    owner: String,
    requester: String,
    renewers: Vec<String>,
    /// The times of the token's issue, of its expiry, and of its latest possible expiry.
    times_ms: [i64; 3],
}

impl Token {
    fn new(token: &DescribedDelegationToken) -> Token {
        let renewers =
            token.renewers.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name));
        Token {
            id: token.token_id.to_string(),
            hmac: STANDARD.encode(&token.hmac),
            owner: format!("{}:{}", token.principal_type, token.principal_name),
            requester: format!(
                "{}:{}",
                token.token_requester_principal_type, token.token_requester_principal_name
            ),
            renewers: renewers.collect(),
            times_ms: [token.issue_timestamp, token.expiry_timestamp, token.max_timestamp],
        }
    }

    fn json(&self) -> Value {
        let [issue, expiry, max] = self.times_ms;
        json!({
            "token_id": self.id,
            "hmac": self.hmac,
            "owner": self.owner,
            "requester": self.requester,
            "renewers": self.renewers,
            "issue_timestamp_ms": issue,
            "expiry_timestamp_ms": expiry,
            "max_timestamp_ms": max,
        })
    }
}

/// Kafka's table, which has a line break before its header and an empty line before each row.
fn table(tokens: &[Token]) -> String {
    let line = |[id, hmac, owner, requester, renewers, issue, expiry, max]: [&str; 8]| {
        format!("\n{id:15} {hmac:30} {owner:15} {requester:15} {renewers:25} {issue:15} {expiry:15} {max:15}")
    };
    let header = ["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"];
    let rows = tokens.iter().map(|token| {
        let renewers = format!("[{}]", token.renewers.join(", "));
        let [issue, expiry, max] = token.times_ms.map(date);
        line([&token.id, &token.hmac, &token.owner, &token.requester, &renewers, &issue, &expiry, &max])
    });
    std::iter::once(line(header)).chain(rows).collect::<Vec<_>>().join("\n")
}

fn date(ms: i64) -> String {
    crate::dates::format(ms, "yyyy-MM-dd'T'HH:mm")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_has_one_action_with_its_options() {
        for (words, expected) in [
            ("--create --max-life-time-period -1 --renewer-principal User:a", Some("create")),
            ("--describe --owner-principal User:a --json", Some("describe")),
            ("--renew --hmac YQ== --renew-time-period 5", Some("renew")),
            ("--expire --hmac YQ== --expiry-time-period -1", Some("expire")),
            ("--json", None),
            ("--create --describe --max-life-time-period -1", None),
            ("--create", None),
            ("--renew --renew-time-period 5", None),
            ("--expire --hmac YQ== --expiry-time-period -1 --owner-principal User:a", None),
        ] {
            let words = format!("--bootstrap-server a:1 --command-config file {words}");
            let arguments: Vec<String> = words.split(' ').map(str::to_owned).collect();
            let action = Parsed::parse(OPTIONS, &arguments).and_then(|parsed| check(&parsed));
            assert_eq!(action.ok(), expected, "{words}");
        }
    }
}
