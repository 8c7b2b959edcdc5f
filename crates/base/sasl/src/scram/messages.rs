//! Parses the four messages of SCRAM (RFC 5802, section 7). Each parser returns None for a malformed message.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

/// A server keeps the first message until the login ends, so its size has a limit.
const MESSAGE_BYTES_MAX: usize = 8192;

pub(super) struct ClientFirst<'a> {
    pub authorization_id: Option<String>,
    pub user: String,
    pub nonce: &'a str,
    pub is_token: bool,
    /// The message without its header. The proofs cover it.
    pub bare: &'a str,
}

impl ClientFirst<'_> {
    pub fn parse(message: &[u8]) -> Option<ClientFirst<'_>> {
        let (authorization_id, bare) = text(message)?.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match authorization_id {
            "" => None,
            given => Some(unescape(given.strip_prefix("a=")?)?),
        };
        let mut fields = bare.split(',').skip_while(|field| field.starts_with("m="));
        let user = unescape(fields.next()?.strip_prefix("n=")?)?;
        let nonce = nonce(fields.next()?)?;
        let mut is_token = false;
        for field in fields {
            if let ("tokenauth", value) = extension(field)? {
                is_token = value.eq_ignore_ascii_case("true");
            }
        }
        Some(ClientFirst { authorization_id, user, nonce, is_token, bare })
    }
}

pub(super) struct ServerFirst<'a> {
    pub nonce: &'a str,
    pub salt: Vec<u8>,
    pub iterations: u32,
    pub whole: &'a str,
}

impl ServerFirst<'_> {
    pub fn parse(message: &[u8]) -> Option<ServerFirst<'_>> {
        let whole = text(message)?;
        let mut fields = whole.split(',').skip_while(|field| field.starts_with("m="));
        let nonce = nonce(fields.next()?)?;
        let salt = bytes(fields.next()?, "s=")?;
        let iterations = fields.next()?.strip_prefix("i=")?.parse().ok()?;
        fields.all(|field| extension(field).is_some()).then_some(ServerFirst {
            nonce,
            salt,
            iterations,
            whole,
        })
    }
}

pub(super) struct ClientFinal<'a> {
    pub nonce: &'a str,
    pub proof: Vec<u8>,
    pub without_proof: &'a str,
}

impl ClientFinal<'_> {
    pub fn parse(message: &[u8]) -> Option<ClientFinal<'_>> {
        let (without_proof, proof) = text(message)?.rsplit_once(',')?;
        let mut fields = without_proof.split(',');
        bytes(fields.next()?, "c=")?;
        let (nonce, proof) = (nonce(fields.next()?)?, bytes(proof, "p=")?);
        fields.all(|field| extension(field).is_some()).then_some(ClientFinal { nonce, proof, without_proof })
    }
}

pub(super) enum ServerFinal<'a> {
    Signature(Vec<u8>),
    Error(&'a str),
}

impl ServerFinal<'_> {
    pub fn parse(message: &[u8]) -> Option<ServerFinal<'_>> {
        let first = text(message)?.split(',').next()?;
        first
            .strip_prefix("e=")
            .map(ServerFinal::Error)
            .or_else(|| bytes(first, "v=").map(ServerFinal::Signature))
    }
}

fn text(message: &[u8]) -> Option<&str> {
    str::from_utf8(message).ok().filter(|text| text.len() <= MESSAGE_BYTES_MAX && !text.contains('\0'))
}

fn nonce(field: &str) -> Option<&str> {
    field
        .strip_prefix("r=")
        .filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
}

fn bytes(field: &str, prefix: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(field.strip_prefix(prefix)?).ok()
}

fn extension(field: &str) -> Option<(&str, &str)> {
    let (name, value) = field.split_once('=')?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    (is_name && !value.is_empty()).then_some((name, value))
}

pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

pub(crate) fn unescape(escaped: &str) -> Option<String> {
    let mut pieces = escaped.split('=');
    let mut name = pieces.next()?.to_owned();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    (!name.is_empty()).then_some(name)
}
