//! A program that uses rustls with ring itself, and writes a record over TLS: `with-ring HOST:PORT AUTHORITY_FILE`.
//! `cargo xtask interop library` runs it.

use barnabas_client::{Cluster, Producer, ProducerRecord, parse_properties};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, authority] = &arguments[..] else {
        return Err("usage: with-ring HOST:PORT AUTHORITY_FILE".into());
    };
    // This panics if the client has turned on a second provider.
    let _ = rustls::ClientConfig::builder();

    let text = format!(
        "bootstrap.servers={server}\nsecurity.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={authority}"
    );
    let properties = parse_properties(text.as_bytes())?;
    let producer = Producer::from_properties(Cluster::from_properties(&properties)?, &properties)?;
    producer.send(ProducerRecord::to("ring").value("tea")).await?.wait().await?;
    Ok(())
}
