//! Logins at a controller, also before the quorum has a leader, and the life of delegation tokens.

use actor::authentication::TokenKey;
use actor::event::ConnectionId;
use actor::response_error::first_error;
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response, Str};

use crate::secured::{ALONE, Controller, SECRET, WITHOUT_MAJORITY, formatted};

/// Whether `admin` can log in with the password `first`, and with `second`.
fn valid_passwords(controller: &mut Controller) -> [bool; 2] {
    ["first", "second"].map(|password| controller.scram("admin", password, false).is_some())
}

#[test]
fn a_new_cluster_has_the_users_of_its_bootstrap_checkpoint() {
    assert_eq!(valid_passwords(&mut Controller::start(&formatted(), WITHOUT_MAJORITY)), [true, false]);
}

#[test]
fn a_changed_password_counts_at_once_and_after_a_restart() {
    let files = formatted();
    let mut controller = Controller::start(&files, ALONE);
    let admin = controller.scram("admin", "first", false).unwrap();
    let upsertion = ScramCredentialUpsertion {
        name: "admin".into(),
        mechanism: 1,
        iterations: 4096,
        salt: "pepper".into(),
        salted_password: sasl::ScramHash::Sha256.salted_password(b"second", b"pepper", 4096).into(),
    };
    let request = AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() };
    assert_eq!(first_error(&controller.ask(admin, 0, request)), ErrorCode::None);
    assert_eq!(valid_passwords(&mut controller), [false, true]);
    drop(controller);
    assert_eq!(valid_passwords(&mut Controller::start(&files, WITHOUT_MAJORITY)), [false, true]);
}

fn user_named(name: &str) -> (Str, Str) {
    ("User".into(), name.into())
}

fn create(
    controller: &mut Controller,
    connection: ConnectionId,
    lifetime_ms: i64,
) -> CreateDelegationTokenResponse {
    let (principal_type, principal_name) = user_named("bob");
    let renewers = vec![CreatableRenewers { principal_type, principal_name }];
    let request =
        CreateDelegationTokenRequest { renewers, max_lifetime_ms: lifetime_ms, ..Default::default() };
    let Response::CreateDelegationToken(response) = controller.ask(connection, 3, request) else { panic!() };
    response
}

fn log_in_with(controller: &mut Controller, token: &CreateDelegationTokenResponse) -> Option<ConnectionId> {
    controller.scram(&token.token_id, &TokenKey::new(SECRET).unwrap().password(&token.token_id), true)
}

fn token_count(controller: &mut Controller, connection: ConnectionId) -> usize {
    match controller.ask(connection, 3, DescribeDelegationTokenRequest { owners: None }) {
        Response::DescribeDelegationToken(response) => response.tokens.len(),
        other => panic!("{other:?}"),
    }
}

/// A token of `ann` that `bob` may renew is created at time 0. It expires after 20 s, and at the latest after 50 s.
#[test]
fn owners_and_renewers_change_a_token_within_its_lifetime() {
    use ErrorCode::{DelegationTokenExpired, DelegationTokenNotFound, DelegationTokenOwnerMismatch};
    for steps in [
        &[(10_000, "bob", "renew", -1, Ok(30_000)), (15_000, "ann", "renew", 99_000, Ok(45_000))][..],
        &[(19_000, "ann", "renew", -1, Ok(39_000)), (19_000, "ann", "renew", -1, Ok(50_000))],
        &[(0, "ann", "renew", 5, Ok(5)), (6, "ann", "renew", 5, Err(DelegationTokenExpired))],
        &[(0, "eve", "renew", 5, Err(DelegationTokenOwnerMismatch))],
        &[(0, "eve", "expire", -1, Err(DelegationTokenOwnerMismatch))],
        &[(0, "bob", "expire", i64::MAX, Ok(50_000))],
        &[(20_001, "ann", "expire", 5, Err(DelegationTokenExpired)), (0, "ann", "expire", -1, Ok(20_001))],
        &[(7, "ann", "expire", -1, Ok(7)), (0, "ann", "renew", 5, Err(DelegationTokenNotFound))],
    ] {
        let mut controller = Controller::start(&formatted(), ALONE);
        let ann = controller.user("ann");
        let token = create(&mut controller, ann, i64::MAX);
        assert_eq!(
            (token.issue_timestamp_ms, token.expiry_timestamp_ms, token.max_timestamp_ms),
            (0, 20_000, 50_000)
        );
        for &(delay_ms, user, verb, period_ms, expected) in steps {
            controller.pass(delay_ms);
            let (connection, hmac) = (controller.user(user), token.hmac.clone());
            let request: Request = match verb {
                "renew" => RenewDelegationTokenRequest { hmac, renew_period_ms: period_ms }.into(),
                _ => ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: period_ms }.into(),
            };
            let found = match controller.ask(connection, 2, request) {
                Response::RenewDelegationToken(answer) if answer.error_code == 0 => {
                    Ok(answer.expiry_timestamp_ms)
                }
                Response::ExpireDelegationToken(answer) if answer.error_code == 0 => {
                    Ok(answer.expiry_timestamp_ms)
                }
                other => Err(first_error(&other)),
            };
            assert_eq!(found, expected, "{steps:?}");
        }
    }
}

#[test]
fn a_token_logs_in_until_it_expires_and_is_then_swept() {
    let files = formatted();
    let mut controller = Controller::start(&files, ALONE);
    let ann = controller.user("ann");
    let token = create(&mut controller, ann, 5000);
    drop(controller);
    let mut controller = Controller::start(&files, ALONE);
    let (ann, by_token) = (controller.user("ann"), log_in_with(&mut controller, &token).unwrap());
    let refused = create(&mut controller, by_token, -1);
    assert_eq!(ErrorCode::from(refused.error_code), ErrorCode::DelegationTokenRequestNotAllowed);
    assert_eq!(&*refused.principal_name, "ann");
    controller.pass(5001);
    assert_eq!((log_in_with(&mut controller, &token), token_count(&mut controller, ann)), (None, 1));
    controller.pass(100_000);
    assert_eq!(token_count(&mut controller, ann), 0);
}

#[test]
fn only_users_own_and_renew_tokens() {
    let mut controller = Controller::start(&formatted(), ALONE);
    let ann = controller.user("ann");
    let long = "x".repeat(20_000);
    for ((owner_type, owner), (renewer_type, renewer), expected) in [
        (user_named("bob"), user_named("eve"), ErrorCode::None),
        (("Group".into(), "bob".into()), user_named("eve"), ErrorCode::InvalidPrincipalType),
        (user_named("bob"), ("Group".into(), "eve".into()), ErrorCode::InvalidPrincipalType),
        (user_named("bob"), user_named(&long), ErrorCode::PolicyViolation),
    ] {
        let request = CreateDelegationTokenRequest {
            owner_principal_type: Some(owner_type),
            owner_principal_name: Some(owner),
            renewers: vec![CreatableRenewers { principal_type: renewer_type, principal_name: renewer }],
            max_lifetime_ms: -1,
        };
        let Response::CreateDelegationToken(response) = controller.ask(ann, 3, request) else { panic!() };
        assert_eq!(ErrorCode::from(response.error_code), expected);
        assert_eq!((&*response.principal_name, &*response.token_requester_principal_name), ("bob", "ann"));
    }
}
