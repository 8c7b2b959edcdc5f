//! Runs `table.txt`, and holds it against the OpenAPI document.
//!
//! With `REST_TEST_BOOTSTRAP=127.0.0.1:PORT` it runs against that cluster, which may be Apache Kafka. The cluster must be
//! new, have one broker with the id 1 and `auto.create.topics.enable=false`, and the logins of `TestNode::secured`.
//! Its internal topics must do with one replica, and `log.initial.task.delay.ms` must keep retention from a record of 2025.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::Properties;
use gateway::{Options, Target};
use serde_json::{Value, json};
use testkit::{Answer, TestNode, Web};

use crate::queues::{SETTINGS, start_at_earliest};

struct Route {
    method: &'static str,
    path: String,
    rows: Vec<Row>,
}

#[derive(Clone, Default)]
struct Row {
    text: &'static str,
    case: &'static str,
    names: Vec<(String, String)>,
    query: &'static str,
    header: Option<(&'static str, &'static str)>,
    body: &'static str,
    status: u16,
    included: Option<Value>,
}

fn table() -> Vec<Route> {
    let mut routes: Vec<Route> = Vec::new();
    for line in include_str!("table.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(text) = line.strip_prefix("  ") {
            routes.last_mut().unwrap().rows.push(row(text));
            continue;
        }
        let (method, path) = line.split_once(' ').unwrap();
        let path = path
            .replace('~', "/v3/clusters/{cluster_id}")
            .replace('^', "/queues/{group_name}/instances/{instance}")
            .replace('@', "/consumers/{group_name}/instances/{instance}");
        routes.push(Route { method, path, rows: Vec::new() });
    }
    routes
}

fn row(text: &'static str) -> Row {
    let (request, response) = text.split_once(" => ").unwrap();
    let (words, body) = request.split_at(request.find(['{', '[']).unwrap_or(request.len()));
    let (status, included) =
        response.split_once(' ').map_or((response, None), |(status, json)| (status, Some(json)));
    let included = included.map(|json| serde_json::from_str::<Value>(json).unwrap());
    let included = included.map(|json| if json.is_number() { json!({"error_code": json}) } else { json });
    let mut words = words.split_whitespace();
    let mut row = Row {
        text,
        case: words.next().unwrap(),
        body,
        status: status.parse().unwrap(),
        included,
        ..Row::default()
    };
    for word in words {
        match word.split_once('=') {
            _ if word.starts_with('?') => row.query = word,
            Some((name, value)) => row.names.push((name.to_owned(), value.to_owned())),
            None => row.header = word.split_once(':'),
        }
    }
    row
}

/// Whether `found` has all fields of `wanted`, and its items in their order. An empty list must be empty.
fn includes(found: &Value, wanted: &Value) -> bool {
    match (found, wanted) {
        (Value::Object(found), Value::Object(wanted)) => {
            wanted.iter().all(|(key, wanted)| found.get(key).is_some_and(|found| includes(found, wanted)))
        }
        (Value::Array(found), Value::Array(wanted)) if !wanted.is_empty() => {
            let mut found = found.iter();
            wanted.iter().all(|wanted| found.any(|found| includes(found, wanted)))
        }
        _ => found == wanted,
    }
}

fn placeholders(path: &str) -> Vec<&str> {
    path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')).collect()
}

#[test]
fn every_route_has_its_cases() {
    let (document, table) = (json!(rest::routes().into_openapi()), table());
    let mut ids = BTreeSet::new();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let route =
                table.iter().find(|route| route.path == *path && route.method.eq_ignore_ascii_case(method));
            let route = route.unwrap_or_else(|| panic!("table.txt lacks {method} {path}"));
            let has_query = includes(operation, &json!({"parameters": [{"in": "query"}]}));
            for (case, is_needed) in [
                ("right", true),
                ("forbidden", true),
                ("missing", placeholders(path).iter().any(|name| *name != "cluster_id")),
                ("malformed", has_query || operation.get("requestBody").is_some()),
            ] {
                assert!(
                    !is_needed || route.rows.iter().any(|row| row.case == case),
                    "{method} {path} lacks the case {case}"
                );
            }
            assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{method} {path} repeats an id");
        }
    }
    assert_eq!(ids.len(), table.len(), "table.txt has a route that the document lacks");
    for reference in document.to_string().split("\"$ref\":\"#").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "the document lacks {pointer}");
    }
}

struct Run {
    web: Web,
    names: BTreeMap<String, String>,
    followed: BTreeSet<String>,
    failures: Vec<String>,
}

#[test]
fn every_case_gets_its_answer() {
    let (_node, target, own) = match std::env::var("REST_TEST_BOOTSTRAP") {
        Ok(bootstrap) => {
            let properties =
                [("bootstrap.servers", bootstrap.as_str()), ("security.protocol", "SASL_PLAINTEXT")];
            let properties: Properties =
                properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="admin"
                password="admin-secret";"#;
            let mut own = properties.clone();
            own.extend(
                [("sasl.mechanism", "PLAIN"), ("sasl.jaas.config", jaas)].map(|(a, b)| (a.into(), b.into())),
            );
            (None, Target::new("given", properties).unwrap(), own)
        }
        Err(_) => {
            let node =
                TestNode::secured(&[&SETTINGS[..], &[("auto.create.topics.enable", "false")]].concat());
            let (target, own) = (node.target(), node.properties());
            (Some(node), target, own)
        }
    };
    start_at_earliest(&own, "workers");
    let web = Web::serve_with(rest::routes(), vec![target], Options::default());
    let cluster = web.user("admin").get("/v3/clusters").json;
    let names = [
        ("cluster_id", cluster["data"][0]["cluster_id"].as_str().unwrap()),
        ("topic_name", "orders"),
        ("partition_id", "0"),
        ("broker_id", "1"),
        ("name", "retention.ms"),
        ("group_name", "readers"),
        ("consumer_group_id", "readers"),
        ("instance", "one"),
    ];
    let names = names.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let mut run = Run { web, names, followed: BTreeSet::new(), failures: Vec::new() };
    table().iter().for_each(|route| run.route(route));
    assert!(run.failures.is_empty(), "{}", run.failures.join("\n\n"));
}

impl Run {
    fn route(&mut self, route: &Route) {
        let first = route.rows.iter().find(|row| row.case == "right").unwrap();
        let general = |text, name: &str, value: &str, status, code: i32| {
            let (names, included) =
                (vec![(name.to_owned(), value.to_owned())], Some(json!({"error_code": code})));
            Row { text, case: text, names, status, included, ..first.clone() }
        };
        self.check(route, &general("no login", "", "", 401, 40101), "");
        let placeholders = placeholders(&route.path);
        if placeholders.contains(&"cluster_id") {
            self.check(route, &general("unknown cluster", "cluster_id", "none", 404, 404), "");
        }
        if let Some(last) = placeholders.last() {
            self.check(route, &general("not UTF-8", last, "%FF", 400, 400), "");
        }
        for row in &route.rows {
            self.check(route, row, "");
            if route.path.starts_with("/v3") && (route.method == "GET" || row.case == "forbidden") {
                self.check(route, row, "/kafka");
            }
        }
    }

    fn check(&mut self, route: &Route, row: &Row, prefix: &str) {
        let names = row.names.iter().map(|(name, value)| (name, value)).chain(&self.names);
        let path =
            names.fold(route.path.clone(), |path, (name, value)| path.replace(&format!("{{{name}}}"), value));
        let web = match row.case {
            "no login" => self.web.clone(),
            "forbidden" => self.web.user("bob"),
            _ => self.web.user("admin"),
        };
        let web = row.header.map_or(web.clone(), |(name, value)| web.header(name, value));
        let is_right = |answer: &Answer| {
            answer.status == row.status
                && row.included.as_ref().is_none_or(|wanted| includes(&answer.json, wanted))
        };
        // A broker learns of a change a little later, and a group takes its time to form.
        let may_retry = route.method == "GET" && self.failures.is_empty();
        let deadline = Instant::now() + Duration::from_secs(if may_retry { 30 } else { 0 });
        let answer = loop {
            let answer = web.send(route.method, &format!("{prefix}{path}{}", row.query), row.body.as_bytes());
            if is_right(&answer) || Instant::now() >= deadline {
                break answer;
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        if !is_right(&answer) {
            let text: String = answer.text.chars().take(600).collect();
            self.failures.push(format!(
                "{} {prefix}{path}\n  {}\n  got {} {text}",
                route.method, row.text, answer.status
            ));
        } else if row.case == "right"
            && route.method == "GET"
            && answer.json["data"].as_array().is_none_or(|items| items.len() < 10)
        {
            self.follow_links(&answer.json, prefix);
        }
        if let ("KafkaConsumerList", Some(id)) =
            (answer.json["kind"].as_str().unwrap_or(""), answer.json["data"][0]["consumer_id"].as_str())
        {
            self.names.insert("consumer_id".to_owned(), id.replace('/', "%2F"));
        }
    }

    /// Every link has the prefix of its request, and leads to something.
    fn follow_links(&mut self, json: &Value, prefix: &str) {
        for link in [&json["self"], &json["related"]].into_iter().filter_map(Value::as_str) {
            let path = link.strip_prefix(&self.web.url).unwrap();
            assert!(path.starts_with(&format!("{prefix}/v3/")), "{link}");
            let may_be_missing = path.ends_with("/reassignment") && !path.contains("/-/");
            if self.followed.insert(path.to_owned())
                && !may_be_missing
                && self.web.user("admin").get(path).status != 200
            {
                self.failures.push(format!("the link {link} leads nowhere"));
            }
        }
        let below = json.as_object().into_iter().flat_map(|fields| fields.values());
        below.chain(json.as_array().into_iter().flatten()).for_each(|json| self.follow_links(json, prefix));
    }
}
