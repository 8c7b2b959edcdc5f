//! The token of Amazon MSK's IAM authentication: a URL that is presigned with Signature Version 4, in Base64.
//! `object_store` presigns only for S3, whose signatures leave the body out.

use aws_lc_rs::{digest, hmac};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use data_encoding::HEXLOWER;
use jiff::Timestamp;

use super::{Keys, form};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

impl Keys {
    /// A token that all clusters of the region accept for 15 minutes.
    pub fn msk_token(&self, region: &str) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(self.msk_url(region, Timestamp::now()))
    }

    fn msk_url(&self, region: &str, now: Timestamp) -> String {
        // AWS's libraries sign this domain for China too.
        let host = format!("kafka.{region}.amazonaws.com");
        let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
        let scope = format!("{}/{region}/kafka-cluster/aws4_request", now.strftime("%Y%m%d"));
        let credential = format!("{}/{scope}", self.0.key_id);
        let mut pairs = vec![
            ("Action", "kafka-cluster:Connect"),
            ("X-Amz-Algorithm", ALGORITHM),
            ("X-Amz-Credential", &credential),
            ("X-Amz-Date", &time),
            ("X-Amz-Expires", "900"),
            ("X-Amz-SignedHeaders", "host"),
        ];
        pairs.extend(self.0.token.as_deref().map(|token| ("X-Amz-Security-Token", token)));
        let query = form(&pairs);
        pairs.sort_unstable();
        let request = format!("GET\n/\n{}\nhost:{host}\n\nhost\n{}", form(&pairs), sha256(""));
        let key = scope
            .split('/')
            .fold(format!("AWS4{}", self.0.secret_key).into_bytes(), |key, part| sign(&key, part));
        let signature =
            HEXLOWER.encode(&sign(&key, &format!("{ALGORITHM}\n{time}\n{scope}\n{}", sha256(&request))));
        format!("https://{host}/?{query}&X-Amz-Signature={signature}&User-Agent=barnabas")
    }
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}

fn sha256(text: &str) -> String {
    HEXLOWER.encode(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The URLs are from `aws-msk-iam-sasl-signer-python` 1.0.2, with a fixed clock and this user agent.
    #[test]
    fn a_token_equals_that_of_the_library_of_aws() {
        let url = |region, token| {
            Keys::new("AKIDEXAMPLE", "made/up+secret", token)
                .msk_url(region, "2026-01-02T03:04:05Z".parse().unwrap())
        };
        assert_eq!(
            url("us-east-1", None),
            "https://kafka.us-east-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256\
             &X-Amz-Credential=AKIDEXAMPLE%2F20260102%2Fus-east-1%2Fkafka-cluster%2Faws4_request\
             &X-Amz-Date=20260102T030405Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host\
             &X-Amz-Signature=39d3f98977de8881031dc1c37eb97a844eab7a3084270c8e699824f37c679df2&User-Agent=barnabas"
        );
        assert_eq!(
            url("cn-north-1", Some("a+b/c~d==")),
            "https://kafka.cn-north-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256\
             &X-Amz-Credential=AKIDEXAMPLE%2F20260102%2Fcn-north-1%2Fkafka-cluster%2Faws4_request\
             &X-Amz-Date=20260102T030405Z&X-Amz-Expires=900&X-Amz-SignedHeaders=host\
             &X-Amz-Security-Token=a%2Bb%2Fc~d%3D%3D\
             &X-Amz-Signature=51707e4e0fbe41a18ef677d284f54fd2f4f5d946c0a7e7d564c4b88f9c5dd8e4&User-Agent=barnabas"
        );
    }
}
