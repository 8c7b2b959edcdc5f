//! A handshake in memory. It shows before any connection is made whether two configurations accept each other.

use rustls::pki_types::CertificateDer;
use rustls::{ClientConnection, Connection, ServerConnection};

use crate::{ClientTls, Error, ServerTls, explain, server_name};

/// Returns the certificate that the client has presented, if any. An error is the view of the side that refused.
pub fn trial_handshake(
    client: &ClientTls,
    server: &ServerTls,
    host: &str,
) -> Result<Option<CertificateDer<'static>>, Error> {
    let name = server_name(host)?;
    let run = || {
        let mut client = Connection::from(ClientConnection::new(client.config.clone(), name)?);
        let mut server = Connection::from(ServerConnection::new(server.config.clone())?);
        while client.wants_write() || server.wants_write() {
            deliver(&mut client, &mut server)?;
            deliver(&mut server, &mut client)?;
        }
        if client.is_handshaking() || server.is_handshaking() {
            return Err(rustls::Error::HandshakeNotComplete);
        }
        Ok(server.peer_certificates().and_then(<[_]>::first).cloned())
    };
    run().map_err(|error| Error(explain(&error)))
}

fn deliver(from: &mut Connection, to: &mut Connection) -> Result<(), rustls::Error> {
    let failure = |error: std::io::Error| rustls::Error::General(error.to_string());
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(failure)?;
    }
    let mut rest = bytes.as_slice();
    while !rest.is_empty() && to.read_tls(&mut rest).map_err(failure)? > 0 {
        to.process_new_packets()?;
    }
    Ok(())
}
