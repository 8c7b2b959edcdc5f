//! Scripts of frames for one connection, with what the client gets for each.

use std::path::PathBuf;

use bytes::Bytes;
use platform::Time;
use protocol::messages::{ApiVersionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::records::metadata::{DelegationTokenRecord, UserScramCredentialRecord};
use protocol::{ApiKey, ErrorCode, Reader, Request, RequestHeader, Response, ResponseHeader, Str, Writer};
use sasl::{Properties, ScramHash, Verifier};
use types::NodeId;

use super::*;
use crate::audit::AuditKind;
use crate::config::{Limits, Settings};
use crate::connection::Departure;
use crate::event::Effect;

const ID: ConnectionId = ConnectionId(1);
const SERVED: ServedApis = ServedApis::new(
    protocol::Listener::Broker,
    &[
        ApiKey::Produce,
        ApiKey::Metadata,
        ApiKey::SaslHandshake,
        ApiKey::ApiVersions,
        ApiKey::SaslAuthenticate,
    ],
);
const MODULES: &str = "org.apache.kafka.common.security";
const SECRET: &str = "the secret of the cluster";

fn properties(mechanism: &str, options: &str) -> Properties {
    let module = match mechanism {
        "PLAIN" => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    let jaas = format!("{MODULES}.{module} required {options};");
    [("sasl.mechanism".to_owned(), mechanism.to_owned()), ("sasl.jaas.config".to_owned(), jaas)].into()
}

fn listener(security_protocol: &str) -> Listener {
    Listener {
        name: "CLIENTS".into(),
        security_protocol: security_protocol.into(),
        advertised_host: "localhost".into(),
        advertised_port: 1,
        is_controller: false,
    }
}

fn node() -> NodeConfig {
    NodeConfig {
        node_id: NodeId(1),
        cluster_id: "cluster".into(),
        is_broker: true,
        is_controller: false,
        rack: None,
        listeners: Vec::new(),
        log_directories: Vec::new(),
        unusable_log_directories: Vec::new(),
        metadata_log_directory: PathBuf::new(),
        shards: 1,
        properties: Arc::default(),
        settings: Settings {
            is_audited: true,
            delegation_token_key: TokenKey::new(SECRET),
            ..Settings::default()
        },
        limits: Limits::default(),
    }
}

/// An actor with one connection. Its handlers answer nothing.
struct Actor {
    authenticator: Authenticator,
    connections: BTreeMap<ConnectionId, ClientConnection>,
    image: MetadataImage,
    now: Time,
    effects: Vec<Effect>,
    /// The API and version of the last frame. `None` for a raw token.
    asked: Option<(ApiKey, i16)>,
    /// The last token that the client has received.
    token: Bytes,
}

impl Actor {
    fn new(listener: Option<&Listener>, session_ms_max: Option<i64>) -> Actor {
        let mut authenticator = Authenticator::new(Arc::new(node()));
        let mechanisms = ["PLAIN", "SCRAM-SHA-256"].map(|name| {
            let verifier = Verifier::new(&properties(name, r#"user_ann="a" user_bob="b""#)).unwrap();
            Arc::new(Mechanism { verifier, session_ms_max })
        });
        authenticator.update(SaslUpdate::Listeners(Arc::new([("CLIENTS".into(), mechanisms.into())].into())));
        let connection = authenticator.open(ListenerId(0), listener, "10.0.0.7:5".parse().unwrap());
        Actor {
            authenticator,
            connections: [(ID, connection)].into(),
            image: MetadataImage::default(),
            now: Time { monotonic_us: 0, wall_ms: 1000 },
            effects: Vec::new(),
            asked: None,
            token: Bytes::new(),
        }
    }

    fn with_sasl(session_ms_max: Option<i64>) -> Actor {
        Actor::new(Some(&listener("SASL_PLAINTEXT")), session_ms_max)
    }

    fn connection(&mut self) -> &mut ClientConnection {
        self.connections.get_mut(&ID).unwrap()
    }

    fn push(&mut self, api_version: i16, request: Request) {
        let api_key = request.api_key();
        let mut writer = Writer::new();
        let header =
            RequestHeader { api_key: api_key.code(), api_version, correlation_id: 7, client_id: None };
        header.encode(&mut writer).unwrap();
        request.encode(api_version, &mut writer).unwrap();
        self.connection().push_frame(writer.into_bytes().unwrap());
        self.asked = Some((api_key, api_version));
    }

    fn push_raw(&mut self, bytes: &[u8]) {
        self.connection().push_frame(Bytes::copy_from_slice(bytes));
        self.asked = None;
    }

    fn push_token(&mut self, token: &[u8]) {
        self.push(2, SaslAuthenticateRequest { auth_bytes: Bytes::copy_from_slice(token) }.into());
    }

    /// Carries out a line of a script. In a token, `/` stands for a zero byte.
    fn run(&mut self, line: &str) -> String {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        let token = rest.replace('/', "\0").into_bytes();
        match verb {
            "versions" => self.push(0, ApiVersionsRequest::default().into()),
            "nameless-versions" => self.push(3, ApiVersionsRequest::default().into()),
            "handshake" => self.push(1, SaslHandshakeRequest { mechanism: Str::from(rest) }.into()),
            "handshake-0" => self.push(0, SaslHandshakeRequest { mechanism: Str::from(rest) }.into()),
            "token" => self.push_token(&token),
            "raw" => self.push_raw(&token),
            "metadata" => self.push(9, Request::Metadata(Default::default())),
            "produce" => self.push(9, Request::Produce(Default::default())),
            "wait" => {
                self.now.monotonic_us += rest.parse::<u64>().unwrap() * 1000;
                while self
                    .authenticator
                    .end_failed_login(self.now.monotonic_us, &mut self.connections)
                    .is_some()
                {}
            }
            _ => panic!("{line}"),
        }
        self.pump()
    }

    fn pump(&mut self) -> String {
        let mut seen = Vec::new();
        loop {
            while let Some(departure) = self.connection().depart() {
                match departure {
                    Departure::Reply(chunks) => seen.push(self.show(chunks)),
                    Departure::Silence => {}
                    Departure::Close => seen.push("closed".to_owned()),
                }
            }
            let connection = self.connections.get_mut(&ID).unwrap();
            let turn = &mut Turn { now: self.now, effects: &mut self.effects };
            match self.authenticator.next_call(turn, (ID, connection), SERVED, &self.image) {
                None => return seen.join(", "),
                Some(NextCall::Handle(call, _) | NextCall::Answer(call, _)) => {
                    seen.push(format!("handled for {}", connection.principal));
                    connection.silence(call.sequence);
                }
                Some(NextCall::Settled) => {}
            }
        }
    }

    fn show(&mut self, chunks: Vec<Chunk>) -> String {
        let bytes = |chunk| if let Chunk::Bytes(bytes) = chunk { bytes } else { panic!("a file") };
        let frame = Bytes::from(chunks.into_iter().flat_map(bytes).collect::<Vec<u8>>());
        let mut reader = Reader::new(frame.clone());
        assert_eq!(reader.i32() as usize, frame.len() - 4);
        let Some((api_key, version)) = self.asked else { return format!("{} raw bytes", frame.len() - 4) };
        assert_eq!(ResponseHeader::decode(&mut reader, api_key, version).unwrap().correlation_id, 7);
        let name = |code: i16| format!("{:?}", ErrorCode::from(code));
        match Response::decode(api_key, version, &mut reader).unwrap() {
            Response::SaslHandshake(answer) => {
                format!("{} of {}", name(answer.error_code), answer.mechanisms.len())
            }
            Response::SaslAuthenticate(answer) if answer.error_code == 0 => {
                self.token = answer.auth_bytes;
                format!("token for {} ms", answer.session_lifetime_ms)
            }
            Response::SaslAuthenticate(answer) => {
                format!("{} {}", answer.error_code, answer.error_message.unwrap())
            }
            other => name(crate::response_error::first_error(&other).code()),
        }
    }

    /// Each line is a step, and after `->` what the client gets.
    fn check(&mut self, script: &str) {
        for line in script.split(';') {
            let (step, expected) = line.split_once("->").unwrap_or((line, ""));
            assert_eq!(self.run(step.trim()), expected.trim(), "at `{line}` of {script}");
        }
    }

    /// Logs in with SCRAM, and returns the answer to the proof.
    fn scram(&mut self, options: &str) -> String {
        let mut exchange =
            sasl::Login::new(&properties("SCRAM-SHA-256", options)).unwrap().begin("host").unwrap();
        self.check("handshake SCRAM-SHA-256 -> None of 2");
        self.push_token(&exchange.step(&[]).unwrap().unwrap());
        assert_eq!(self.pump(), "token for 0 ms");
        let proof = exchange.step(&self.token).unwrap().unwrap();
        self.push_token(&proof);
        self.pump() + &self.run("wait 100")
    }
}

const WRONG: &str = "58 Authentication failed: Invalid username or password, closed";

#[test]
fn only_a_complete_login_leads_to_the_handlers() {
    for script in [
        "versions -> handled for User:ANONYMOUS; handshake PLAIN -> None of 2; token /ann/a -> token for 0 ms;
         metadata -> handled for User:ann; handshake PLAIN -> handled for User:ann",
        "handshake-0 PLAIN -> None of 2; raw /bob/b -> 0 raw bytes; produce -> handled for User:bob",
        "nameless-versions -> handled for User:ANONYMOUS; versions -> handled for User:ANONYMOUS; versions -> closed",
        "metadata -> closed",
        "produce -> closed",
        "token /ann/a -> closed",
        "raw GET -> closed",
        "raw -> closed",
        "handshake GSSAPI; wait 99; wait 1 -> UnsupportedSaslMechanism of 2, closed",
        "handshake PLAIN -> None of 2; metadata; wait 100 -> closed",
        "handshake PLAIN -> None of 2; handshake PLAIN; wait 100 -> IllegalSaslState of 0, closed",
        "handshake PLAIN -> None of 2; versions; wait 100 -> IllegalSaslState, closed",
        &format!("handshake PLAIN -> None of 2; token /ann/b; wait 99; wait 1 -> {WRONG}"),
        // A second guess that is sent during the delay is not looked at.
        &format!("handshake PLAIN -> None of 2; token /eve/a; token /ann/a; wait 100 -> {WRONG}"),
        // After a handshake of version 0, a frame is a token even if it is a valid request.
        "handshake-0 PLAIN -> None of 2; produce; produce; wait 100 -> closed",
        "handshake-0 PLAIN -> None of 2; raw //a; raw /ann/a; wait 100 -> closed",
    ] {
        Actor::with_sasl(None).check(script);
    }
}

#[test]
fn a_session_ends_unless_the_same_user_renews_it() {
    let change = "58 Cannot change principals during re-authentication from User.ann: User.bob, closed";
    for (script, [renewed, failed, expired]) in [
        ("wait 5000; metadata -> handled for User:ann; wait 1; produce -> closed", [0, 0, 1]),
        (
            "wait 9000; handshake PLAIN -> None of 2; token /ann/a -> token for 5000 ms;
             wait 999; handshake PLAIN -> handled for User:ann; wait 4001; metadata -> handled for User:ann",
            [1, 0, 0],
        ),
        ("handshake PLAIN -> None of 2; metadata; wait 100 -> closed", [0, 1, 0]),
        (&format!("handshake PLAIN -> None of 2; token /ann/b; wait 100 -> {WRONG}"), [0, 1, 0]),
        (&format!("handshake PLAIN -> None of 2; token /bob/b; wait 100 -> {change}"), [0, 1, 0]),
        ("handshake SCRAM-SHA-256 -> None of 2; token n,,n=ann,r=x; wait 100 -> closed", [0, 1, 0]),
    ] {
        let mut actor = Actor::with_sasl(Some(5000));
        actor.check("handshake PLAIN -> None of 2; token /ann/a -> token for 5000 ms");
        actor.check(script);
        let (successful_reauthentications, failed_reauthentications) = (renewed, failed);
        let counts = LoginCounts {
            successful: 1,
            failed: 0,
            successful_reauthentications,
            failed_reauthentications,
            expired,
        };
        assert_eq!(actor.authenticator.counts()[&ListenerId(0)], counts, "{script}");
    }
}

#[test]
fn a_listener_without_mechanisms_serves_nobody() {
    Actor::new(Some(&listener("SSL")), None).check("metadata -> handled for User:ANONYMOUS");
    Actor::new(None, None).check("metadata -> closed");
    let other = Listener { name: "OTHER".into(), ..listener("SASL_SSL") };
    Actor::new(Some(&other), None)
        .check("handshake PLAIN; wait 100 -> UnsupportedSaslMechanism of 0, closed");
}

#[test]
fn scram_uses_the_users_and_tokens_of_the_image() {
    let keys = ScramHash::Sha256.credential(b"a", b"salt", 4096);
    let user = UserScramCredentialRecord {
        name: "ann".into(),
        mechanism: 1,
        salt: keys.salt.into(),
        stored_key: keys.stored_key.into(),
        server_key: keys.server_key.into(),
        iterations: 4096,
    };
    let token = |id: &str, expiration_timestamp| {
        let (token_id, owner, max_timestamp) = (Str::from(id), "User:bob".into(), i64::MAX);
        let record = DelegationTokenRecord {
            token_id,
            owner,
            expiration_timestamp,
            max_timestamp,
            ..Default::default()
        };
        (Str::from(id), record)
    };
    let with_token = |secret: &str, id: &str| {
        format!(
            r#"username="{id}" password="{}" tokenauth=true"#,
            TokenKey::new(secret).unwrap().password(id)
        )
    };
    let refused = "58 Authentication failed during authentication due to invalid credentials with SASL mechanism \
                   SCRAM-SHA-256, closed";
    for (options, expected, principal) in [
        (r#"username="ann" password="a""#, "token for 0 ms", ("User:ann", false)),
        (r#"username="ann" password="b""#, refused, (ANONYMOUS, false)),
        (r#"username="eve" password="a""#, refused, (ANONYMOUS, false)),
        (&with_token(SECRET, "valid"), "token for 2000 ms", ("User:bob", true)),
        (&with_token("another secret", "valid"), refused, (ANONYMOUS, false)),
        (&with_token(SECRET, "expired"), refused, (ANONYMOUS, false)),
        (&with_token(SECRET, "removed"), refused, (ANONYMOUS, false)),
    ] {
        let mut actor = Actor::with_sasl(None);
        actor.image.scram = Arc::new([((user.name.clone(), 1), user.clone())].into());
        actor.image.delegation_tokens = Arc::new([token("valid", 3000), token("expired", 999)].into());
        assert_eq!(actor.scram(options), expected, "{options}");
        let connection = actor.connection();
        assert_eq!((&*connection.principal, connection.is_token_authenticated), principal);
        if expected != refused {
            let mut revoked = |image: &MetadataImage, seconds: u64| {
                actor.authenticator.watch_credentials(image, seconds * 1_000_000);
                actor.authenticator.take_revoked(seconds * 1_000_000, &mut actor.connections)
            };
            // A credential that is deleted and added again closes nothing.
            let none = MetadataImage::default();
            for (image, seconds) in
                [(&actor.image, 0), (&none, 1), (&none, 4), (&actor.image, 7), (&none, 8), (&none, 11)]
            {
                assert_eq!(revoked(image, seconds), [], "{options}");
            }
            assert_eq!(revoked(&none, 14), [ID], "{options}");
        }
    }
}

#[test]
fn logins_are_reported_without_the_password() {
    let mut actor = Actor::with_sasl(None);
    actor.check("handshake PLAIN -> None of 2; token /ann/a -> token for 0 ms");
    let [Effect::Audit(entry), Effect::Authenticated { connection: ID, .. }] = &actor.effects[..] else {
        panic!("{:?}", actor.effects)
    };
    assert_eq!((entry.kind, &*entry.principal), (AuditKind::Login, "User:ann"));
    assert_eq!(entry.details, [("listener", "CLIENTS".to_owned()), ("mechanism", "PLAIN".to_owned())]);

    let mut actor = Actor::with_sasl(None);
    actor.check("handshake PLAIN -> None of 2; token /ann/hunter");
    let [Effect::Log { text, .. }, Effect::Audit(entry)] = &actor.effects[..] else {
        panic!("{:?}", actor.effects)
    };
    let expected =
        "failed login of User:ann from 10.0.0.7:5 on listener CLIENTS with PLAIN: the password is wrong";
    assert_eq!(text, expected);
    assert_eq!((entry.kind, &*entry.principal), (AuditKind::FailedLogin, "User:ann"));
    assert!(!format!("{entry:?}").contains("hunter"));
}
