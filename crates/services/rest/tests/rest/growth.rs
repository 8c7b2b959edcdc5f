//! Sends a small and an eight times larger input of each shape to the endpoints of the registry and of the REST API, and
//! compares memory and CPU time with the size. `GROWTH_BYTES` sets the larger size.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde_json::{Value, json};
use testkit::fuzzing::process_peak_of;
use testkit::{Answer, TestNode, Web};

use super::with_schema::{serve, start_registry};
use super::{create_topic, root};

const GROWTH: u32 = 8;
const MEMORY_PER_BYTE_MAX: usize = 1000;
/// Buffers of the node and of the clients.
const MEMORY_SLACK: usize = 2 << 20;
/// Linear work grows eightfold, and quadratic work 64-fold.
const CPU_GROWTH_MAX: u32 = 3 * GROWTH;
const CPU_SLACK: Duration = Duration::from_millis(100);

/// A text is its start, its item again and again, and its end. `#` is the number of the item, and `%` the same with five digits.
type Shape = (&'static str, &'static str, &'static str);

const AVRO: &[Shape] = &[
    (r#"{"type":"int","x":["#, "[[[[[[[[0]]]]]]]],", "0]}"),
    (
        r#"{"type":"record","name":"R","fields":["#,
        r#"{"name":"f#","type":["null","R"],"default":null},"#,
        r#"{"name":"z","type":"int"}]}"#,
    ),
    ("[", r#"{"type":"fixed","name":"F#","size":1},"#, r#""int"]"#),
    (r#"{"type":"enum","name":"E","symbols":["#, r#""s#","#, r#""z"]}"#),
];
const JSON: &[Shape] = &[
    (r#"{"pattern":""#, r"\\w", r#""}"#),
    (r#"{"pattern":""#, "(?=a{20000}#)", r#""}"#),
    (r#"{"pattern":""#, r"[\\pL#]", r#""}"#),
    (r#"{"properties":{"#, r#""p#":{"type":"string"},"#, r#""z":{}}}"#),
    (r#"{"anyOf":["#, r#"{"const":#},"#, "true]}"),
    (r#"{"enum":["#, r#"{"a":[#]},"#, "0]}"),
];
const PROTOBUF: &[Shape] = &[
    ("syntax='proto3';message M{", "optional int32 f#=2%;", "}"),
    ("syntax='proto3';", "message M#{M# a=1;}", ""),
    ("syntax='proto3';enum E{Z=0;", "V#=1%;", "}"),
    ("syntax='proto3';message M{", "reserved 3%;int32 f#=2%;", "}"),
    ("syntax='proto3';message M{", "Missing f#=2%;", "}"),
    ("syntax='proto3';message M{", "int32 f=1;", "}"),
    ("syntax='proto3';", "option(o#)=1;", "message M{}"),
];
const VALUES: &[Shape] = &[
    ("[", "[[[[[[[[0]]]]]]]],", "0]"),
    ("[", r#""a#","#, r#""z"]"#),
    ("{", r##""#":"","##, r#""0":""}"#),
    ("\"", "a", "\""),
];

fn text((start, item, end): Shape, bytes: usize) -> String {
    let mut text = start.to_owned();
    for number in 1.. {
        if text.len() >= bytes {
            break;
        }
        text += &item.replace('#', &number.to_string()).replace('%', &format!("{number:05}"));
    }
    text + end
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap()
}

struct Bench {
    web: Web,
    registry: Web,
    bytes: usize,
    findings: Vec<String>,
}

impl Bench {
    /// `send` gets the size, and a text of that size.
    fn compare(&mut self, name: &str, shape: Shape, send: impl Fn(&Bench, usize, &str) -> Answer) {
        let measure = |bytes| {
            let text = text(shape, bytes);
            let start = cpu_time();
            let (answer, peak) = process_peak_of(|| send(self, bytes, &text));
            assert!(answer.status < 500, "{name} {shape:?}: {:.300}", answer.text);
            (cpu_time() - start, peak, answer.status)
        };
        let (small_cpu, ..) = measure(self.bytes / GROWTH as usize);
        let (cpu, peak, status) = measure(self.bytes);
        let line =
            format!("{name} {:?}: {status}, {small_cpu:.0?} then {cpu:.0?}, {} KiB", shape.1, peak >> 10);
        println!("{line}");
        if peak > MEMORY_SLACK + MEMORY_PER_BYTE_MAX * self.bytes
            || cpu > CPU_SLACK + CPU_GROWTH_MAX * small_cpu
        {
            self.findings.push(line);
        }
    }

    fn schemas(&mut self) {
        for (format, shapes, style) in
            [("AVRO", AVRO, "resolved"), ("JSON", JSON, "x"), ("PROTOBUF", PROTOBUF, "serialized")]
        {
            for (index, shape) in shapes.iter().enumerate() {
                for (method, path) in [
                    ("POST", "/subjects/@/versions"),
                    ("POST", "/subjects/@?normalize=true"),
                    ("POST", "/compatibility/subjects/@/versions"),
                    ("GET", &format!("/subjects/@/versions/1?format={style}")),
                ] {
                    self.compare(&format!("{format} {path}"), *shape, |bench, bytes, schema| {
                        let body = json!({"schemaType": format, "schema": schema}).to_string();
                        let path = path.replace('@', &format!("{format}-{index}-{bytes}"));
                        bench.registry.send(
                            method,
                            &path,
                            if method == "GET" { b"" } else { body.as_bytes() },
                        )
                    });
                }
            }
        }
    }

    fn registry_bodies(&mut self) {
        self.registry.post("/subjects/s/versions", &json!({"schema": "\"int\""}));
        for (method, path, body) in [
            ("POST", "/subjects/s", r#"{"schema":"\"int\"","metadata":{"properties":@}}"#),
            ("POST", "/subjects/s/versions", r#"{"schema":"\"int\"","schemaTagsToAdd":@}"#),
            ("POST", "/subjects/s/versions/1/tags", r#"{"rulesToRemove":@}"#),
            ("PUT", "/config/c", r#"{"defaultMetadata":{"properties":{"a":@}}}"#),
            ("PUT", "/config/c", "@"),
            ("PUT", "/mode/c", r#"{"mode":@}"#),
        ] {
            for shape in VALUES {
                self.compare(path, *shape, |bench, _, value| {
                    bench.registry.send(method, path, body.replace('@', value).as_bytes())
                });
            }
        }
    }

    /// Each shape goes into each field of each request that the OpenAPI document has.
    fn rest_bodies(&mut self) {
        let document = self.web.get("/openapi.json").json;
        let cluster = root(&self.web).replace("/v3/clusters/", "");
        self.web.post("/consumers/x", &json!({"name": "x"}));
        let mut fields = 0;
        for (template, methods) in document["paths"].as_object().unwrap() {
            let path = path_of(template, &cluster);
            for (method, operation) in methods.as_object().unwrap() {
                for field in fields_of(operation, &document) {
                    fields += 1;
                    for shape in VALUES {
                        self.compare(&format!("{method} {template} {field}"), *shape, |bench, _, value| {
                            let body = format!(r#"{{"{field}":{value}}}"#);
                            bench.web.send(&method.to_uppercase(), &path, body.as_bytes())
                        });
                    }
                }
            }
        }
        assert!(fields > 40, "{fields}");
    }

    fn records(&mut self) {
        let path = format!("{}/topics/x/records", root(&self.web));
        for (format, schema) in [
            ("JSONSCHEMA", r##"{"uniqueItems":true,"items":{"$ref":"#"},"pattern":"^(a+)+b|.*c"}"##),
            ("JSONSCHEMA", r#"{"patternProperties":{"^(\\d+)*$":{}}}"#),
            ("AVRO", r#"["string",{"type":"array","items":"string"},{"type":"map","values":"string"}]"#),
            (
                "PROTOBUF",
                "import 'google/protobuf/struct.proto'; message M { optional google.protobuf.Value v = 1; }",
            ),
        ] {
            for shape in VALUES {
                self.compare(&format!("record {format}"), *shape, |bench, _, value| {
                    let data =
                        if format == "PROTOBUF" { format!(r#"{{"v":{value}}}"#) } else { value.to_owned() };
                    let head = format!(
                        r#""type":"{format}","subject":"r{}","schema":{}"#,
                        schema.len(),
                        json!(schema)
                    );
                    bench.web.send(
                        "POST",
                        &path,
                        format!(r#"{{"value":{{{head},"data":{data}}}}}"#).as_bytes(),
                    )
                });
            }
        }
        // The schema grows together with the number of records.
        self.compare("v2 records", ("[", r#"{"value":#},"#, r#"{"value":0}]"#), |bench, bytes, records| {
            let schema = json!(json!({"type": "int", "x": "a".repeat(bytes / 2)}).to_string());
            let web = bench.web.header("content-type", "application/vnd.kafka.avro.v2+json");
            web.send(
                "POST",
                "/topics/x",
                format!(r#"{{"value_schema":{schema},"records":{records}}}"#).as_bytes(),
            )
        });
    }
}

fn path_of(template: &str, cluster: &str) -> String {
    let segments = template.split('/').map(|segment| match segment {
        "{cluster_id}" => cluster,
        "{partition_id}" | "{broker_id}" => "0",
        _ if segment.starts_with('{') => "x",
        _ => segment,
    });
    segments.collect::<Vec<_>>().join("/")
}

fn fields_of<'a>(operation: &Value, document: &'a Value) -> impl Iterator<Item = &'a String> + use<'a> {
    let content = operation["requestBody"]["content"].as_object().and_then(|all| all.values().next());
    let schema = content.map(|content| content["schema"].to_string()).unwrap_or_default();
    let name = schema.split_once("#/components/schemas/").and_then(|(_, rest)| rest.split('"').next());
    let properties = document["components"]["schemas"][name.unwrap_or_default()]["properties"].as_object();
    properties.into_iter().flat_map(|all| all.keys())
}

/// The measurements cover the whole process, so the test starts itself again without the other tests.
#[test]
fn memory_and_cpu_time_are_proportional_to_the_input() {
    let Ok(bytes) = std::env::var("GROWTH_BYTES") else {
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let output = alone.arg("growth::memory_and_cpu").env("GROWTH_BYTES", "16000").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        return assert!(printed.contains("ok. 1 passed"), "{printed}");
    };
    let node = TestNode::start_with(&[]);
    let running = start_registry(&node, &[]);
    let web = serve(&node, &running.urls()[0], &[]);
    create_topic(&web, "x", 1);
    let mut registry = web.header("accept", "application/json");
    registry.url.clone_from(&running.urls()[0]);
    let mut bench = Bench { web, registry, bytes: bytes.parse().unwrap(), findings: Vec::new() };
    bench.registry_bodies();
    bench.schemas();
    bench.rest_bodies();
    bench.records();
    assert!(bench.findings.is_empty(), "{}", bench.findings.join("\n"));
}

#[test]
fn what_is_too_large_when_parsed_or_stored_is_refused() {
    let node = TestNode::start_with(&[]);
    let running = start_registry(&node, &[]);
    let web = serve(&node, &running.urls()[0], &[]);
    let mut registry = web.header("accept", "application/json");
    registry.url.clone_from(&running.urls()[0]);
    let nested = format!("[{}0]", "[[[[[[[[0]]]]]]]],".repeat(62_000));
    let check =
        |schema: String| registry.post("/compatibility/subjects/s/versions", &json!({"schema": schema}));
    let with_property = |value: &str| format!(r#"{{"type":"int","x":{value}}}"#);
    let record = format!(r#"{{"value":{{"type":"JSONSCHEMA","schema":"{{}}","data":{nested}}}}}"#);
    let topics = format!("{}/topics", root(&web));
    for (answer, code, part) in [
        (check(with_property(&format!("\"{}\"", "a".repeat(4_300_000)))), 42209, "max.message.bytes"),
        (check(with_property(&format!("/*\"*/{nested}"))), 42201, "1200000 JSON values"),
        (registry.send("PUT", "/config", nested.as_bytes()), 413, "300000 JSON values"),
        (registry.get(&format!("/subjects?{}", "a&".repeat(200))), 400, "200 parameters"),
        (web.send("POST", &topics, nested.as_bytes()), 413, "2000000 JSON values"),
        (web.send("POST", "/consumers/g", nested.as_bytes()), 413, "2000000 JSON values"),
        (web.send("POST", &format!("{topics}/t/records"), record.as_bytes()), 413, "2000000 JSON values"),
    ] {
        assert!(
            answer.json["error_code"] == code && answer.text.contains(part),
            "{part}: {:.300}",
            answer.text
        );
    }
    assert_eq!(check(format!("{}\"int\"", " ".repeat(4_300_000))).json["is_compatible"], true);
}
