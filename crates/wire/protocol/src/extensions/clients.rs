//! A value of `status::CLIENTS`: what one client has recently done on one shard.

use std::fmt::Write;

use crate::Str;

/// A client chooses its names, so each is cut after this many bytes.
const NAME_BYTES_MAX: usize = 200;

/// Each name is short and printable, and is empty if it is unknown. In a row of several clients, `*` stands for any text.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Client {
    /// The principal. After a failed login, the one that the client claimed to be.
    pub user: Str,
    pub client_id: Str,
    /// The name and the version of the client's library.
    pub software: Str,
    pub address: Str,
}

impl Client {
    pub fn new(user: &str, client_id: &str, software: &str, address: &str) -> Client {
        Client {
            user: printable(user),
            client_id: printable(client_id),
            software: printable(software),
            address: printable(address),
        }
    }
}

/// Escapes the characters that control a terminal, or that hide or reorder text.
fn printable(name: &str) -> Str {
    let mut text = String::with_capacity(name.len().min(NAME_BYTES_MAX));
    for character in name.chars().take(NAME_BYTES_MAX) {
        match character {
            ' '..='~' => text.push(character),
            _ => text.extend(character.escape_debug()),
        }
    }
    text.truncate(text.floor_char_boundary(NAME_BYTES_MAX));
    text.into()
}

/// Counts by the name of an API or of an error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally(pub Vec<(Str, u64)>);

impl Tally {
    pub fn add(&mut self, name: &Str, count: u64) {
        match self.0.iter_mut().find(|(known, _)| known == name) {
            Some((_, sum)) => *sum = sum.saturating_add(count),
            None => self.0.push((name.clone(), count)),
        }
    }

    pub fn total(&self) -> u64 {
        self.0.iter().fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    fn encode(&self) -> String {
        let mut text = String::new();
        for (name, count) in &self.0 {
            let _ = write!(text, "{name}={count},");
        }
        text
    }

    fn decode(text: &str) -> Option<Tally> {
        let entry = |entry: &str| {
            let (name, count) = entry.split_once('=')?;
            Some((printable(name), count.parse().ok()?))
        };
        text.split_terminator(',').map(entry).collect::<Option<_>>().map(Tally)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    /// The connections that are open now. All other figures are sums over the recent past.
    pub connections: u64,
    pub new_connections: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// Successful InitProducerId requests.
    pub producer_ids: u64,
    /// How long quotas have muted the connections.
    pub throttled_ms: u64,
    pub failed_logins: u64,
    pub requests: Tally,
    /// A response counts once, with its first error.
    pub errors: Tally,
}

pub fn encode(client: &Client, activity: &Activity) -> String {
    let Client { user, client_id, software, address } = client;
    let Activity { connections, new_connections, bytes_in, bytes_out, .. } = activity;
    let Activity { producer_ids, throttled_ms, failed_logins, requests, errors, .. } = activity;
    format!(
        "{user}\t{client_id}\t{software}\t{address}\t{}\t{}\t{connections}\t{new_connections}\t{bytes_in}\t{bytes_out}\t\
         {producer_ids}\t{throttled_ms}\t{failed_logins}",
        requests.encode(),
        errors.encode()
    )
}

/// A later release may append fields.
pub fn decode(value: &str) -> Option<(Client, Activity)> {
    let mut fields = value.split('\t');
    let client = Client::new(fields.next()?, fields.next()?, fields.next()?, fields.next()?);
    let activity = Activity {
        requests: Tally::decode(fields.next()?)?,
        errors: Tally::decode(fields.next()?)?,
        connections: fields.next()?.parse().ok()?,
        new_connections: fields.next()?.parse().ok()?,
        bytes_in: fields.next()?.parse().ok()?,
        bytes_out: fields.next()?.parse().ok()?,
        producer_ids: fields.next()?.parse().ok()?,
        throttled_ms: fields.next()?.parse().ok()?,
        failed_logins: fields.next()?.parse().ok()?,
    };
    Some((client, activity))
}
