//! Turns the node's listener into a SASL listener, and logs clients in.

use std::sync::Arc;

use actor::config::Listener;
use actor::event::{ConnectionId, Event, ListenerId};
use actor::response_error::first_error;
use protocol::ErrorCode;
use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use testkit::login_frames;

use super::Node;

impl Node {
    /// Opens the listener again with SASL, as two changes of the dynamic config `listeners` do.
    pub fn require_logins(&mut self) {
        let listener = Arc::new(Listener {
            name: "PLAINTEXT".into(),
            security_protocol: "SASL_PLAINTEXT".into(),
            advertised_host: "localhost".into(),
            advertised_port: 9092,
            is_controller: false,
        });
        for shard in 0..self.shards.len() {
            self.step(shard, login_frames::mechanisms("PLAINTEXT"));
            self.step(shard, Event::ListenerOpened { id: ListenerId(0), listener: Arc::clone(&listener) });
        }
    }

    pub fn log_in(&mut self, shard: usize, user: &str) -> ConnectionId {
        let connection = self.connect(shard);
        self.call(connection, 0, protocol::messages::ApiVersionsRequest::default());
        self.call(connection, 1, SaslHandshakeRequest { mechanism: "PLAIN".into() });
        let auth_bytes = format!("\0{user}\0the-password-of-{user}").into();
        assert_eq!(
            first_error(&self.call(connection, 2, SaslAuthenticateRequest { auth_bytes })),
            ErrorCode::None
        );
        connection
    }
}
