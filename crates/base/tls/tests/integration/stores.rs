//! Stores that the real `openssl` has made: see `testdata/make-openssl.sh`. `java.rs` has those of `keytool`.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tempfile::TempDir;
use tls::{Authority, ClientTls, Properties, ServerTls, Validity};

use crate::support::{assert_refused, connect, joined, openssl_files, properties, store, with};

/// Writes the files `parts`, one after the other, to the file `name`.
fn concatenate(folder: &Path, name: &str, parts: &[&str]) {
    let contents: Vec<Vec<u8>> = parts.iter().map(|part| fs::read(folder.join(part)).unwrap()).collect();
    fs::write(folder.join(name), contents.concat()).unwrap();
}

/// Both sides use the settings, and both check the other's certificate.
fn mutual(folder: &Path, settings: &str) -> Result<String, String> {
    let settings = store(folder, &format!("client.auth=required truststore.location=ca.crt {settings}"));
    connect(&settings, &settings, "localhost")
}

#[track_caller]
fn assert_works(folder: &Path, settings: &str) {
    assert_eq!(mutual(folder, settings).as_deref(), Ok("User:CN=localhost,O=Example"), "{settings}");
}

#[test]
fn all_types_of_keys_work() {
    let folder = openssl_files();
    for key in ["rsa", "p256", "p384", "p521", "ed"] {
        let parts = [&format!("{key}.crt"), "ca.crt", &format!("{key}.key")];
        concatenate(folder.path(), &format!("{key}.pem"), &parts);
        assert_works(folder.path(), &format!("keystore.location={key}.pem"));
        assert_works(folder.path(), &format!("keystore.location={key}.pem protocol=TLSv1.2"));
    }
}

#[test]
fn all_forms_of_pem_keys_work() {
    let folder = openssl_files();
    for form in [
        "pkcs8-plain",
        "traditional-plain",
        "traditional-aes256",
        "traditional-des3",
        "pkcs8-default",
        "pkcs8-des3-sha1",
        "pkcs8-aes128-sha512",
        "pkcs8-v1-3des",
        "pkcs8-v1-rc4",
        "pkcs8-v1-md5-des",
    ] {
        let file = format!("{form}.pem");
        let keys = format!("keystore.location={file}");
        assert_works(folder.path(), &format!("{keys} key.password=sécret"));
        if fs::read_to_string(folder.path().join(file)).unwrap().contains("ENCRYPTED") {
            assert_refused(
                mutual(folder.path(), &format!("{keys} key.password=x")),
                "ssl.key.password is wrong",
            );
            assert_refused(mutual(folder.path(), &keys), "Set ssl.key.password");
        }
    }
}

#[test]
fn pem_text_survives_properties_files_and_editors() {
    let folder = openssl_files();
    let read = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
    for line_end in [" ", "", "\\n", "\r\n", "\n    "] {
        let [key, chain, trusted] =
            ["p256.key", "p256.crt", "ca.crt"].map(|name| read(name).replace('\n', line_end));
        let settings = properties(&[
            ("ssl.keystore.key", &key),
            ("ssl.keystore.certificate.chain", &format!("{trusted}{chain}")),
            ("ssl.truststore.certificates", &trusted),
        ]);
        connect(&settings, &settings, "localhost").unwrap();
    }
    let text = format!("\u{feff}subject=Müller\r\n{}{}", read("p256.key"), read("p256.crt"));
    let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin_1 = [b"# M\xfcller\n", read("ca.crt").as_bytes()].concat();
    fs::write(folder.path().join("utf-16.pem"), utf_16).unwrap();
    fs::write(folder.path().join("latin-1.pem"), latin_1).unwrap();
    assert_works(folder.path(), "keystore.location=utf-16.pem truststore.location=latin-1.pem");
    assert_works(folder.path(), "keystore.location=utf-16.pem truststore.location=ca.der");
}

#[test]
fn pkcs12_stores_work() {
    let folder = openssl_files();
    for (name, password) in [
        ("default", "sécret"),
        ("default-empty", ""),
        ("legacy", "sécret"),
        ("legacy-empty", ""),
        ("mixed", "a-password-that-is-longer-than-one-block-of-sha-1"),
        ("unprotected", ""),
    ] {
        let keys =
            format!("keystore.type=JKS keystore.location={name}-keys.p12 keystore.password={password}");
        assert_works(
            folder.path(),
            &format!("{keys} truststore.location={name}-trust.p12 truststore.password={password}"),
        );
        if !password.is_empty() {
            assert_refused(
                mutual(folder.path(), &format!("{keys}x")),
                "keys.p12): ssl.keystore.password is wrong",
            );
            assert_refused(
                mutual(folder.path(), &format!("{keys} key.password=x")),
                "ssl.key.password is wrong",
            );
            assert_refused(
                mutual(folder.path(), &format!("{keys} truststore.location={name}-trust.p12")),
                "Set ssl.truststore.password",
            );
        }
    }
}

#[test]
fn a_key_store_as_trust_store_trusts_its_own_certificate_but_not_its_authority() {
    let folder = openssl_files();
    concatenate(folder.path(), "ed.pem", &["ed.key", "ed.crt"]);
    let trust = "truststore.location=default-keys.p12 truststore.password=sécret";
    assert_works(
        folder.path(),
        &format!("{trust} keystore.location=default-keys.p12 keystore.password=sécret"),
    );
    assert_refused(
        mutual(folder.path(), &format!("{trust} keystore.location=ed.pem")),
        "the peer's certificate",
    );
}

#[test]
fn unusable_stores_are_explained() {
    let folder = openssl_files();
    fs::write(folder.path().join("empty"), "").unwrap();
    fs::write(folder.path().join("text"), "a=b\n").unwrap();
    for (file, expected) in [
        ("dsa.pem", "is a DSA key"),
        ("short.pem", "RSA with 2048"),
        ("scrypt.pem", "an algorithm that Barnabas does not support"),
        ("cut.p12", "damaged or incomplete"),
        ("sha1.pem", "such as SHA-1"),
        ("ed.key", "has no certificate"),
        ("ed.crt", "no private key"),
        ("empty", "is empty"),
        ("text", "is not a store"),
        ("missing", "missing): cannot read the file"),
    ] {
        assert_refused(mutual(folder.path(), &format!("keystore.location={file}")), expected);
    }
    assert_refused(ClientTls::load(&store(folder.path(), "truststore.location=ed.key")), "no certificate");
}

#[test]
fn the_name_that_a_client_sends_selects_the_key() {
    let folder = TempDir::new().unwrap();
    let authority = Authority::new("root").unwrap();
    let keys = [("one", Validity::expired()), ("*.two", Validity::days(99)), ("one", Validity::days(99))];
    let keys = keys.map(|(host, validity)| authority.issue(host, &[], validity).unwrap().key_store_pem());
    fs::write(folder.path().join("all.pem"), keys.concat()).unwrap();
    let server: Properties = store(folder.path(), "keystore.location=all.pem");
    let client = authority.properties();
    connect(&client, &server, "one").unwrap();
    connect(&client, &server, "a.two").unwrap();
    assert_refused(connect(&client, &server, "three"), "is for *.two, not for three");
    let loaded =
        ServerTls::load(&with(&joined(&server, &client), &[("ssl.client.auth", "requested")])).unwrap();
    let mut nameless = ClientTls::load(&client).unwrap();
    Arc::make_mut(&mut nameless.config).enable_sni = false;
    tls::trial_handshake(&nameless, &loaded, "a.two").unwrap();
}
