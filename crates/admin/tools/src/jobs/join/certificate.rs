//! Issues a node's certificate with the key of the certificate authority that `barnabas secure` has created.

use tls::{Authority, Validity};

use crate::ToolExit;

/// The subject that `barnabas secure` names in `super.users`.
const SUBJECT: &str = "barnabas-node";
const DAYS: u32 = 3650;

/// The content of a PEM key store.
pub fn issue(key_file: &str, cluster_id: &str, host: &str) -> Result<String, ToolExit> {
    let refusal = |reason: String| ToolExit::error(format!("--ca-key {key_file}: {reason}"));
    let pem = std::fs::read_to_string(key_file).map_err(|error| refusal(error.to_string()))?;
    let authority = Authority::of_cluster(cluster_id, Some(&pem))
        .map_err(|_| refusal("this is not the ca.key of barnabas secure".to_owned()))?;
    let mut hosts = vec![host];
    hosts.extend(["localhost", "127.0.0.1"].into_iter().filter(|local| *local != host));
    let issued = authority.issue(SUBJECT, &hosts, Validity::days(DAYS));
    Ok(issued.map_err(|error| refusal(error.to_string()))?.key_store_pem())
}
