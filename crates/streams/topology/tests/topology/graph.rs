//! Building, describing and planning a topology.

use std::collections::BTreeMap;
use std::time::Duration;

use barnabas_streams_topology::{
    Context, KeyValueStore, OffsetReset, ProcessorNode, Result, SessionStore, Sink, Source, Topics, Topology,
    VersionedStore, WindowStore, from_fn,
};

use crate::Text;

type Store = KeyValueStore<String, String>;

fn pass() -> ProcessorNode {
    ProcessorNode::new(|| from_fn(|cx: &mut Context<String, String>, record: Text| Ok(cx.forward(record)?)))
}

fn source(topics: impl Into<Topics>) -> Source {
    Source::new::<String, String>(topics)
}

fn apply(topology: &mut Topology, line: &str) -> Result<()> {
    let words: Vec<_> = line.split(' ').collect();
    let (name, rest) = (words[1], &words[2..]);
    match words[0] {
        "source" => topology.add_source(name, source(rest.to_vec())),
        "pattern" => topology.add_source(name, source(Topics::Pattern(rest[0].into()))),
        "processor" => topology.add_node(name, pass(), rest),
        "sink" => topology.add_sink(name, Sink::<String, String>::new("out"), rest),
        "numbers" => topology.add_sink(name, Sink::<String, i64>::new("out"), rest),
        "store" => topology.add_store(Store::in_memory(name), rest),
        "global" => {
            topology.add_global_store(Store::in_memory(name), rest[0], source(rest[1]), rest[2], pass())
        }
        "copartition" => topology.copartition(&words[1..]),
        other => panic!("{other}"),
    }
    .map(drop)
}

fn build(lines: &str) -> Topology {
    let mut topology = Topology::new();
    lines.lines().for_each(|line| apply(&mut topology, line.trim()).unwrap());
    topology
}

#[test]
fn random_graphs_are_described_as_by_the_jvm() {
    let cases: Vec<_> = include_str!("../../testdata/descriptions.txt").split_terminator("====\n").collect();
    assert_eq!(cases.len(), 13);
    for (calls, description) in cases.iter().map(|case| case.split_once("----\n").unwrap()) {
        assert_eq!(build(calls).describe(), description);
    }
}

#[test]
fn a_global_store_takes_a_number() {
    let topology = build("global g from topic fill\n pattern many in-.*");
    let expected = "Topologies:
   Sub-topology: 0 for global store (will not generate tasks)
    Source: from (topics: [topic])
      --> fill
    Processor: fill (stores: [g])
      --> none
      <-- from
  Sub-topology: 1
    Source: many (topics: in-.*)
      --> none

";
    assert_eq!(topology.describe(), expected);
    let plan = topology.plan("app").unwrap();
    let reader = |topic| plan.subtopology_of_topic(topic).map(|subtopology| subtopology.id);
    assert_eq!(["topic", "in-1", "x-in-1"].map(reader), [Some(0), Some(1), None]);
}

#[test]
fn a_wrong_call_says_why_and_changes_nothing() {
    let mut topology =
        build("source a in\n processor p a\n sink s p\n store kept p\n global g from topic fill");
    let before = topology.describe();
    for (call, expected) in [
        ("source a other", "\"a\" is empty or taken"),
        ("source b in", "sources a and b both read in"),
        ("source b", "has no topics"),
        ("source b a/b", "not a legal topic name"),
        ("pattern b i.", "both read in"),
        ("pattern b a)(b", "pattern of source b is not valid"),
        ("processor q", "needs at least one parent"),
        ("processor q q", "no node named q"),
        ("processor q s", "s is a sink"),
        ("processor q fill", "fills a global store"),
        ("numbers n p", "but its child n takes (alloc::string::String, i64)"),
        ("store new p a", "only a processor can have stores"),
        ("store a/b p", "a name consists of"),
        ("store g p", "already another store named g"),
        ("global h from2 topic2 p", "\"p\" is empty or taken"),
        ("copartition a p", "p is not a source"),
    ] {
        let error = apply(&mut topology, call).unwrap_err().to_string();
        assert!(error.contains(expected), "{call}: {error}");
        assert_eq!(topology.describe(), before);
    }
    assert!(topology.add_store(WindowStore::<String, String>::named("w"), &["p"]).is_err());
    assert!(topology.plan("a b").is_err() && Topology::new().plan("app").is_err());
}

#[test]
fn the_longest_allowed_chain_runs() {
    let mut topology = build("source 0 in");
    let add = |node: &usize| apply(&mut topology, &format!("processor {node} {}", node - 1)).is_ok();
    assert_eq!((1..1000).take_while(add).count(), 399);
    let driver = barnabas_streams_topology::TestDriver::new(&topology).unwrap();
    driver.input_topic::<String, String>("in").pipe("k", "v").unwrap();
}

#[test]
fn internal_topics_have_the_names_and_configs_of_the_jvm() {
    let mut topology = build(
        "source a left\n source b again\n source c right\n source d loose\n processor p a b c d
         copartition a b\n copartition c b\n store table p",
    );
    let second = Duration::from_secs(1);
    topology.add_sink("s", Sink::<String, String>::new("again"), &["p"]).unwrap();
    topology.add_internal_topic("again", Some(4)).unwrap().use_source_as_changelog("table", "right").unwrap();
    topology.add_store(Store::persistent("k").topic_config("segment.bytes", "2"), &["p"]).unwrap();
    topology.add_store(Store::persistent("quiet").without_changelog(), &["p"]).unwrap();
    topology.add_store(SessionStore::<String, String>::persistent("s", second), &["p"]).unwrap();
    topology.add_store(VersionedStore::<String, String>::persistent("v", second), &["p"]).unwrap();
    let joined = WindowStore::<String, String>::persistent("w", second, second).keeping_duplicates();
    let plan = topology.add_store(joined, &["p"]).unwrap().plan("app").unwrap();

    let [part] = plan.subtopologies() else { panic!() };
    assert_eq!(part.source_topics, ["left", "loose", "right"]);
    assert_eq!(part.copartition_groups, [["app-again", "left", "right"]]);
    assert_eq!((&part.repartition_sinks[0][..], &part.source_changelogs[0][..]), ("app-again", "right"));
    assert_eq!(
        (plan.offset_reset("app-again"), plan.offset_reset("left")),
        (Some(OffsetReset::Earliest), None)
    );
    let settings = BTreeMap::from([("segment.bytes".into(), "1".into())]);
    let shown = part.repartition_sources.iter().chain(&part.changelogs).map(|topic| {
        let mut configs = topic.configs(&settings, 7);
        assert_eq!(configs.remove("message.timestamp.type").unwrap(), "CreateTime");
        configs.iter().fold(topic.name.clone(), |text, (name, value)| format!("{text} {name}={value}"))
    });
    let expected = [
        "app-again cleanup.policy=delete retention.ms=-1 segment.bytes=1",
        "app-k-changelog cleanup.policy=compact segment.bytes=2",
        "app-s-changelog cleanup.policy=compact,delete retention.ms=1007 segment.bytes=1",
        "app-v-changelog cleanup.policy=compact min.compaction.lag.ms=86401000 segment.bytes=1",
        "app-w-changelog cleanup.policy=delete retention.ms=1007 segment.bytes=1",
    ];
    assert_eq!(shown.collect::<Vec<_>>(), expected);
}
