//! The finding that a node refuses clients: which limit is reached, and who holds the connections.

use actor::findings::{Finding, Impact, Subject};

use super::LimitReached;
use super::counts::{Counts, Refusals};

pub const CLIENTS_REFUSED: &str = "clients_refused";

pub(super) fn clients_refused(node_id: i32, counts: &Counts, refusals: Refusals) -> Finding {
    let Refusals { count, ip, reached, .. } = refusals;
    let mut evidence = format!("clients have {} connections", counts.clients);
    let is_per_ip = matches!(reached, LimitReached::PerIp(_) | LimitReached::Override(_));
    let holders = counts.per_ip.iter().filter(|(address, _)| !is_per_ip || **address == ip);
    if let Some((address, held)) = holders.max_by_key(|(_, held)| **held) {
        evidence += &format!(", {held} of them from {}", address.to_canonical());
    }
    let silent = counts.clients - counts.per_user.values().sum::<usize>();
    evidence += &match counts.per_user.iter().max_by_key(|(_, held)| **held) {
        Some((user, held)) if *held >= silent => format!("; {} has {held}", user.escape_debug()),
        _ => format!("; {silent} have not logged in or sent no request"),
    };
    evidence += &format!("; {count} were refused, the last from {}", ip.to_canonical());
    let raise = match reached {
        LimitReached::OpenFiles(_) => "raise `ulimit -n` or LimitNOFILE= and restart the node",
        _ => "raise the limit, which is a dynamic broker config",
    };
    let prevent = if is_per_ip { "" } else { "; max.connections.per.ip keeps one address from taking all" };
    Finding {
        subject: Subject::Node(node_id),
        impact: Impact::FailsNow,
        summary: format!("node {node_id} refuses new connections of clients"),
        cause: reached.to_string(),
        evidence,
        remedy: format!("restart the client that leaks connections, or {raise}{prevent}"),
        command: "barnabas clients --sort connections".to_owned(),
    }
}
