//! Damaged logins, for the fuzz tests of the two actors. None has a valid password, so none may lead to an answer from
//! a handler other than that of ApiVersions.

use std::sync::Arc;

use actor::authentication::{Mechanism, SaslUpdate};
use actor::event::Event;
use bytes::Bytes;
use platform::Random;
use protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};
use protocol::{Request, RequestHeader, Writer};

/// The correlation id of the requests that only a client with a session may make.
pub const FORBIDDEN: i32 = 0x0bad_0bad;

/// Enables PLAIN and SCRAM-SHA-256 on a listener. PLAIN has the users `ann`, `bob` and `eve`, whose password is
/// `the-password-of-NAME`.
pub fn mechanisms(listener: &str) -> Event {
    let users = ["ann", "bob", "eve"].map(|name| format!("user_{name}=\"the-password-of-{name}\"")).join(" ");
    let jaas = format!("org.apache.kafka.common.security.plain.PlainLoginModule required {users};");
    let mechanisms = ["PLAIN", "SCRAM-SHA-256"].map(|name| {
        let properties =
            [("sasl.mechanism".to_owned(), name.to_owned()), ("sasl.jaas.config".to_owned(), jaas.clone())];
        Arc::new(Mechanism {
            verifier: sasl::Verifier::new(&properties.into()).unwrap(),
            session_ms_max: None,
        })
    });
    Event::Sasl(SaslUpdate::Listeners(Arc::new([(listener.to_owned(), mechanisms.into())].into())))
}

pub fn frame(correlation_id: i32, api_version: i16, request: impl Into<Request>) -> Bytes {
    let (request, mut writer) = (request.into(), Writer::new());
    let header =
        RequestHeader { api_key: request.api_key().code(), api_version, correlation_id, client_id: None };
    header.encode(&mut writer).unwrap();
    request.encode(api_version, &mut writer).unwrap();
    writer.into_bytes().unwrap()
}

/// The frames of one connection. The last one is a request that needs a session.
pub fn damaged_login(random: &mut Random, mutate: fn(&[u8], &mut Random) -> Vec<u8>) -> Vec<Bytes> {
    let (mechanism, tokens): (_, &[&'static str]) = match random.below(3) {
        0 => ("PLAIN", &["\0ann\0wrong"]),
        1 => ("SCRAM-SHA-256", &["n,,n=ann,r=abc", "c=biws,r=abc0000000000000000000000000,p=AAAA"]),
        _ => ("SCRAM-SHA-256", &["n,a=t,n=t,r=abc,tokenauth=true", "c=biws,r=abc,p=AAAA"]),
    };
    let version = random.below(2) as i16;
    let mut frames = vec![
        frame(1, 0, ApiVersionsRequest::default()),
        frame(2, version, SaslHandshakeRequest { mechanism: mechanism.into() }),
    ];
    for token in tokens {
        let auth_bytes =
            if random.one_in(2) { mutate(token.as_bytes(), random).into() } else { Bytes::from(*token) };
        frames.push(if version == 0 {
            auth_bytes
        } else {
            frame(3, 2, SaslAuthenticateRequest { auth_bytes })
        });
    }
    for _ in 0..random.below(3) {
        let [at, other] = [0; 2].map(|_| random.below(frames.len() as u64) as usize);
        match random.below(3) {
            0 => frames.swap(at, other),
            1 => frames.insert(at, frames[other].clone()),
            _ => frames[at] = mutate(&frames[at], random).into(),
        }
    }
    frames.truncate(1 + random.below(8) as usize);
    frames.push(frame(FORBIDDEN, 1, DescribeClusterRequest::default()));
    frames
}

/// Whether this frame, with its size prefix, answers a request that needs a session.
pub fn is_forbidden(response: &[u8]) -> bool {
    response.get(4..8) == Some(&FORBIDDEN.to_be_bytes()[..])
}
