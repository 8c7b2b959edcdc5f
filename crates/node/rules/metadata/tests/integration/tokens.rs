//! Tests that one user's delegation tokens cannot crowd out those of others, or make their renewals slow.

use std::cell::Cell;

use metadata::controller::{NewToken, TokenChange};
use protocol::ErrorCode;

use crate::harness::Harness;

fn create(cluster: &mut Harness, user: &str, id: &str) -> Result<(), ErrorCode> {
    let (owner, requester) = (user.into(), user.into());
    let token = NewToken { id: id.into(), owner, requester, renewers: Vec::new(), lifetime_ms: 0 };
    cluster.run(|controller, _| controller.create_token(token, 0)).1.map(drop)
}

#[test]
fn a_user_with_many_tokens_does_not_hinder_another() {
    let mut cluster = Harness::with(7, &[]);
    cluster.activate();
    let created = (0..6000).take_while(|id| create(&mut cluster, "User:a", &id.to_string()).is_ok()).count();
    assert_eq!(created, 5000);
    create(&mut cluster, "User:b", "last").unwrap();
    for (wanted, expected, compared_max) in [
        ("last", Ok(()), 1),
        ("0", Err(ErrorCode::DelegationTokenOwnerMismatch), 2),
        ("none", Err(ErrorCode::DelegationTokenNotFound), 1001),
    ] {
        let compared = Cell::new(0);
        let is_meant = |id: &str| {
            compared.set(compared.get() + 1);
            id == wanted
        };
        let change = TokenChange::Renew { period_ms: 0 };
        let result = cluster.run(|controller, _| controller.change_token(&is_meant, change, "User:b", 1)).1;
        assert_eq!((result.map(drop), compared.get()), (expected, compared_max), "{wanted}");
    }
}
