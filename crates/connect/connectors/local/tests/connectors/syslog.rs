//! Syslog over TCP, UDP and TLS.

use std::net::{Ipv4Addr, UdpSocket};

use connect_api::testing::{SourceTest, run};
use connect_api::{Record, Result};
use connect_local::SyslogSource;
use tls::{Authority, ClientTls, Validity};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

const HOST: Ipv4Addr = Ipv4Addr::LOCALHOST;

async fn start(more: &[(&str, &str)]) -> Result<(SourceTest, u16)> {
    let port = testkit::free_port();
    let config = [("syslog.listen.address", "127.0.0.1"), ("syslog.port", &port.to_string())];
    let source = SourceTest::start::<SyslogSource>(&[&config, more].concat()).await?;
    Ok((source, port))
}

fn fields(record: &Record, names: &str) -> String {
    let value = record.value.value.as_struct().unwrap();
    Vec::from_iter(names.split(' ').map(|name| value.get(name).unwrap().to_string())).join("|")
}

#[test]
fn tcp_takes_both_framings_and_every_format() {
    run(async {
        let (mut source, port) = start(&[("syslog.listener", "tcp")]).await.unwrap();
        let counted = "<165>1 1970-01-01T00:00:02Z web shop 71 ID4 [order@1 id=\"7\"] two\nlines";
        let others =
            "<34>Oct 11 22:14:15 web cron[12]: started\r\n\nCEF:0|Acme|Wall|1|7|scan|5|msg=a b\nplain text";
        let mut stream = TcpStream::connect((HOST, port)).await.unwrap();
        stream.write_all(format!("{} {counted}{others}", counted.len()).as_bytes()).await.unwrap();
        drop(stream);
        let records = source.take(4).await.unwrap();
        assert_eq!(
            fields(
                &records[0],
                "type facility level host appName processId messageId structuredData message"
            ),
            "RFC5424|20|5|web|shop|71|ID4|{order@1={id=7}}|two\nlines"
        );
        assert_eq!(
            records[0].value.value.as_struct().unwrap().get("timestamp").unwrap().as_millis(),
            Some(2000)
        );
        assert_eq!(
            fields(&records[1], "type facility level tag processId message"),
            "RFC3164|4|2|cron|12|started"
        );
        assert_eq!(
            fields(&records[2], "type deviceVendor name severity extension"),
            "CEF|Acme|scan|5|{msg=a b}"
        );
        assert_eq!(fields(&records[3], "type message remoteAddress"), "UNKNOWN|plain text|127.0.0.1");
    });
}

#[test]
fn a_datagram_is_one_message() {
    run(async {
        let (mut source, port) = start(&[("syslog.listener", "UDP")]).await.unwrap();
        UdpSocket::bind((HOST, 0))
            .unwrap()
            .send_to(b"<13>Oct 11 22:14:15 web app: a\nb \n", (HOST, port))
            .unwrap();
        assert_eq!(fields(&source.take(1).await.unwrap()[0], "host message"), "web|a\nb ");
    });
}

#[test]
fn tls_presents_the_configured_certificate() {
    run(async {
        let (folder, authority) = (tempfile::tempdir().unwrap(), Authority::new("test").unwrap());
        let issued = authority.issue("CN=logs", &["localhost"], Validity::days(1)).unwrap();
        let [key, chain] = [("key", issued.key_pem), ("chain", issued.chain_pem)].map(|(name, pem)| {
            std::fs::write(folder.path().join(name), pem).unwrap();
            folder.path().join(name).display().to_string()
        });
        let mut config = [
            ("syslog.listener", "TCP"),
            ("syslog.ssl.key.path", &key),
            ("syslog.ssl.cert.chain.path", &chain),
        ];
        assert!(start(&config).await.is_err_and(|error| error.message().contains("not encrypted")));
        start(&[("syslog.listener", "TCPSSL"), ("syslog.ssl.self.signed.certificate.enable", "true")])
            .await
            .unwrap();
        config[0].1 = "TCPSSL";
        let (mut source, port) = start(&config).await.unwrap();
        let connector =
            tokio_rustls::TlsConnector::from(ClientTls::load(&authority.properties()).unwrap().config);
        let stream = TcpStream::connect((HOST, port)).await.unwrap();
        let mut stream = connector.connect(tls::server_name("localhost").unwrap(), stream).await.unwrap();
        stream.write_all(b"secret\n").await.unwrap();
        stream.flush().await.unwrap();
        assert_eq!(fields(&source.take(1).await.unwrap()[0], "message"), "secret");
    });
}

#[test]
#[cfg(target_os = "linux")]
fn dropped_and_split_datagrams_are_counted() {
    run(async {
        let (mut source, port) = start(&[("syslog.listener", "UDP")]).await.unwrap();
        let socket = UdpSocket::bind((HOST, 0)).unwrap();
        // The listener runs on this thread, so it takes nothing meanwhile.
        for _ in 0..400 {
            socket.send_to(&[b'x'; 60_000], (HOST, port)).unwrap();
        }
        source.take(1).await.unwrap();
        crate::assert_warnings(&source, &["has dropped", "more than 48 KiB"]);
    });
}
