//! The login of a replica's connection: the server's greeting, TLS, and the authentication plugins
//! `mysql_native_password`, `caching_sha2_password` and `mysql_clear_password`.

use std::sync::Arc;

use aws_lc_rs::digest::{Algorithm, SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};
use aws_lc_rs::rsa::{OAEP_SHA1_MGF1SHA1, OaepPublicEncryptingKey, PublicEncryptingKey};
use bytes::BufMut;
use mysql_async::{DriverError, Error, Result};
use rustls::ClientConfig;
use rustls::pki_types::SubjectPublicKeyInfoDer;
use rustls::pki_types::pem::PemObject;
use tokio_rustls::TlsConnector;

use super::packets::{Packets, unexpected};
use super::{Options, SslMode};

const LONG_PASSWORD: u32 = 1;
const CONNECT_WITH_DB: u32 = 1 << 3;
const PROTOCOL_41: u32 = 1 << 9;
const SSL: u32 = 1 << 11;
const TRANSACTIONS: u32 = 1 << 13;
const SECURE_CONNECTION: u32 = 1 << 15;
const PLUGIN_AUTH: u32 = 1 << 19;

const NATIVE: &[u8] = b"mysql_native_password";
const CACHING_SHA2: &[u8] = b"caching_sha2_password";
const CLEAR: &[u8] = b"mysql_clear_password";

const NONCE_BYTES: usize = 20;
const UTF8MB4_GENERAL_CI: u8 = 45;
const REQUEST_PUBLIC_KEY: u8 = 2;

#[derive(Debug, PartialEq)]
pub(super) struct Greeting {
    pub capabilities: u32,
    pub nonce: Vec<u8>,
    pub plugin: &'static [u8],
}

impl Greeting {
    pub fn parse(packet: &[u8]) -> Option<Greeting> {
        let (_server_version, mut rest) = split_at_zero(packet.strip_prefix(&[10])?);
        let _connection_id = rest.split_off(..4)?;
        let nonce_start = rest.split_off(..8)?;
        let [_filler, a, b, _charset, _, _, c, d, nonce_bytes] = *rest.split_off(..19)?.first_chunk()?;
        let nonce_end = rest.split_off(..usize::from(nonce_bytes.saturating_sub(8)).max(13))?;
        let nonce = [nonce_start, nonce_end.get(..NONCE_BYTES - 8)?].concat();
        // The server asks for another plugin if the user has one.
        let plugin = if split_at_zero(rest).0 == CACHING_SHA2 { CACHING_SHA2 } else { NATIVE };
        Some(Greeting { capabilities: u32::from_le_bytes([a, b, c, d]), nonce, plugin })
    }
}

/// Logs in on a new connection. `tls` is `None` if the mode forbids TLS.
pub(super) async fn log_in(
    mut packets: Packets,
    options: &Options,
    tls: Option<ClientConfig>,
) -> Result<Packets> {
    let greeting = Greeting::parse(&packets.response().await?);
    let greeting = greeting.ok_or_else(|| unexpected("an unknown greeting"))?;
    let mut wanted = LONG_PASSWORD | PROTOCOL_41 | TRANSACTIONS | SECURE_CONNECTION | PLUGIN_AUTH;
    wanted |= if options.database.is_some() { CONNECT_WITH_DB } else { 0 };
    wanted |= if tls.is_some() { SSL } else { 0 };
    let capabilities = wanted & greeting.capabilities;
    let is_encrypted = capabilities & SSL != 0;
    if !is_encrypted && options.ssl_mode > SslMode::Preferred {
        return Err(DriverError::NoClientSslFlagFromServer.into());
    }

    let mut login = Vec::new();
    login.put_u32_le(capabilities);
    login.put_u32_le(super::login::PACKET_BYTES_MAX as u32);
    login.put_u8(UTF8MB4_GENERAL_CI);
    login.put_bytes(0, 23);
    if is_encrypted && let Some(tls) = tls {
        packets.send(&login).await?;
        packets = encrypt(packets, &options.host, tls).await?;
    }
    let proof = proof(greeting.plugin, &greeting.nonce, options)?;
    put_text(&mut login, options.user.as_bytes());
    login.put_u8(proof.len() as u8);
    login.put_slice(&proof);
    if capabilities & CONNECT_WITH_DB != 0 {
        put_text(&mut login, options.database.as_deref().unwrap_or_default().as_bytes());
    }
    if capabilities & PLUGIN_AUTH != 0 {
        put_text(&mut login, greeting.plugin);
    }
    packets.send(&login).await?;
    authenticate(&mut packets, greeting, options, is_encrypted).await?;
    Ok(packets)
}

async fn encrypt(Packets { socket, codec }: Packets, host: &str, tls: ClientConfig) -> Result<Packets> {
    // These bytes would pass for encrypted ones.
    if !codec.incoming.is_empty() {
        return Err(unexpected("more than its greeting"));
    }
    let name = tls::server_name(host).map_err(|error| Error::Other(error.to_string().into()))?;
    let socket = TlsConnector::from(Arc::new(tls)).connect(name, socket).await?;
    Ok(Packets { socket: Box::new(socket), codec })
}

/// The server may switch the plugin once. Then `caching_sha2_password` may need the password itself.
async fn authenticate(
    packets: &mut Packets,
    greeting: Greeting,
    options: &Options,
    is_encrypted: bool,
) -> Result<()> {
    let mut nonce = greeting.nonce;
    let mut uses_sha2 = greeting.plugin == CACHING_SHA2;
    let mut response = packets.response().await?;
    if let Some(switch) = response.strip_prefix(&[0xfe]) {
        let (plugin, data) = split_at_zero(switch);
        nonce = data.iter().take(NONCE_BYTES).copied().collect();
        uses_sha2 = plugin == CACHING_SHA2;
        packets.send(&proof(plugin, &nonce, options)?).await?;
        response = packets.response().await?;
    }
    match response[..] {
        // The server has found the password in its cache.
        [1, 3] if uses_sha2 => response = packets.response().await?,
        [1, 4] if uses_sha2 => {
            let mut password = [options.password.as_bytes(), &[0]].concat();
            if !is_encrypted {
                packets.send(&[REQUEST_PUBLIC_KEY]).await?;
                let key = packets.response().await?;
                let sealed = seal(&password, &nonce, key.get(1..).unwrap_or_default());
                password = sealed.ok_or_else(|| unexpected("no RSA key of 2048 to 8192 bits"))?;
            }
            packets.send(&password).await?;
            response = packets.response().await?;
        }
        _ => {}
    }
    if response.first() == Some(&0) { Ok(()) } else { Err(unexpected("an unknown authentication response")) }
}

/// What the plugin sends first.
fn proof(plugin: &[u8], nonce: &[u8], options: &Options) -> Result<Vec<u8>> {
    let password = options.password.as_bytes();
    let hash = |algorithm: &'static Algorithm, parts: &[&[u8]]| digest(algorithm, &parts.concat());
    match plugin {
        NATIVE | CACHING_SHA2 if password.is_empty() => Ok(Vec::new()),
        NATIVE => {
            let sha1 = &SHA1_FOR_LEGACY_USE_ONLY;
            let once = hash(sha1, &[password]);
            let twice = hash(sha1, &[once.as_ref()]);
            Ok(xor(once.as_ref(), hash(sha1, &[nonce, twice.as_ref()]).as_ref()))
        }
        CACHING_SHA2 => {
            let once = hash(&SHA256, &[password]);
            let twice = hash(&SHA256, &[once.as_ref()]);
            Ok(xor(once.as_ref(), hash(&SHA256, &[twice.as_ref(), nonce]).as_ref()))
        }
        CLEAR if options.allows_cleartext => Ok([password, &[0]].concat()),
        CLEAR => Err(DriverError::CleartextPluginDisabled.into()),
        _ => {
            Err(DriverError::UnknownAuthPlugin { name: String::from_utf8_lossy(plugin).into_owned() }.into())
        }
    }
}

/// Encrypts the password with the server's public key.
fn seal(password: &[u8], nonce: &[u8], pem: &[u8]) -> Option<Vec<u8>> {
    let der = SubjectPublicKeyInfoDer::from_pem_slice(pem).ok()?;
    let key = OaepPublicEncryptingKey::new(PublicEncryptingKey::from_der(&der).ok()?).ok()?;
    let mut sealed = vec![0; key.ciphertext_size()];
    Some(key.encrypt(&OAEP_SHA1_MGF1SHA1, &xor(password, nonce), &mut sealed, None).ok()?.to_vec())
}

fn xor(bytes: &[u8], mask: &[u8]) -> Vec<u8> {
    bytes.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask).collect()
}

fn put_text(packet: &mut Vec<u8>, text: &[u8]) {
    packet.put_slice(text);
    packet.put_u8(0);
}

/// The bytes before and after the first zero.
fn split_at_zero(bytes: &[u8]) -> (&[u8], &[u8]) {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
}
