//! Examples, properties and fuzzing of the file format and the plan.

use platform::Random;
use serde_json::{Value, json};
use testkit::fuzzing::{STRANGE, each_seed, mutate_text, peak_of, pick};

use super::file::Files;
use super::plan::{self, Action, Scope};
use super::protection::Protection;
use super::resource::{Id, Kind, Lists, Resources};
use super::variables::Variables;
use super::{file, report, sources, startup, yaml};

const SAMPLE: &str = include_str!("../../testdata/cluster.yaml");
const SECRET: &str = "s3cr3t";
const SYNTAX: &[&str] = &[
    "*week",
    "&a",
    "!x",
    "<<",
    "[",
    "{",
    "}",
    "|",
    "? ",
    "'",
    "\"",
    " #",
    ": ",
    "\n",
    "\r",
    "\t",
    "\n...\n",
    "---",
    "no",
    "~",
    "\u{85}",
    "\u{2028}",
    "\u{feff}",
    "\\ud83d\\ude00",
    "a",
    "$",
    "${",
    "${var.a}",
    "$${var.",
    "\nprefix: ",
];

/// The files are named `0`, `1` and so on.
fn join(texts: &[&str], variables: &str) -> Result<Files, String> {
    let mut values = Variables::default();
    values.add_file(variables).map_err(|fault| fault.to_string())?;
    let mut files = Files::new(values);
    for (index, text) in texts.iter().enumerate() {
        files
            .add(&index.to_string(), text, &|_| Ok(format!("{SECRET}\r\n")))
            .map_err(|fault| fault.to_string())?;
    }
    Ok(files)
}

fn parse(text: &str) -> Result<Lists, String> {
    join(&[text], "{}").map(|files| files.lists)
}

fn resources(text: &str) -> Resources {
    parse(text).unwrap().into_values().flatten().collect()
}

fn deleting() -> Scope {
    Scope { deletes: Kind::ALL.into(), deletes_configs: true, ..Scope::default() }
}

#[test]
fn mistakes_are_reported_with_their_line() {
    for (text, expected) in [
        ("# nothing\n", "line 1: the file is empty"),
        (
            "topics:\n- name: a\n  partitons: 1",
            "line 3: unknown key \"partitons\" (did you mean partitions?)",
        ),
        ("{\"topics\": [],\n\"topics\": []}", "line 2: the key \"topics\" appears twice"),
        ("topics:\n- name: a.b\n- name: a_b", "line 3: topic a_b collides with the one in line 2"),
        ("topics: []\n---\nusers: []", "line 3: a second document"),
        ("kind: Secret\n---\napiVersion: kafka.strimzi.io/v1", "line 3: this is a file for Strimzi"),
        ("items: [{apiVersion: kafka.strimzi.io/v1beta2}]", "line 1: this is a file for Strimzi"),
        ("meta: {name: a}\nspec: {partitions: 3}", "line 1: this is a file for topicctl"),
        ("context: shop\nprojects: [{name: a}]", "line 1: this is a file for JulieOps"),
        ("topics: []\n\0users: []", "line 2: the file has a NUL"),
        ("topics:\n- name: a\n  config:\n    retention.ms:\n", "line 4: the value is missing"),
        ("topics: [{name: a, partitions: 0}]", "line 1: expected a whole number"),
        ("topics: [{name: a, config: {retention.ms: 60.000}}]", "line 1: write the number without"),
        ("topics: [{name: !env A}]", "line 1: tags are not"),
        ("topics: &a [*a]", "line 1: the alias refers to itself"),
        ("users: [{name: a, password:b}]", "line 1: a key needs a colon and a space"),
        ("users: [{name: a, password: b}]", "line 1: expected {env: NAME} or {file: PATH}"),
        ("acls: [{principal: a, topic: b, operations: Read}]", "line 1: a principal has"),
        ("acls: [{principal: 'User:a', topic: b*, operations: Read}]", "line 1: * is a wildcard only"),
        ("acls: [{principal: 'User:a', cluster: false, operations: All}]", "line 1: expected one of true"),
        ("quotas: [{user: a, config: {request_percentage: NaN}}]", "line 1: expected a positive"),
    ] {
        let error = parse(text).err().unwrap_or_default();
        assert!(error.starts_with(expected), "{text}: {error}");
    }
}

#[test]
fn mistakes_in_variables_and_prefixes_are_refused() {
    let shop = "{prefix: shop., topics: [name: shop.a]}";
    for (texts, expected) in [
        (&["topics:\n- name: ${var.evn}.a"][..], "line 2: the variable evn is not defined."),
        (&["groups: [{name: '${env}', config: {}}]"], "line 1: write the variable as ${var.env}"),
        (&["topics: [name: '${var.env']"], "line 1: expected ${var.NAME}"),
        (&["topics: [{name: ${var.env}.a}]"], "put a value with a variable in quotes"),
        (&["prefix:\ntopics: []"], "the prefix is empty"),
        (&["{prefix: [], topics: []}"], "the prefix is empty"),
        (&["{prefix: [a, '${var.nothing}'], topics: []}"], "the prefix is empty"),
        (&["{prefix: shop.*, topics: []}"], "without *"),
        (&["prefix: shop."], "only for the lists that it has"),
        (&[shop, "{prefix: shop.eu., acls: []}"], "\"shop.eu.\" overlaps with \"shop.\" in 0"),
        (&[shop, "{prefix: sh, topics: []}"], "overlaps"),
        (&[shop, "{prefix: shop., topics: []}"], "overlaps"),
        (&[shop, "topics: [name: shop_a]"], "collides with the one in line 1 of 0"),
        (&["{prefix: shop., topics: [name: shp.a]}"], "topic shp.a is outside the file's prefix"),
        (&["{prefix: k, acls: [{principal: 'User:a', cluster: true, operations: All}]}"], "is outside"),
    ] {
        let error = join(texts, "{env: prod, nothing: ''}").err().unwrap_or_default();
        assert!(error.contains(expected), "{texts:?}: {error}");
    }
    assert!(join(&[shop, "{prefix: shop., acls: []}", "topics: [name: shop.b]"], "{}").is_ok());
    assert!(Variables::default().add_argument("env=").is_err());
    assert!(Variables::default().add_file("a: ${var.b}").is_err());
}

#[test]
fn only_variables_are_replaced() {
    for (typed, expected) in [
        ("${var.env}.${var.env}", "prod.prod"),
        ("${file:/run/${var.env}.properties:key}", "${file:/run/prod.properties:key}"),
        (
            "${env} ${env:HOME} ${topic} $${a} {{topic}} $(a) ${",
            "${env} ${env:HOME} ${topic} $${a} {{topic}} $(a) ${",
        ),
        ("$${var.env}", "${var.env}"),
        ("${var.odd}", "a: [b, 'c"),
    ] {
        let text = format!("connectors: [{{name: a, config: {{connector.class: A, key: '{typed}'}}}}]");
        let lists = join(&[&text], "{env: prod, odd: \"a: [b, 'c\"}").unwrap().lists;
        assert_eq!(lists[&Kind::Connectors][&Id::Connector("a".to_owned())].fields["key"], expected);
    }
}

#[test]
fn a_prefix_limits_deletion_to_its_names_and_lists() {
    let existing = resources(
        "{topics: [name: shop.a, name: shop.old, name: shopping, name: billing.a, name: dlq.shop.old],
          quotas: [{user: shop.app, config: {request_percentage: 1}}],
          groups: [{name: shop.old, config: {a: b}}, {name: billing.a, config: {a: b}}],
          acls: [{principal: 'User:b', topic: shop.old, operations: Read},
                 {principal: 'User:shop', topic: billing.a, operations: Read},
                 {principal: 'User:shop', topic: '*', operations: Describe}],
          schemas: [{subject: shop.old-value, schema: '1', format: avro}, {subject: a-value, schema: '1', format: avro}]}",
    );
    let files = join(
        &["{prefix: [shop, dlq.shop.], topics: [name: shop.a], groups: [], acls: [], schemas: []}"],
        "{}",
    );
    let Files { lists, prefixes, .. } = files.unwrap();
    let scope = Scope { prefixes, ..deleting() };
    let changes = plan::changes(&lists[&Kind::Topics], &existing, &scope, &Protection::default());
    assert_eq!(
        Vec::from_iter(changes.iter().map(|change| report::lines(change).remove(0))),
        [
            "- schema shop.old-value",
            "- acl allow User:b Read on topic shop.old",
            "- group shop.old",
            "= topic shopping",
            "- topic shop.old",
            "- topic dlq.shop.old",
        ]
    );
}

#[test]
fn a_prefix_keeps_a_deny_that_limits_a_grant_outside_it() {
    let Files { prefixes, .. } = join(&["{prefix: shop., acls: []}"], "{}").unwrap();
    let scope = Scope { prefixes, ..deleting() };
    for (allow, expected) in [
        ("principal: 'User:a', topic: '*', operations: Read", Action::Keep),
        ("principal: 'User:*', topic: sh, patternType: prefixed, operations: All", Action::Keep),
        ("principal: 'User:b', topic: '*', operations: Read", Action::Delete),
        ("principal: 'User:a', topic: '*', operations: Write", Action::Delete),
        ("principal: 'User:a', group: '*', operations: Read", Action::Delete),
        ("principal: 'User:a', topic: billing., patternType: prefixed, operations: Read", Action::Delete),
        ("principal: 'User:a', topic: shop., patternType: prefixed, operations: Read", Action::Delete),
    ] {
        let deny = "principal: 'User:a', topic: shop.pay, operations: Read, permission: deny";
        let existing = resources(&format!("acls: [{{{allow}}}, {{{deny}}}]"));
        let changes = plan::changes(&Resources::new(), &existing, &scope, &Protection::default());
        assert!(!changes.is_empty() && changes.iter().all(|change| change.action == expected), "{allow}");
    }
}

#[test]
fn a_directory_has_its_subdirectories_but_no_schemas_or_variables() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    let root = directory.path().to_str().unwrap();
    let load =
        || sources::load(&[root, root], Variables::default(), false).map_err(crate::ToolExit::into_message);
    write("env/prod.yaml", "env: prod");
    write("order.json", r#"{"type": "object", "properties": {}}"#);
    write(".github/ci.yml", "jobs: {a: b}");
    assert!(load().err().unwrap().contains("has no .yaml"));
    write("a.yaml", "groups: [{name: a, deadLetterTopic: dlq.a}]");
    write("more/b.YML", "{topics: [name: dlq.a], schemas: [{subject: a, file: ../order.json}]}");
    std::os::unix::fs::symlink(root, directory.path().join("loop")).unwrap();
    let lists = load().unwrap().lists;
    assert_eq!(lists.values().flatten().count(), 3);
    assert_eq!(lists[&Kind::Topics][&Id::Topic("dlq.a".to_owned())].fields.len(), 1);
    for mistake in ["topic: [name: c]", "topics: c", "name: c", "prefix: c"] {
        write("more/c.yaml", mistake);
        assert!(load().err().unwrap().contains("c.yaml: line 1: "), "{mistake}");
    }
}

#[test]
fn fuzz_variables_leave_other_text_alone() {
    each_seed(300, |random| {
        let pieces = ["$", "{", "}", "${", "var.", "${var.", "${var.a}", "a", "é"];
        let text: String = (0..random.below(8)).map(|_| *pick(&pieces, random)).collect();
        let filled = |text: &str| {
            let file =
                json!({ "connectors": [{ "name": "a", "config": { "connector.class": "A", "key": text } }] });
            let lists = join(&[&file.to_string()], "a: b")?.lists;
            Ok::<_, String>(lists[&Kind::Connectors][&Id::Connector("a".to_owned())].fields["key"].clone())
        };
        assert!(text.contains("${var.") || filled(&text).as_ref() == Ok(&text), "{text}");
        assert_eq!(filled(&text.replace("${var.", "$${var.")).as_ref(), Ok(&text));
        let _ = filled(&text);
    });
}

#[test]
fn values_mean_what_was_typed() {
    for (typed, expected) in [
        ("6.048e+08", "604800000"),
        ("9223372036854775807", "9223372036854775807"),
        ("010", "10"),
        ("1h", "3600000"),
        ("True", "true"),
        ("no", "no"),
        ("'a, b,a'", "a,b"),
    ] {
        let topics = resources(&format!("topics: [{{name: 1.10, config: {{a.ms: {typed}}}}}]"));
        assert_eq!(topics[&Id::Topic("1.10".to_owned())].fields["a.ms"], expected);
    }
    let json = yaml::parse("{\n\t\"a\":\t1, \"b\": \"\\ud83d\\ude00\\/\"}").unwrap();
    assert_eq!(json.required("b").unwrap().text(), Ok("\u{1F600}/"));
}

#[test]
fn aliases_and_nesting_are_limited() {
    let level = |n: usize, copies| format!("x-{0}: &a{0} [{1}]\n", n + 1, format!("*a{n}, ").repeat(copies));
    let chain =
        |levels, copies| format!("x-0: &a0 a\n{}", (0..levels).map(|n| level(n, copies)).collect::<String>());
    for text in [chain(10, 10), chain(100, 1), "- ".repeat(100)] {
        let (error, peak) = peak_of(|| parse(&text).err().unwrap());
        assert!(error.contains("too large or too deeply nested") && peak < 128 << 20, "{error} {peak}");
    }
}

#[test]
fn no_beginning_of_a_file_counts_as_complete() {
    for text in [SAMPLE.trim_end(), &format!("{:#}", file::export(&parse(SAMPLE).unwrap()))] {
        assert!(yaml::is_complete(text));
        for (end, _) in text.char_indices() {
            assert!(!yaml::is_complete(&text[..end]) || parse(&text[..end]).is_err(), "{end}");
        }
    }
}

#[test]
fn deletion_spares_nodes_services_and_the_caller() {
    let existing = resources(
        "topics: [{name: __consumer_offsets}, {name: _schemas}, {name: _confluent-metrics}, {name: barnabas-connect-status},
          {name: app-counts-changelog}, {name: a.checkpoints.internal}, {name: order-status},
          {name: my_offsets, config: {cleanup.policy: compact}}]\n\
        users: [{name: barnabas-node}, {name: node}, {name: registry}, {name: ops}, {name: me}]\n\
        acls: [{principal: 'User:node', cluster: true, operations: ClusterAction},
          {principal: 'User:registry', topic: _schemas, operations: [Read, Write]},
          {principal: 'User:ops', cluster: true, operations: Alter}]",
    );
    for (caller, expected) in [
        (Some("me"), "acl allow User:ops Alter on cluster kafka-cluster, user ops, topic order-status"),
        (None, "user me, topic order-status"),
    ] {
        let mut protection = Protection::default();
        protection.add_principals(existing.keys().filter_map(Id::acl), caller);
        let changes = plan::changes(&Resources::new(), &existing, &deleting(), &protection);
        let deleted =
            changes.iter().filter(|change| change.is_difference()).map(|change| change.id.to_string());
        assert_eq!(deleted.collect::<Vec<_>>().join(", "), expected);
    }
}

#[test]
fn patterns_protect_what_connect_uses() {
    let existing = resources(
        "{topics: [{name: logs-a}, {name: other}],
          acls: [{principal: 'User:worker', topic: connect-, patternType: prefixed, operations: Write}]}",
    );
    let connectors = resources(
        "connectors: [{name: a, config: {connector.class: A, topics.regex: logs-.*, hook: canary}}]",
    );
    let mut protection = Protection::default();
    protection.connect_topics.push("connect-offsets".to_owned());
    protection.add_named_by(&connectors);
    protection.add_principals(existing.keys().filter_map(Id::acl), None);
    let deletions = |existing| plan::changes(&Resources::new(), existing, &deleting(), &protection);
    let deleted = deletions(&existing).into_iter().filter(|change| change.is_difference());
    assert_eq!(Vec::from_iter(deleted.map(|change| change.id.to_string())), ["topic other"]);
    assert!(!report::json(&deletions(&connectors)[0]).to_string().contains("canary"));
}

#[test]
fn an_operation_that_has_left_the_file_is_named() {
    let acls = |operations| {
        resources(&format!("acls: [{{principal: 'User:a', topic: b, operations: {operations}}}]"))
    };
    let changes =
        plan::changes(&acls("Read"), &acls("[Read, Write]"), &Scope::default(), &Protection::default());
    assert_eq!(report::lines(&changes[0])[0], "= acl allow User:a Write on topic b");
}

#[test]
fn a_short_retention_of_an_existing_topic_needs_its_unit() {
    let topic =
        |retention: &str| resources(&format!("topics: [{{name: a, config: {{retention.ms: {retention}}}}}]"));
    for (old, new, is_refused) in [("-1", "30", true), ("-1", "30ms", false), ("30ms", "30", false)] {
        let changes = plan::changes(&topic(new), &topic(old), &Scope::default(), &Protection::default());
        assert_eq!(changes.iter().any(|change| change.error.is_some()), is_refused, "{old} {new}");
    }
}

#[test]
fn the_variable_of_topics_has_the_forms_of_compose_files() {
    assert_eq!(startup::split("\"a:1:1, b:2:1,\"", None), ["a:1:1", "b:2:1"]);
    assert_eq!(
        startup::split("one:1:1:compact,delete\nb\n", Some("$'\\n'")),
        ["one:1:1:compact,delete", "b"]
    );
    let (_, topic) = startup::topic("a:2:1:compact --config=retention.ms=5").unwrap();
    assert_eq!(Vec::from_iter(topic.fields.values()), ["compact", "2", "1", "5"]);
    assert!(startup::topic("delete").is_err());
    assert!(startup::topic("a:two:1").is_err());
}

#[test]
fn fuzz_any_text_survives_both_formats() {
    each_seed(300, |random| {
        let pieces = [STRANGE, SYNTAX].concat();
        let text: String = (0..random.below(4)).map(|_| *pick(&pieces, random)).collect();
        let key = format!("{text}k");
        let value = json!({ "list": [{ &key: [text], "plain": text }] });
        for written in [yaml::lines(&value).join("\n"), value.to_string()] {
            let root = yaml::parse(&written).expect(&written);
            let item = &root.required("list").unwrap().items()[0];
            for key in [&key, "plain"] {
                assert_eq!(item.required(key).unwrap().items()[0].text(), Ok(&*text), "{written}");
            }
        }
    });
}

#[test]
fn fuzz_the_export_of_any_valid_file_matches_it_and_has_no_secret() {
    each_seed(200, |random| {
        let bytes = mutate_text(SAMPLE, &[STRANGE, SYNTAX].concat(), random);
        let text = String::from_utf8_lossy(&bytes);
        let _ = startup::topic(pick::<&str>(&Vec::from_iter(text.split('\n')), random));
        let Ok(lists) = parse(&text) else { return };
        let exported = yaml::lines(&file::export(&lists)).join("\n");
        let existing: Resources = lists.into_values().flatten().collect();
        // A cluster has no user without a mechanism.
        if existing.is_empty() || exported.contains("mechanisms: []") {
            return;
        }
        let plan = |wanted, existing| plan::changes(wanted, existing, &deleting(), &Protection::default());
        let wanted = resources(&exported);
        assert!(plan(&wanted, &existing).is_empty() && !exported.contains(SECRET), "{exported}");
        let nothing = Resources::new();
        for change in plan(&existing, &nothing).iter().chain(&plan(&nothing, &existing)) {
            assert!(!format!("{:?} {}", report::lines(change), report::json(change)).contains(SECRET));
        }
    });
}

fn random_topics(random: &mut Random) -> Resources {
    let mut topics = Vec::new();
    for name in ["a", "b", "c"] {
        let config: Value =
            (0..random.below(3)).map(|_| (*pick(&["x", "y"], random), random.below(2))).collect();
        if !random.one_in(3) {
            topics.push(json!({ "name": name, "partitions": 1 + random.below(2), "config": config }));
        }
    }
    resources(&yaml::lines(&json!({ "topics": topics })).join("\n"))
}

#[test]
fn fuzz_one_run_reaches_the_file_and_removes_only_on_request() {
    each_seed(300, |random| {
        let wanted = random_topics(random);
        let before = random_topics(random);
        for scope in [Scope::default(), deleting(), Scope { only_creates: true, ..Scope::default() }] {
            let mut cluster = before.clone();
            for change in plan::changes(&wanted, &before, &scope, &Protection::default()) {
                match change.action {
                    Action::Keep => {}
                    Action::Delete => drop(cluster.remove(&change.id)),
                    _ => drop(cluster.insert(change.id, change.new.into())),
                }
            }
            let mut expected = if scope.deletes_configs { Resources::new() } else { before.clone() };
            for (id, topic) in wanted.iter().filter(|(id, _)| !scope.only_creates || !before.contains_key(id))
            {
                expected.entry(id.clone()).or_default().fields.extend(topic.fields.clone());
            }
            let second = plan::changes(&wanted, &cluster, &scope, &Protection::default());
            assert!(second.iter().all(|change| change.action == Action::Keep));
            let export = |topics| file::export(&[(Kind::Topics, topics)].into());
            assert_eq!(export(cluster), export(expected));
        }
    });
}
