//! The finding that this node cannot open new connections to others, with the remedy for the step that fails.

use actor::event::PeerListener;
use actor::findings::{Finding, Impact, Subject, shell_word};

use super::attempt::{Failure, Step};
use crate::network::transport::Transport;

pub const NEW_CONNECTIONS_FAIL: &str = "new_connections_fail";

pub fn of(transport: &Transport, failures: &[(&PeerListener, &Failure)]) -> Option<Finding> {
    let (first, failure) = failures.iter().min_by_key(|(_, failure)| failure.step)?;
    let names: Vec<String> = failures.iter().map(|(listener, _)| name(listener)).collect();
    let user = transport.keys.user(first.is_controller);
    let as_user = user.as_ref().map_or_else(String::new, |user| format!(" as {user}"));
    let login = transport.keys.route(first.is_controller).ok().and_then(|route| route.login);
    let uses_scram = login.is_some_and(|login| login.mechanism().starts_with("SCRAM"));
    let (cause, remedy) = match failure.step {
        Step::Tls => (
            "a certificate or a TLS setting is not accepted".to_owned(),
            "renew the certificate, or correct the trust store. The nodes load the new files without a restart",
        ),
        Step::Login if uses_scram => (
            format!("its login{as_user} is refused"),
            "give the user the password in the nodes' sasl.jaas.config. To change it without an outage, see \
             docs/security/secure-cluster.md#change-the-nodes-password",
        ),
        Step::Login => (
            format!("its login{as_user} fails"),
            "make the credentials in its sasl.jaas.config match what the other nodes accept. Their logs say why they refuse",
        ),
        Step::Authorization => (
            format!("it connects{as_user}, but may not replicate"),
            "add its principal to super.users on all nodes, or give it back its former credentials",
        ),
        Step::Network => (
            "only its older connections still work".to_owned(),
            "check the name servers, the firewalls, and the other node's limits for connections",
        ),
    };
    let restores_password = failure.step == Step::Login && uses_scram;
    let command = match user {
        Some(user) if restores_password => format!("barnabas users add {}", shell_word(&user)),
        _ => String::new(),
    };
    let node = transport.node_id;
    Some(Finding {
        subject: Subject::Node(node),
        impact: Impact::FailsAtRestart,
        summary: format!("node {node} cannot open a new connection to {}", names.join(", ")),
        cause,
        evidence: format!("{} at {}: {}", name(first), first.address, failure.reason),
        remedy: format!("restart no node yet: {remedy}"),
        command,
    })
}

fn name(listener: &PeerListener) -> String {
    format!("{} {}", if listener.is_controller { "controller" } else { "broker" }, listener.node)
}
