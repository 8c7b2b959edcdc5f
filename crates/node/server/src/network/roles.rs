//! Tells the connections of other nodes and of operators from those of clients, also on a listener that they share.
//! The client id claims a role. Anyone can send one, so the principal must also have the role's permission,
//! and a node must use a listener for nodes.

use std::net::IpAddr;
use std::sync::{Arc, PoisonError, RwLock};

use actor::authorizer::{Authorizer, Client, Operation, Resource};
use actor::event::ListenerId;
use metadata::configs::Properties;
use metadata::image::Acls;
use protocol::extensions::client_ids::{ADMIN, CONSOLE, FORWARDING_PREFIX};

use crate::network::transport::LOGIN_CLIENT_ID;

/// These are followed by a node id. The last two are Kafka's.
const NODE_PREFIXES: [&str; 7] = [
    "broker-",
    "broker-lifecycle-",
    "broker-changes-",
    "raft-client-",
    FORWARDING_PREFIX,
    "AddPartitionsManager-client-",
    "Persister-client-",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Client,
    /// An administrative command, or the console.
    Operator,
    Node,
}

pub fn claimed_role(client_id: &str, is_to_controller: bool) -> Role {
    let is_node_id = |text: &str| text.parse::<u32>().is_ok();
    let names_node = |prefix: &&str| {
        client_id.strip_prefix(*prefix).and_then(|rest| rest.split('-').next()).is_some_and(is_node_id)
    };
    // At a controller, a broker of Kafka has its node id as the client id.
    let is_node = NODE_PREFIXES.iter().any(names_node)
        || client_id.starts_with(LOGIN_CLIENT_ID)
        || (is_to_controller && is_node_id(client_id));
    match client_id {
        _ if is_node => Role::Node,
        ADMIN | CONSOLE => Role::Operator,
        _ => Role::Client,
    }
}

/// Checks the claims.
pub struct Roles {
    authorizer: Option<Authorizer>,
    acls: RwLock<Arc<Acls>>,
    /// The listeners that are neither the inter-broker listener nor a controller's.
    client_listeners: Vec<ListenerId>,
}

impl Roles {
    pub fn new(properties: &Properties, client_listeners: Vec<ListenerId>) -> Roles {
        Roles {
            authorizer: Authorizer::from_properties(properties),
            acls: RwLock::default(),
            client_listeners,
        }
    }

    pub fn set_acls(&self, acls: Arc<Acls>) {
        *self.acls.write().unwrap_or_else(PoisonError::into_inner) = acls;
    }

    pub fn permits(&self, role: Role, listener: ListenerId, principal: &str, address: IpAddr) -> bool {
        let operation = match role {
            Role::Client => return true,
            Role::Operator => Operation::Describe,
            Role::Node if self.client_listeners.contains(&listener) => return false,
            Role::Node => Operation::ClusterAction,
        };
        let Some(authorizer) = &self.authorizer else { return true };
        let acls = self.acls.read().unwrap_or_else(PoisonError::into_inner);
        let client = Client { principal, address: address.to_canonical() };
        authorizer.allows(&acls, client, operation, Resource::Cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_id_claims_a_role() {
        for (client_id, at_broker, at_controller) in [
            ("broker-2-fetcher-shard-1-of-4", Role::Node, Role::Node),
            ("broker-12-txn-marker-sender", Role::Node, Role::Node),
            ("broker-lifecycle-3", Role::Node, Role::Node),
            ("barnabas-node-login-shard-0-of-2", Role::Node, Role::Node),
            ("raft-client-1", Role::Node, Role::Node),
            ("7", Role::Client, Role::Node),
            ("barnabas-admin", Role::Operator, Role::Operator),
            ("broker-service-1", Role::Client, Role::Client),
            ("broker-", Role::Client, Role::Client),
            ("", Role::Client, Role::Client),
        ] {
            let found = [false, true].map(|is_to_controller| claimed_role(client_id, is_to_controller));
            assert_eq!(found, [at_broker, at_controller], "{client_id}");
        }
    }

    #[test]
    fn a_claim_needs_the_permission() {
        let properties = [("authorizer.class.name", "StandardAuthorizer"), ("super.users", "User:node")];
        let roles =
            Roles::new(&properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into(), Vec::new());
        let address = IpAddr::from([127, 0, 0, 1]);
        for role in [Role::Node, Role::Operator] {
            assert!(roles.permits(role, ListenerId(0), "User:node", address));
            assert!(!roles.permits(role, ListenerId(0), "User:shop", address));
        }
    }

    #[test]
    fn a_listener_of_clients_has_no_nodes_even_without_acls() {
        let roles = Roles::new(&Properties::default(), vec![ListenerId(1)]);
        let permits = |role, listener| {
            roles.permits(role, ListenerId(listener), "User:ANONYMOUS", [127, 0, 0, 1].into())
        };
        assert!(permits(Role::Node, 0));
        assert!(!permits(Role::Node, 1));
        assert!(permits(Role::Operator, 1));
    }
}
