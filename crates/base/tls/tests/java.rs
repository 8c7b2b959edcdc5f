//! Compares this crate with Java and Apache Kafka, and reads the stores of the real `keytool`. `cargo xtask interop tls`
//! runs it, with Kafka's jars in `KAFKA_CLASSPATH`.

#[allow(dead_code, reason = "the other tests use the rest")]
#[path = "integration/support/mod.rs"]
mod support;

use std::fs;
use std::path::Path;
use std::process::Command;

use support::{assert_refused, cases, connect, store};
use tempfile::TempDir;
use tls::{Properties, ServerTls};

/// Runs `Interop.java` in `folder`, and returns one answer for each question.
fn ask(folder: &Path, questions: &[String]) -> Vec<String> {
    fs::write(folder.join("questions"), questions.join("\n")).unwrap();
    let output = Command::new("java")
        .args(["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"])
        // Our limit. By default, Java 25 accepts only 8 certificates from a client.
        .arg("-Djdk.tls.server.maxInboundCertificateChainLength=10")
        .args(["--add-exports=java.base/sun.security.tools.keytool=ALL-UNNAMED", "-cp"])
        .arg(std::env::var_os("KAFKA_CLASSPATH").expect("run cargo xtask interop tls"))
        .args([concat!(env!("CARGO_MANIFEST_DIR"), "/tests/Interop.java"), "questions", "answers"])
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    let answers: Vec<String> =
        fs::read_to_string(folder.join("answers")).unwrap().lines().map(String::from).collect();
    assert_eq!(answers.len(), questions.len());
    answers
}

fn save(folder: &Path, name: String, settings: &Properties) -> String {
    let entries = settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    fs::write(folder.join(&name), text::properties::write(entries)).unwrap();
    name
}

#[test]
fn the_recorded_rows_are_kafkas() {
    let files = [
        ("subject", include_str!("../testdata/subjects.txt")),
        ("rules", include_str!("../testdata/rules.txt")),
    ];
    let (mut questions, mut recorded) = (Vec::new(), Vec::new());
    for (kind, file) in files {
        for (question, answer) in file.lines().filter_map(|row| row.rsplit_once('\t')) {
            questions.push(format!("{kind}\t{question}"));
            recorded.push(answer);
        }
    }
    let answers = ask(TempDir::new().unwrap().path(), &questions);
    for ((question, recorded), answer) in questions.iter().zip(recorded).zip(answers) {
        assert_eq!(recorded, answer, "{question}");
    }
}

#[test]
fn kafka_gives_the_same_verdicts() {
    let (folder, cases) = (TempDir::new().unwrap(), cases::all());
    let question = |(at, case): (usize, &cases::Case)| {
        let client = save(folder.path(), format!("client-{at}"), &case.client);
        format!(
            "handshake\t{client}\t{}\t{}",
            save(folder.path(), format!("server-{at}"), &case.server),
            case.host
        )
    };
    let answers = ask(folder.path(), &cases.iter().enumerate().map(question).collect::<Vec<_>>());
    let mut wrong = Vec::new();
    for (case, answer) in cases.iter().zip(answers) {
        let is_as_expected = match connect(&case.client, &case.server, case.host) {
            Ok(principal) => answer == principal,
            Err(_) => answer.starts_with("refused") != case.is_stricter_than_java,
        };
        wrong.extend((!is_as_expected).then(|| format!("{}: {answer}", case.name)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    println!("{} chains", cases.len());
}

/// The name of a store, its type, the release of Java whose algorithms it has, and the options of its key.
const STORES: [(&str, &str, &str, &str); 7] = [
    ("rsa.jks", "JKS", "17", "-keyalg RSA -keypass key-secret"),
    ("p384.jks", "JKS", "17", "-keyalg EC -groupname secp384r1"),
    ("p256.jceks", "JCEKS", "17", "-keyalg EC -groupname secp256r1 -keypass key-secret"),
    ("rsa-8.p12", "PKCS12", "8", "-keyalg RSA"),
    ("p256.p12", "PKCS12", "17", "-keyalg EC -groupname secp256r1"),
    ("p521.p12", "PKCS12", "17", "-keyalg EC -groupname secp521r1"),
    ("ed.p12", "PKCS12", "17", "-keyalg Ed25519"),
];

/// The steps of Kafka's manual: a key pair, a request, a signature, and the import of both certificates.
fn keytool_steps((name, kind, release, key): (&str, &str, &str, &str)) -> [String; 6] {
    let own = format!("-keystore {name} -storetype {kind} -storepass store-secret -noprompt");
    let password = if key.contains("-keypass") { "key-secret" } else { "store-secret" };
    [
        format!("-genkeypair {own} {key} -keypass {password} -dname CN=localhost,O=A\\,B,EMAILADDRESS=a@b"),
        format!("-certreq {own} -keypass {password} -file request"),
        "-gencert -keystore ca.jks -storepass store-secret -infile request -outfile signed".into(),
        format!("-importcert {own} -alias ca -file ca.crt"),
        format!("-importcert {own} -keypass {password} -file signed"),
        format!("-importcert {} -file ca.crt", own.replacen(name, &format!("trust-{name}"), 1)),
    ]
    .map(|step| format!("keytool\t{release}\t{step}"))
}

#[test]
fn the_stores_of_keytool_work() {
    let folder = TempDir::new().unwrap();
    let folder = folder.path();
    let jks = "-storetype JKS -storepass store-secret -keypass store-secret -keystore";
    let mut questions: Vec<String> = [
        format!("-genkeypair {jks} ca.jks -keyalg RSA -dname CN=ca -ext bc:c"),
        format!("-exportcert {jks} ca.jks -file ca.crt"),
        format!("-genkeypair {jks} dsa.jks -keyalg DSA -dname CN=old"),
        format!("-genkeypair {jks} several.jks -keyalg DSA -dname CN=old"),
        format!("-genkeypair {jks} several.jks -keyalg RSA -dname CN=one -alias one"),
        format!("-genkeypair {jks} several.jks -keyalg EC -dname CN=two -alias two"),
    ]
    .map(|step| format!("keytool\t17\t{step}"))
    .into();
    questions.extend(STORES.into_iter().flat_map(keytool_steps));
    ask(folder, &questions);
    let mutual = |settings: &str| {
        let settings =
            store(folder, &format!("client.auth=required keystore.password=store-secret {settings}"));
        connect(&settings, &settings, "localhost")
    };
    for (name, kind, _, key) in STORES {
        let key_password = if key.contains("-keypass") { "key.password=key-secret" } else { "" };
        let good = format!(
            "keystore.location={name} {key_password} truststore.location=trust-{name} truststore.password=store-secret"
        );
        assert_eq!(
            mutual(&good).as_deref(),
            Ok("User:CN=localhost,O=A\\,B,1.2.840.113549.1.9.1=#1603614062"),
            "{name}"
        );
        mutual(&format!("{good} protocol=TLSv1.2 truststore.location={name}")).unwrap();
        assert_eq!(mutual(&format!("{good} truststore.password=")).is_ok(), kind != "PKCS12", "{name}");
        for password in ["keystore.password", "key.password", "truststore.password"] {
            assert_refused(mutual(&format!("{good} {password}=wrong")), &format!("ssl.{password} is wrong"));
        }
    }
    assert_refused(mutual("keystore.location=dsa.jks"), "is a DSA key");
    let several = store(
        folder,
        "keystore.location=several.jks keystore.password=store-secret truststore.location=several.jks",
    );
    assert!(ServerTls::load(&several).unwrap().warnings[0].contains("is a DSA key"));
    for host in ["one", "two"] {
        connect(&several, &several, host).unwrap();
    }
    let whole = fs::read(folder.join("rsa.jks")).unwrap();
    fs::write(folder.join("cut.jks"), &whole[..whole.len() - 30]).unwrap();
    assert_refused(mutual("keystore.location=cut.jks"), "damaged or incomplete");
}
