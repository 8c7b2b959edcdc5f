//! Stores that the real `openssl` has made. `java.rs` has those of `keytool`.

mod support;

use std::fs;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use support::{assert_refused, connect, joined, properties, shell, store, with};
use tempfile::TempDir;
use tls::{Authority, ClientTls, Properties, ServerTls, Validity};

/// The commands of the usual tutorial. With OpenSSL before 3.2, the leaves have version 1.
const TUTORIAL: &str = "
openssl req -new -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -days 365 -subj /CN=ca
sign() { openssl req -new -key $1.key -subj /O=Example/CN=localhost | openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial 2 -days 365 -out $1.crt; }
cp ca.key rsa.key; sign rsa
for curve in 256 384 521; do openssl ecparam -genkey -name P-$curve -out p$curve.key; sign p$curve; done
openssl genpkey -algorithm ed25519 -out ed.key; sign ed
";

/// The files of the tutorial are made once, because an RSA key takes long.
fn tutorial() -> TempDir {
    static FILES: LazyLock<Vec<(std::ffi::OsString, Vec<u8>)>> = LazyLock::new(|| {
        let folder = TempDir::new().unwrap();
        shell(folder.path(), TUTORIAL);
        let entries = fs::read_dir(&folder).unwrap().map(Result::unwrap);
        entries.map(|entry| (entry.file_name(), fs::read(entry.path()).unwrap())).collect()
    });
    let folder = TempDir::new().unwrap();
    FILES.iter().for_each(|(name, bytes)| fs::write(folder.path().join(name), bytes).unwrap());
    folder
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
    let folder = tutorial();
    for key in ["rsa", "p256", "p384", "p521", "ed"] {
        shell(folder.path(), &format!("cat {key}.crt ca.crt {key}.key > {key}.pem"));
        assert_works(folder.path(), &format!("keystore.location={key}.pem"));
        assert_works(folder.path(), &format!("keystore.location={key}.pem protocol=TLSv1.2"));
    }
}

#[test]
fn all_forms_of_pem_keys_work() {
    let folder = tutorial();
    for command in [
        "pkcs8 -topk8 -nocrypt",
        "rsa -traditional",
        "rsa -traditional -aes256",
        "rsa -traditional -des3",
        "pkcs8 -topk8",
        "pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1",
        "pkcs8 -topk8 -v2 aes128 -v2prf hmacWithSHA512",
        "pkcs8 -topk8 -v1 PBE-SHA1-3DES",
        "pkcs8 -topk8 -v1 PBE-SHA1-RC4-128 -provider legacy -provider default",
        "pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default",
    ] {
        shell(
            folder.path(),
            &format!("openssl {command} -in rsa.key -passout pass:sécret > a.pem; cat rsa.crt >> a.pem"),
        );
        assert_works(folder.path(), "keystore.location=a.pem key.password=sécret");
        if fs::read_to_string(folder.path().join("a.pem")).unwrap().contains("ENCRYPTED") {
            assert_refused(
                mutual(folder.path(), "keystore.location=a.pem key.password=x"),
                "ssl.key.password is wrong",
            );
            assert_refused(mutual(folder.path(), "keystore.location=a.pem"), "Set ssl.key.password");
        }
    }
}

#[test]
fn pem_text_survives_properties_files_and_editors() {
    let folder = tutorial();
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
    shell(folder.path(), "openssl x509 -in ca.crt -outform DER -out ca.der");
    assert_works(folder.path(), "keystore.location=utf-16.pem truststore.location=ca.der");
}

#[test]
fn pkcs12_stores_work() {
    let folder = tutorial();
    for (options, password) in [
        ("", "sécret"),
        ("", ""),
        ("-legacy", "sécret"),
        ("-legacy", ""),
        (
            "-macalg sha512 -keypbe aes-128-cbc -certpbe PBE-SHA1-3DES",
            "a-password-that-is-longer-than-one-block-of-sha-1",
        ),
        ("-nomac -keypbe NONE -certpbe NONE", ""),
    ] {
        let export = format!("LC_ALL=C.UTF-8 openssl pkcs12 -export {options} -passout pass:{password}");
        shell(
            folder.path(),
            &format!("{export} -inkey p256.key -in p256.crt -certfile ca.crt -out keys.p12"),
        );
        shell(folder.path(), &format!("{export} -nokeys -in ca.crt -out trust.p12"));
        let keys = format!("keystore.type=JKS keystore.location=keys.p12 keystore.password={password}");
        assert_works(
            folder.path(),
            &format!("{keys} truststore.location=trust.p12 truststore.password={password}"),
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
                mutual(folder.path(), &format!("{keys} truststore.location=trust.p12")),
                "Set ssl.truststore.password",
            );
        }
    }
}

#[test]
fn a_key_store_as_trust_store_trusts_its_own_certificate_but_not_its_authority() {
    let folder = tutorial();
    shell(
        folder.path(),
        "openssl pkcs12 -export -inkey p256.key -in p256.crt -certfile ca.crt -passout pass:a -out a.p12",
    );
    shell(folder.path(), "cat ed.key ed.crt > ed.pem");
    let trust = "truststore.location=a.p12 truststore.password=a";
    assert_works(folder.path(), &format!("{trust} keystore.location=a.p12 keystore.password=a"));
    assert_refused(
        mutual(folder.path(), &format!("{trust} keystore.location=ed.pem")),
        "the peer's certificate",
    );
}

#[test]
fn unusable_stores_are_explained() {
    let folder = tutorial();
    shell(
        folder.path(),
        "openssl dsaparam -genkey 1024 | openssl pkcs8 -topk8 -nocrypt | cat - rsa.crt > dsa.pem
         openssl genrsa 1024 | cat - rsa.crt > short.pem
         openssl pkcs8 -topk8 -scrypt -in ed.key -passout pass:a | cat - ed.crt > scrypt.pem
         openssl pkcs12 -export -inkey ed.key -in ed.crt -passout pass: | head -c 500 > cut.p12
         openssl req -new -key ed.key -subj /CN=localhost | openssl x509 -req -sha1 -CA ca.crt -CAkey ca.key -set_serial 3 | cat - ed.key > sha1.pem
         touch empty; echo a=b > text",
    );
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
