//! The names that the commands had before they were grouped. They still work, but `--help` does not list them.

use std::ffi::OsString;

/// An old name and the current one. The first row that matches counts.
const RENAMED: &[(&str, &str)] = &[
    ("connectors chaos", "chaos connectors"),
    ("connectors bench", "bench connectors"),
    ("connectors", "interop connectors"),
    ("acl-referee", "interop acl"),
    ("connect-referee", "interop connect"),
    ("console-referee", "interop console"),
    ("dsl-referee", "interop dsl"),
    ("group-referee", "interop group"),
    ("metadata-referee", "interop metadata"),
    ("mirror-referee", "interop mirror"),
    ("quorum-referee", "interop quorum"),
    ("storage-referee", "interop storage"),
    ("tls-referee", "interop tls"),
    ("connect-bench", "bench connect"),
    ("console-bench", "bench console"),
    ("queue-bench", "bench queues"),
    ("services-bench", "bench services"),
    ("streams-bench", "bench streams"),
    ("connect-chaos", "chaos connect"),
    ("queue-chaos", "chaos queues"),
    ("exactly-once", "chaos exactly-once"),
    ("torture", "chaos torture"),
    ("model", "sim model"),
    ("compat", "interop clients"),
    ("console", "interop pages"),
    ("connect-cluster", "interop connect-cluster"),
    ("kerberos", "interop kerberos"),
    ("library", "interop library"),
    ("monitoring", "interop monitoring"),
    ("quotas", "interop quotas"),
    ("schema-registry", "interop schema-registry"),
    ("upgrade", "interop upgrade"),
];

/// Replaces an old name in a command line, whose first word is the program.
pub fn translate(mut line: Vec<OsString>) -> Vec<OsString> {
    for (old, current) in RENAMED {
        let words: Vec<OsString> = old.split(' ').map(OsString::from).collect();
        let place = 1..=words.len();
        if line.get(place.clone()) == Some(&words[..]) {
            line.splice(place, current.split(' ').map(OsString::from));
            break;
        }
    }
    line
}
