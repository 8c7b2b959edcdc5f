//! What the client of one connection has done since its shard last collected the counts. A request costs a few additions.

use std::net::IpAddr;

use protocol::extensions::clients::{Activity, Client, Tally};
use protocol::{ApiKey, Chunk, ErrorCode, Str};

use crate::connection::ClientConnection;

/// Why the server has ended a connection before its first request.
#[derive(Clone, Copy, Debug)]
pub enum Rejection {
    TlsHandshake,
    /// A limit on the number or the rate of connections.
    Limit,
}

impl Rejection {
    pub fn row(self, address: IpAddr) -> (Client, Activity) {
        let mut activity = Activity::default();
        let error = match self {
            Rejection::TlsHandshake => {
                activity.failed_logins = 1;
                "TLS_HANDSHAKE_FAILED"
            }
            Rejection::Limit => "CONNECTION_LIMIT_REACHED",
        };
        activity.errors.add(&Str::from_static(error), 1);
        (Client::new("", "", "", &address.to_canonical().to_string()), activity)
    }
}

#[derive(Debug, Default)]
pub struct ClientCounts {
    /// Whether the connection itself has been counted.
    is_known: bool,
    pub(crate) bytes_in: u64,
    bytes_out: u64,
    pub producer_ids: u32,
    /// The principal of a failed login, or an empty text if the client named none. The connection ends next.
    pub failed_login: Option<Box<str>>,
    requests: Vec<(ApiKey, u64)>,
    errors: Vec<(ErrorCode, u64)>,
}

impl ClientCounts {
    #[inline]
    pub(crate) fn count_request(&mut self, api_key: ApiKey) {
        // Most connections repeat one request, so the last one is kept at the end.
        match self.requests.last_mut() {
            Some((last, count)) if *last as i16 == api_key as i16 => *count += 1,
            _ => {
                let index = self.requests.iter().position(|(known, _)| *known == api_key);
                let count = index.map_or(0, |index| self.requests.swap_remove(index).1);
                self.requests.push((api_key, count + 1));
            }
        }
    }

    /// Reads the frame's size prefix, because a large response has many chunks.
    #[inline]
    pub(crate) fn count_response(&mut self, chunks: &[Chunk]) {
        if let [Chunk::Bytes(first), ..] = chunks
            && let [a, b, c, d, ..] = **first
        {
            self.bytes_out += u32::from_be_bytes([a, b, c, d]) as u64;
        }
    }

    #[cold]
    pub fn count_error(&mut self, api_key: ApiKey, error: ErrorCode) {
        // A healthy client gets these when it agrees on versions and when it joins a group. The last two answer the
        // nodes' probe of their login, and the question whether a user exists.
        if matches!(
            (api_key, error),
            (ApiKey::ApiVersions, ErrorCode::UnsupportedVersion)
                | (_, ErrorCode::MemberIdRequired)
                | (ApiKey::OffsetForLeaderEpoch, ErrorCode::UnknownTopicOrPartition)
                | (ApiKey::DescribeUserScramCredentials, ErrorCode::ResourceNotFound)
        ) {
            return;
        }
        self.add_error(error);
    }

    pub(crate) fn add_error(&mut self, error: ErrorCode) {
        match self.errors.iter_mut().find(|(known, _)| *known == error) {
            Some((_, count)) => *count += 1,
            None => self.errors.push((error, 1)),
        }
    }
}

impl ClientConnection {
    pub fn client(&self) -> Client {
        let user = match &self.counts.failed_login {
            Some(claimed) => claimed,
            None if self.login.as_ref().is_none_or(|login| login.is_renewal()) => &*self.principal,
            None => "",
        };
        let software = self.software.as_deref().map(|(name, version)| format!("{name} {version}"));
        let client_id = self.client_id.as_deref().unwrap_or_default();
        let address = self.peer.ip().to_canonical().to_string();
        Client::new(user, client_id, &software.unwrap_or_default(), &address)
    }

    /// False while the client may still tell its id or its user.
    pub fn is_identified(&self) -> bool {
        self.is_logged_in() && (self.counts.is_known || !self.counts.requests.is_empty())
    }

    /// Resets the counts. `None` if nothing has happened.
    pub fn take_activity(&mut self) -> Option<Activity> {
        let counts = &mut self.counts;
        let has_traffic = counts.bytes_in > 0 || counts.bytes_out > 0 || !counts.requests.is_empty();
        if counts.is_known && !has_traffic && counts.errors.is_empty() {
            return None;
        }
        let requests = counts.requests.drain(..).map(|(api, count)| (Str::from_static(api.name()), count));
        let errors = counts.errors.drain(..).map(|(error, count)| (Str::from_static(error.name()), count));
        Some(Activity {
            new_connections: (!std::mem::replace(&mut counts.is_known, true)).into(),
            bytes_in: std::mem::take(&mut counts.bytes_in),
            bytes_out: std::mem::take(&mut counts.bytes_out),
            producer_ids: std::mem::take(&mut counts.producer_ids).into(),
            failed_logins: counts.failed_login.is_some().into(),
            requests: Tally(requests.collect()),
            errors: Tally(errors.collect()),
            ..Default::default()
        })
    }
}
