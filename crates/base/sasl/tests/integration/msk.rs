//! Which client properties select MSK's IAM authentication.

use sasl::*;

use crate::support::*;

const OWN: &str = "security.protocol=SASL_SSL
    sasl.mechanism=AWS_MSK_IAM
    sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsProfileName=ann;
    sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler";
const OVER_OAUTH: &str = "security.protocol=SASL_SSL
    sasl.mechanism=OAUTHBEARER
    sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required awsProfileName=ann;
    sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler
    sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler";

#[test]
fn both_forms_of_the_properties_send_a_token_for_the_broker() {
    assert_has(Login::new(&properties(OWN)).unwrap_err(), "with_token_supplier");
    set_msk_signer(|options| Ok(Box::new(move |host| Ok(format!("{}.{host}", options["awsProfileName"])))));
    for form in [OWN, OVER_OAUTH] {
        let login = Login::new(&properties(form)).unwrap();
        assert_eq!(login.mechanism(), "OAUTHBEARER");
        let message = login.begin("b-1").unwrap().step(&[]).unwrap().unwrap();
        assert_eq!(message, b"n,,\x01auth=Bearer ann.b-1\x01\x01");
        assert_has(login.token().unwrap_err(), "only to brokers");
        for (line, refusal) in [
            ("security.protocol=SASL_PLAINTEXT", "needs security.protocol=SASL_SSL"),
            ("sasl.jaas.config=", "needs sasl.jaas.config="),
            ("sasl.login.class=a.B", "sasl.login.class is a.B"),
            ("sasl.oauthbearer.token.endpoint.url=file:/a", "signs its own tokens"),
        ] {
            assert_has(Login::new(&properties(&format!("{form}\n{line}"))).unwrap_err(), refusal);
        }
    }
}
