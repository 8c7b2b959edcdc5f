//! The tenant's requests about the delegation tokens of another user.

use actor::authorizer::Operation::CreateTokens;
use actor::authorizer::Resource::User;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::{CreateDelegationTokenRequest, DescribeDelegationTokenRequest};

use super::Probe;
use crate::clients::token_holder::HOLDER;
use crate::commands::ClientContext;

pub(super) fn use_tokens(api: &mut ClientContext<'_>) -> Probe {
    if api.random.one_in(2) {
        return Probe::new(DescribeDelegationTokenRequest { owners: None }, 1..=3, &[]);
    }
    let (owner_type, owner_name) = HOLDER.split_once(':').expect("a principal has a type");
    // The renewer is not valid, so no token is created.
    let renewer = CreatableRenewers { principal_type: "Group".into(), principal_name: "any".into() };
    let request = CreateDelegationTokenRequest {
        owner_principal_type: Some(owner_type.into()),
        owner_principal_name: Some(owner_name.into()),
        renewers: vec![renewer],
        max_lifetime_ms: 1,
    };
    Probe::new(request, 3..=3, &[(CreateTokens, User(HOLDER))])
}
