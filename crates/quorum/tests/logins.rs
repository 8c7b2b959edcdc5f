//! Logins at a controller, also before the quorum has a leader.

mod secured;

use actor::response_error::first_error;
use protocol::ErrorCode;
use protocol::messages::AlterUserScramCredentialsRequest;
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use secured::{ALONE, Controller, WITHOUT_MAJORITY, formatted};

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
