//! `cargo xtask interop clients --secure`: each client logs in in every way that it supports, produces, and consumes in a group.
//! It must be refused with a wrong secret, and without an ACL for its topic or its group.

pub mod credentials;
mod nodes;

use std::fs;
use std::path::Path;
use std::sync::Mutex;

use anyhow::{Context, Result, anyhow};

use super::checks::{self, Outcome, Row};
use super::programs::Program;
use crate::support::subject::Kind;
use credentials::Credentials;
use nodes::Nodes;

const PASSWORD: &str = "client-secret";
const PLAIN_USER: &str = "paula";
const SCRAM_USER: &str = "sam";
const TOKEN_USER: &str = "otto";
const CERTIFICATE_USER: &str = "carla";
/// The users may use the topics and groups whose names start with this.
const ALLOWED: &str = "allowed.";
const FORBIDDEN: &str = "forbidden";

/// The words of which the error for a refused login must contain one, in lower case.
const REFUSED_LOGIN: &[&str] = &["authenticat", "invalid_token"];
const REFUSED_ACCESS: &[&str] = &["authoriz"];
/// Other errors that count as a refusal: the client, the start of the case's name, and the words.
const OWN_WORDS: &[(&str, &str, &[&str])] = &[
    // These clients take the broker's message about a bad token for a success, and fail at their next request.
    ("aiokafka", "wrong.OAUTHBEARER", &["unknowntopicorpartition", "unable to bootstrap"]),
    ("kafkajs", "wrong.OAUTHBEARER", &["current sasl state", "closed connection"]),
    ("platformatic", "wrong.OAUTHBEARER", &["current sasl state"]),
    ("franz-go", "wrong.OAUTHBEARER", &["unexpected data in oauth response"]),
    // It drops a response that it reads together with the end of the connection.
    ("kafka-python", "wrong.", &["socket disconnected"]),
    ("kafkajs", "no-group-acl", &["failed to find group coordinator"]),
];

/// What a client does once, and how that must end.
#[derive(Clone)]
struct Case {
    name: String,
    mechanism: &'static str,
    user: String,
    secret: String,
    topic: String,
    group: String,
    /// Empty if the case must succeed.
    refusals: &'static [&'static str],
}

pub fn run(kind: Kind, folder: &Path, count: usize, programs: &[Program], jobs: usize) -> Result<Vec<Row>> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    println!("==> {} with {count} secured node(s), logs in {}", kind.name(), folder.display());
    let credentials = Credentials::make(&folder.join("credentials"), CERTIFICATE_USER, TOKEN_USER)?;
    let mut nodes = Nodes::start(kind, folder, count, &credentials)?;
    prepare(&mut nodes, programs)?;
    let waiting = Mutex::new(programs.iter());
    let next = || waiting.lock().ok()?.next();
    let work =
        || std::iter::from_fn(next).map(|program| play(program, &nodes, &credentials, folder)).collect();
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs.max(1)).map(|_| scope.spawn(work)).collect();
        let mut rows = Vec::new();
        for worker in workers {
            let of_clients: Result<Vec<Vec<Row>>> =
                worker.join().map_err(|_| anyhow!("a worker has panicked"))?;
            rows.extend(of_clients?.concat());
        }
        Ok(rows)
    })
}

/// Creates the topics, the users and the ACLs with Barnabas' own tools, and waits until every node knows them.
fn prepare(nodes: &mut Nodes, programs: &[Program]) -> Result<()> {
    // This fails until all brokers are registered, because each gets a replica.
    nodes.wait_for(&format!("topics create {FORBIDDEN} --partitions 3 --if-not-exists"), "")?;
    for program in programs {
        nodes.administer(&format!("topics create {ALLOWED}{} --partitions 3", program.name), "")?;
    }
    // The first group makes the brokers create the topic of the groups. Some clients do not wait for that.
    let servers = nodes.login_servers();
    nodes.wait_for(&format!("groups reset first --topic {FORBIDDEN} --to-earliest --execute"), FORBIDDEN)?;
    nodes.administer(&format!("users add {SCRAM_USER}"), PASSWORD)?;
    let certificate_user = format!("CN={CERTIFICATE_USER}");
    for user in [PLAIN_USER, SCRAM_USER, TOKEN_USER, &certificate_user] {
        let resources = format!("--topic {ALLOWED} --group {ALLOWED} --resource-pattern-type prefixed");
        nodes.administer(&format!("acls allow {user} --producer --consumer {resources}"), "")?;
    }
    // The ACL of the last user's group is the last change.
    for server in servers.split(',') {
        let group = format!("--group {ALLOWED} --resource-pattern-type prefixed");
        nodes.wait_for(&format!("acls list {group} --bootstrap-server {server}"), &certificate_user)?;
    }
    Ok(())
}

fn cases(client: &str, credentials: &Credentials) -> Vec<Case> {
    let login = |mechanism: &'static str, user: &str, secret: &str| Case {
        name: mechanism.to_owned(),
        mechanism,
        user: user.to_owned(),
        secret: secret.to_owned(),
        topic: format!("{ALLOWED}{client}"),
        group: format!("{ALLOWED}{client}.{mechanism}"),
        refusals: &[],
    };
    let mut cases = Vec::new();
    for (mechanism, user, right, wrong) in [
        ("PLAIN", PLAIN_USER, PASSWORD, "wrong"),
        ("SCRAM-SHA-256", SCRAM_USER, PASSWORD, "wrong"),
        ("SCRAM-SHA-512", SCRAM_USER, PASSWORD, "wrong"),
        ("OAUTHBEARER", TOKEN_USER, &credentials.path("good.token"), &credentials.path("forged.token")),
    ] {
        cases.push(login(mechanism, user, right));
        cases.push(Case {
            name: format!("wrong.{mechanism}"),
            refusals: REFUSED_LOGIN,
            ..login(mechanism, user, wrong)
        });
    }
    cases.push(login("SSL", &credentials.path("client.crt"), &credentials.path("client.key")));
    let refused = Case { refusals: REFUSED_ACCESS, ..login("PLAIN", PLAIN_USER, PASSWORD) };
    cases.push(Case { name: "no-topic-acl".to_owned(), topic: FORBIDDEN.to_owned(), ..refused.clone() });
    cases.push(Case { name: "no-group-acl".to_owned(), group: FORBIDDEN.to_owned(), ..refused });
    cases
}

fn play(program: &Program, nodes: &Nodes, credentials: &Credentials, folder: &Path) -> Result<Vec<Row>> {
    let cases = cases(program.name, credentials);
    let argument = |Case { name, mechanism, user, secret, topic, group, .. }: &Case| {
        let servers = if *mechanism == "SSL" { nodes.certificate_servers() } else { nodes.login_servers() };
        [name, &servers, *mechanism, user, secret, topic, group].join("\t")
    };
    let arguments: Vec<String> = cases.iter().map(argument).collect();
    let names: Vec<String> = cases.iter().map(|case| case.name.clone()).collect();
    let program = program.clone().with("COMPAT_AUTHORITY", credentials.path("authority.crt"));
    let start = std::time::Instant::now();
    let rows = checks::run_with(&program, &arguments, &names, folder)?;
    println!("{}: {:.1} s", program.name, start.elapsed().as_secs_f64());
    let lines: String =
        rows.iter().map(|row| format!("{}\t{:?}\t{}\n", row.check, row.outcome, row.detail)).collect();
    fs::write(folder.join(format!("{}.outcomes", program.name)), lines)?;
    let judged = |row: Row| {
        let case =
            cases.iter().find(|case| case.name == row.check).context("a program reported an unknown case")?;
        let own =
            OWN_WORDS.iter().find(|(client, name, _)| *client == program.name && case.name.starts_with(name));
        Ok(judge(row, &[case.refusals, own.map_or(&[], |(.., words)| words)].concat()))
    };
    rows.into_iter().map(judged).collect()
}

/// Turns what happened into a verdict. A case that must be refused passes only with an error that gives the reason.
fn judge(row: Row, refusals: &[&str]) -> Row {
    let has_reason = refusals.iter().any(|word| row.detail.to_lowercase().contains(word));
    match row.outcome {
        Outcome::Ok if !refusals.is_empty() => {
            Row { outcome: Outcome::Fail, detail: "was not refused".to_owned(), ..row }
        }
        Outcome::Fail if has_reason => Row { outcome: Outcome::Ok, ..row },
        _ => row,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_passes_only_with_its_reason() {
        use Outcome::{Fail, NotApplicable, Ok};
        for (outcome, detail, refusals, expected) in [
            (Ok, "", &[][..], Ok),
            (Fail, "Authentication failed", &[], Fail),
            (Ok, "", REFUSED_LOGIN, Fail),
            (Fail, "Authentication failed", REFUSED_LOGIN, Ok),
            (Fail, "Authentication failed", REFUSED_ACCESS, Fail),
            (Fail, "no result in time", REFUSED_LOGIN, Fail),
            (NotApplicable, "", REFUSED_LOGIN, NotApplicable),
        ] {
            let row = Row { client: String::new(), check: String::new(), outcome, detail: detail.to_owned() };
            assert_eq!(judge(row, refusals).outcome, expected, "{outcome:?} {detail} {refusals:?}");
        }
    }
}
