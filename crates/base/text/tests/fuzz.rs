//! Fuzz tests that parse damaged files. Parsing must either succeed or fail with an error that points to a line of the
//! file, and its memory use must be bounded by the size of the file.

use std::collections::BTreeMap;

use platform::Random;
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, random_bytes};
use text::variables::{self, Environment};
use text::{json, mistakes, properties};

const PROPERTIES: &str = "# a node
node.id : 1
controller.quorum.bootstrap.servers localhost:9093
listeners=PLAINTEXT://:9092,\\
    CONTROLLER://:9093
log.dirs=/tmp/\\u006cogs/é
a\\ name=a\\tvalue
";

const JSON: &str = "{\"version\": 1,
 \"partitions\": [
  {\"topic\": \"é\", \"partition\": 0, \"replicas\": [1, 2], \"log_dirs\": [\"any\", \"/d\"]}
 ]}
";

fn damaged(sample: &str, random: &mut Random) -> Vec<u8> {
    let marked: Vec<u8> = format!("\u{feff}{sample}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    match random.below(6) {
        0 => random_bytes(300, random),
        1 => mutate(sample.as_bytes(), random),
        2 => mutate(&marked, random),
        3 => mutate(&marked[2..], random),
        _ => mutate_text(sample, STRANGE, random),
    }
}

const VARIABLES: &str = "config.providers=env,file
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.env.param.allowlist.pattern=A.*
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
a=${env:A}/${file:/f:b}
b=${env:B}${file:/f:none}
";

/// Values without a variable must stay the same.
#[test]
fn damaged_variables_leave_other_values_unchanged() {
    each_seed(50, |random| {
        let Ok(entries) =
            properties::parse(&mutate_text(VARIABLES, &["${", "}", ":", "${env:A}", "a.B", "("], random))
        else {
            return;
        };
        let before: BTreeMap<String, String> =
            entries.into_iter().map(|entry| (entry.key, entry.value)).collect();
        let mut after = before.clone();
        let surroundings = Environment {
            variable: &|name| name.starts_with('A').then(|| "x".to_owned()),
            read: &|_| Ok(b"b=y".to_vec()),
        };
        let _ = variables::resolve(&mut after, &surroundings);
        for (key, value) in before.iter().filter(|(_, value)| !value.contains("${")) {
            assert_eq!(after.get(key), Some(value));
        }
    });
}

#[test]
fn damaged_files_give_a_result_or_an_error_with_a_line() {
    each_seed(50, |random| {
        let bytes = damaged(PROPERTIES, random);
        let lines = bytes.len() + 1;
        let (parsed, peak) = peak_of(|| properties::parse(&bytes));
        assert!(peak <= 100 * bytes.len() + 4096, "{peak} bytes");
        match parsed {
            Ok(entries) => assert!(entries.iter().all(|entry| (1..=lines).contains(&entry.line))),
            Err(fault) => assert!((1..=lines).contains(&fault.line)),
        }
        assert!(mistakes::warnings("f".as_ref(), &bytes).len() <= lines);
        let bytes = damaged(JSON, random);
        let (parsed, peak) = peak_of(|| json::parse(&bytes));
        assert!(peak <= 200 * bytes.len() + 4096, "{peak} bytes");
        if let Err(fault) = parsed {
            assert!((1..=bytes.len() + 1).contains(&fault.line), "{fault}");
        }
    });
}
