//! Who may use the cluster, and how much: SCRAM users, ACLs, quotas and delegation tokens. Names travel in the body or
//! the query, because a path cannot hold every name.

pub mod acls;
pub mod quotas;
pub mod tokens;
pub mod users;

use gateway::{Routes, routes};

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(users::list_users, users::create_user, users::change_password, users::delete_user))
        .routes(routes!(users::used_by_nodes))
        .routes(routes!(acls::list_acls))
        .routes(routes!(quotas::list_quotas, quotas::change_quotas))
        .routes(routes!(tokens::list_tokens, tokens::create_token, tokens::expire_token))
        .routes(routes!(tokens::renew_token))
}
