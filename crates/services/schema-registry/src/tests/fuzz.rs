//! Random requests and damaged records.

use std::collections::BTreeSet;

use platform::Random;
use serde_json::json;

use super::{Memory, SCENARIOS, expand, request_of};
use testkit::fuzzing::{each_seed, mutate, pick};

fn random_request(memory: &mut Memory, random: &mut Random) {
    let subject = format!("/subjects/{}", pick(&["a", "b", ":.x:a"], random));
    let permanent = random.one_in(2);
    let mut body = json!({"schema": format!(r#"{{"type":"fixed","name":"F{}","size":1}}"#, random.below(4))});
    if random.one_in(4) {
        body = json!({"schema": "\"int\"", "references": [{"name": "F", "subject": pick(&["a", "b"], random), "version": -1}]});
    }
    match random.below(6) {
        0 => memory.send("DELETE", &format!("{subject}?permanent={permanent}"), b""),
        1 | 2 => memory.send(
            "DELETE",
            &format!("{subject}/versions/{}?permanent={permanent}", 1 + random.below(3)),
            b"",
        ),
        _ => memory.send("POST", &format!("{subject}/versions"), body.to_string().as_bytes()),
    };
}

#[test]
fn a_schema_has_one_id_and_compaction_changes_no_answer() {
    each_seed(100, |random| {
        let mut memory = Memory::default();
        for scope in ["/config", "/config/:.x:"] {
            memory.send("PUT", scope, br#"{"compatibility":"NONE"}"#);
        }
        for _ in 0..40 {
            random_request(&mut memory, random);
            for (_, context) in memory.state.contexts() {
                assert_eq!(
                    context.schemas.values().map(|each| each.origin.guid).collect::<BTreeSet<_>>().len(),
                    context.schemas.len()
                );
            }
        }
        // With a format, each schema is parsed, so no reference may have lost its target.
        let path = "/schemas?deleted=true&format=resolved";
        let all = memory.send("GET", path, b"");
        assert!(all.is_array(), "{all}");
        let mut compacted = memory.compacted();
        assert_eq!(compacted.send("GET", path, b""), all);
        for (name, context) in memory.state.contexts() {
            assert_eq!(compacted.state.context(name).map(|context| context.id_max), Some(context.id_max));
        }
    });
}

#[test]
fn changed_requests_and_records_never_panic() {
    let lines: Vec<String> =
        SCENARIOS.lines().filter_map(|line| Some(expand(line.split_once(" -> ")?.0))).collect();
    each_seed(100, |random| {
        let mut memory = Memory::default();
        for line in lines.iter().skip(random.below(lines.len() as u64) as usize).take(30) {
            let (method, path, body) =
                request_of(if random.one_in(5) { pick::<String>(&lines, random) } else { line });
            let path = path.replace(
                '1',
                pick::<&str>(&["1", "1", "1", "0", "-1", "2147483647", "%ff", ":", ":.", "%2F"], random),
            );
            let body =
                if random.one_in(5) { mutate(body.as_bytes(), random) } else { body.as_bytes().to_vec() };
            memory.send(method, &path, &body);
        }
        for (key, value) in memory.topic.clone() {
            let key = if random.one_in(3) { mutate(&key, random) } else { key };
            _ = memory.append((key, value.map(|value| mutate(&value, random))));
            random_request(&mut memory, random);
        }
    });
}
