//! Definitions of keys: Kafka's messages, refusals, unknown keys and secrets.

use crate::testing::properties;
use crate::{ConfigDef, Key, Regex};

fn keys() -> ConfigDef {
    ConfigDef::new()
        .group("Main")
        .key(Key::string("topic").doc("Where | to."))
        .key(Key::int("size").default(5).at_least(1))
        .key(Key::password("secret").optional().visible_if(|config| config.integer("size") > 5))
        .key(Key::list("names").default("").items(&[], true).validator(Regex::validator))
        .pattern("client.*", "For the client.")
        .refuse_unless("db.*.pool.*", &["false"], "Use one connection.")
}

fn errors(keys: &ConfigDef, pairs: &[(&str, &str)]) -> Vec<String> {
    keys.validate(&properties(pairs)).into_iter().flat_map(|key| key.errors).collect()
}

#[test]
fn errors_have_kafkas_words() {
    assert_eq!(
        errors(&keys(), &[]),
        ["Missing required configuration \"topic\" which has no default value."]
    );
    let with = |name, value| errors(&keys(), &[("topic", "t"), (name, value)]);
    assert_eq!(with("size", "0"), ["Invalid value 0 for configuration size: Value must be at least 1"]);
    assert_eq!(with("names", "a,,b"), ["Configuration 'names' values must not be empty."]);
    assert!(with("names", "a,(")[0].starts_with("Invalid value ( for configuration names: Invalid regex"));
    assert_eq!(
        errors(&ConfigDef::new().embed("p.", &keys()), &[("p.topic", "t"), ("p.size", "x")]),
        [
            "Invalid value x for configuration p.size: Not a number of type INT",
            "Invalid value null for configuration size: Value must be non-null"
        ]
    );
}

#[test]
fn each_key_works_or_is_refused_or_is_reported() {
    let given = [
        ("topic", " t "),
        ("names", "a, b,a"),
        ("client.id", "c"),
        ("db.x.pool.on", " FALSE"),
        ("topik", "1"),
    ];
    let config = keys().parse(&properties(&given)).unwrap();
    assert_eq!((config.string("topic"), config.integer("size"), config.list("names").len()), ("t", 5, 2));
    assert_eq!(config.with_prefix("client."), properties(&[("id", "c")]));
    let unknown: Vec<_> = keys().unknown(config.originals()).iter().map(ToString::to_string).collect();
    assert_eq!(unknown, ["The key \"topik\" is unknown and has no effect. Did you mean \"topic\"?"]);
    let refused = keys().parse(&properties(&[("topic", "t"), ("db.x.pool.on", "true")])).unwrap_err();
    assert_eq!(refused.message, "The configuration db.x.pool.on is not supported. Use one connection.");
}

#[test]
fn a_filter_is_only_suggested_for_a_typo() {
    let keys = ConfigDef::new().key(Key::list("table.include.list")).key(Key::list("table.whitelist"));
    for (name, suggestion) in [
        ("tables.include.list", Some("table.include.list")),
        ("table.include.l", Some("table.include.list")),
        ("database.include.list", None),
        ("table.exclude.list", None),
        ("table.blacklist", None),
    ] {
        assert_eq!(keys.unknown(&properties(&[(name, "a")]))[0].suggestion.as_deref(), suggestion, "{name}");
    }
}

#[test]
fn a_pattern_can_stand_for_the_aliases_of_a_list() {
    let keys = ConfigDef::new().key(Key::list("converters")).pattern("<converters>.type", "");
    let given =
        properties(&[("converters", "a, b"), ("a.type", ""), ("b.type", ""), ("c.type", ""), ("a.size", "")]);
    let unknown: Vec<String> = keys.unknown(&given).into_iter().map(|key| key.name).collect();
    assert_eq!(unknown, ["a.size", "c.type"]);
}

#[test]
fn a_key_without_effect_is_accepted_with_a_warning() {
    let keys = keys().without_effect(&["threads", "si*"], "A task has one thread.");
    assert!(keys.markdown().ends_with("| `threads`, `si*` |  | **No effect.** A task has one thread. |\n"));
    let keys = ConfigDef::new().embed("p.", &keys);
    let given = properties(&[("p.topic", "t"), ("p.size", "6"), ("p.silo", "1")]);
    assert!(keys.parse(&given).is_ok());
    let warnings: Vec<_> = keys.unknown(&given).iter().map(ToString::to_string).collect();
    assert_eq!(warnings, ["The key \"p.silo\" has no effect. A task has one thread."]);
}

#[test]
fn the_longer_pattern_decides_whether_a_key_has_an_effect() {
    let keys = keys().without_effect(&["client.cache.*", "c*"], "There is no cache.");
    let unknown = keys.unknown(&properties(&[("client.cache.size", "1"), ("client.id", "c")]));
    assert_eq!(Vec::from_iter(unknown.iter().map(|key| &key.name)), ["client.cache.size"]);
}

#[test]
fn an_old_name_works_with_a_warning_unless_the_current_one_is_set() {
    let keys = keys().old_name("subject", "topic").old_name("agent.*", "client.*");
    let keys = ConfigDef::new().embed("p.", &keys);
    let check = |given: &[(&str, &str)], read: &[(&str, &str)], warnings: &[&str]| {
        let given = properties(given);
        assert_eq!(keys.parse(&given).unwrap().with_prefix("p."), properties(read));
        assert_eq!(keys.old_name_warnings(&given), warnings);
        assert!(keys.unknown(&given).iter().all(|key| key.name == "p.subjects"));
    };
    check(
        &[("p.subject", "t"), ("p.subjects", "u"), ("p.agent.id", "c")],
        &[("topic", "t"), ("subjects", "u"), ("client.id", "c")],
        &[
            r#"The key "p.subject" is an old name. Write "p.topic"."#,
            r#"The key "p.agent.id" is an old name. Write "p.client.id"."#,
        ],
    );
    check(
        &[("p.subject", "t"), ("p.topic", "u"), ("p.agent.id", "c"), ("p.client.rack", "r")],
        &[("topic", "u"), ("client.rack", "r")],
        &[
            r#"The key "p.subject" is an old name and has no effect, because "p.topic" is set."#,
            r#"The key "p.agent.id" is an old name and has no effect, because "p.client.rack" is set."#,
        ],
    );
    assert!(!format!("{:?}", keys.validate(&properties(&[("p.subject", "hunter2")]))).contains("hunter2"));
}

#[test]
fn an_old_class_gets_one_warning() {
    let old = ConfigDef::new().old_class("Old", "Write New.");
    let both = ConfigDef::new().embed("a.", &old).embed("b.", &old);
    assert_eq!(both.old_name_warnings(&properties(&[])), ["The class name Old is an old one. Write New."]);
}

#[test]
fn a_password_is_never_shown() {
    let given = properties(&[("topic", "t"), ("secret", "hunter2"), ("size", "6")]);
    let checked = keys().validate(&given);
    assert_eq!((checked[2].value.as_deref(), checked[2].visible), (Some("[hidden]"), true));
    assert!(!keys().validate(&properties(&[]))[2].visible);
    assert!(!format!("{checked:?} {:?}", keys().parse(&given)).contains("hunter2"));
}

#[test]
fn the_table_has_a_row_for_each_key() {
    let table = keys().markdown();
    crate::testing::assert_documented(&format!("# Keys\n\n{table}"), &keys());
    let rows: Vec<&str> = table.lines().skip(2).collect();
    assert_eq!((rows.len(), rows[0]), (6, r"| `topic` | required | Where \| to. |"));
    assert_eq!(rows[5], "| `db.*.pool.*` |  | **Refused** unless `false`. Use one connection. |");
    assert_eq!((keys().groups(), keys().get("size").unwrap().order), (vec!["Main"], 2));
}
