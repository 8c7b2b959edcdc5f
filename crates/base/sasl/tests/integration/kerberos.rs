//! What can be tested of GSSAPI without a KDC. `cargo xtask interop kerberos` tests the rest.

use sasl::*;

use crate::support::*;

#[test]
fn rules_give_the_names_that_kafka_gives() {
    for row in include_str!("../../testdata/kerberos_rules.txt").lines().skip(1) {
        let [rules, principal, expected] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let given = properties(&format!("sasl.kerberos.principal.to.local.rules={rules}"));
        let outcome = match KerberosRules::new(&given, "EXAMPLE.COM") {
            Ok(rules) => rules.user(principal).unwrap_or("!refused".to_owned()),
            Err(_) => "!invalid".to_owned(),
        };
        assert_eq!(outcome, expected, "{row}");
    }
}

#[test]
fn the_default_mechanism_says_what_it_needs() {
    let of_server = Verifier::new(&listener_properties(&Properties::new(), "A", "GSSAPI")).unwrap_err();
    let of_client = Login::new(&Properties::new()).unwrap_err();
    if cfg!(feature = "gssapi") {
        assert_has(of_server, "a principal and its keytab");
        assert_has(of_client, "sasl.kerberos.service.name");
    } else {
        assert_has(&of_server, "Set sasl.enabled.mechanisms");
        assert_has(of_server, "--features gssapi");
        assert_has(of_client, "Set sasl.mechanism");
    }
}
