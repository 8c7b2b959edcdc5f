//! Programs as a user writes them, against the topologies that Kafka Streams describes for the same programs in Java.

use std::time::Duration;

use streams_dsl::*;

type Stream = KStream<String, String>;
type Table = KTable<String, String>;

const MINUTE: Duration = Duration::from_secs(60);

fn stream(builder: &StreamsBuilder, topic: &str) -> Stream {
    builder.stream(topic)
}

fn rekeyed(builder: &StreamsBuilder, topic: &str) -> Stream {
    stream(builder, topic).select_key_nullable(|_, value| value.cloned())
}

fn grouped(builder: &StreamsBuilder) -> KGroupedStream<String, String> {
    stream(builder, "in").group_by(|_, value| value.clone())
}

fn tables(builder: &StreamsBuilder) -> (Table, Table) {
    (builder.table("t1"), builder.table("t2"))
}

fn first<T>(left: &String, _: &T) -> String {
    String::from(left)
}

fn program(title: &str, builder: &StreamsBuilder) -> Terminal {
    let minute = JoinWindows::of_time_difference(MINUTE);
    match title {
        "wordcount count()" => {
            let words = builder
                .stream::<String, String>("in")
                .flat_map_values(|line| {
                    line.to_lowercase().split_whitespace().map(String::from).collect::<Vec<_>>()
                })
                .group_by(|_, word| word.clone())
                .count();
            words.to_stream().to("out")
        }
        "count(Materialized.as)" => {
            grouped(builder).count_with(Materialized::named("counts")).to_stream().to("out")
        }
        "count(Materialized.with) burns extra" => {
            grouped(builder).count_with(Materialized::new()).to_stream().to("out")
        }
        "count(Named), Grouped.as" => {
            let grouped =
                stream(builder, "in").group_by_with(|_, value| value.clone(), Grouped::named("grp"));
            grouped.count().named("cnt").to_stream().named("ts").to("out")
        }
        "groupByKey windowed count" => {
            let counts =
                stream(builder, "in").group_by_key().windowed_by(TimeWindows::tumbling(MINUTE)).count();
            counts.suppress(Suppressed::until_window_closes()).to_stream().to("out")
        }
        "stream-stream inner join" => {
            stream(builder, "l").join(&stream(builder, "r"), first, minute).to("out")
        }
        "stream-stream left join" => {
            stream(builder, "l").left_join(&stream(builder, "r"), |left, _| left.clone(), minute).to("out")
        }
        "stream-stream outer join after selectKey both" => rekeyed(builder, "l")
            .outer_join(&rekeyed(builder, "r"), |left, _| left.cloned(), minute)
            .to("out"),
        "stream-stream outer join named StreamJoined.as" => {
            let joined = StreamJoined::named("jn").store_name("sto");
            rekeyed(builder, "l")
                .outer_join_with(&stream(builder, "r"), |key, _, _| key.clone(), minute, joined)
                .to("out")
        }
        "self join" => {
            let stream = stream(builder, "l");
            stream.join(&stream, first, minute).to("out")
        }
        "stream-table join" => {
            rekeyed(builder, "l").join_table(&builder.table::<_, String>("t"), first).to("out")
        }
        "stream-globaltable left join" => stream(builder, "l")
            .left_join_global(
                &builder.global_table::<String, String>("t"),
                |_, value| value.clone(),
                |_, row| row.cloned(),
            )
            .to("out"),
        "toTable after map" => {
            stream(builder, "in").map(|key, value| (value, key)).to_table().to_stream().to("out")
        }
        "repartition + split + merge" => {
            let mut split = stream(builder, "in")
                .repartition_with(Repartitioned::named("rp").partitions(3))
                .split()
                .named("br-");
            let one = split.branch_nullable(|_, _| true).named("a");
            let other = split.branch_nullable(|_, _| true);
            split.default_branch();
            one.merge(&other).to("out")
        }
        "two aggs after one selectKey" => {
            let stream = rekeyed(builder, "in");
            stream.group_by_key().count().to_stream().to("o1");
            stream.group_by_key().reduce(|_, value| value.clone()).to_stream().to("o2")
        }
        "cogroup" => {
            let (one, other) = (stream(builder, "a").group_by_key(), rekeyed(builder, "b").group_by_key());
            let both =
                one.cogroup(|_, value, all: String| all + value).cogroup(&other, |_, value, all| all + value);
            both.aggregate(String::new).to_stream().to("out")
        }
        "table groupBy count" => builder
            .table::<String, String>("t1")
            .group_by(|_, value| (value.clone(), value))
            .count()
            .to_stream()
            .to("out"),
        "table filter mapValues (materialized, unnamed)" => {
            let table = builder.table::<String, String>("t1").filter_with(|_, _| true, Materialized::new());
            table
                .map_values(|value| value)
                .filter_with(|_, _| true, Materialized::named("fst"))
                .to_stream()
                .to("out")
        }
        _ => join_of_tables(title, tables(builder)).to_stream().to("out"),
    }
}

fn join_of_tables(title: &str, (left, right): (Table, Table)) -> Table {
    match title {
        "table-table join" => left.join(&right, first),
        "table-table join materialized" => {
            left.left_join_with(&right, |left, _| left.clone(), Materialized::named("jst"))
        }
        "fk join" => left.join_by_foreign_key(&right, |value| Some(value.clone()), first),
        "fk join named" => {
            let (joined, result) = (TableJoined::named("fkj"), Materialized::named("res"));
            left.left_join_by_foreign_key_with(
                &right,
                |_, value| Some(value.clone()),
                |left, _| left.clone(),
                joined,
                result,
            )
        }
        _ => panic!("no program is called {title}"),
    }
}

#[test]
fn typed_programs_have_the_topologies_of_their_java_forms() {
    let cases = include_str!("../../testdata/topologies.txt").split("##### ").skip(1).collect::<Vec<_>>();
    assert_eq!(cases.len(), 24);
    for case in cases {
        let (head, kafka) = case.split_once("]\n").unwrap();
        let (title, optimization) = head.rsplit_once(" [").unwrap();
        let builder = StreamsBuilder::new();
        let sink = program(title, &builder);
        if title.contains("Grouped.as") {
            sink.named("snk");
        }
        let ours = builder.build_with(optimization.parse().unwrap()).unwrap().describe();
        assert_eq!(ours.trim_end(), kafka.trim_end(), "{head}");
    }
}
