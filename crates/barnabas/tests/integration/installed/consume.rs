//! `consume` with several topics, filters, counts and formats.

use std::io::Read;

use super::records::{node_with_profile, run};
use super::user::{User, unused_ports, wait_until};

#[test]
fn topics_are_searched_and_counted_together() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    let _follower = user.launch("barnabas consume --pattern 'a.' --follow --filter 'n == 4' --profile p", 2);
    wait_until(|| user.read("2.out").contains("No topic"));
    run(&user, 0, "barnabas topics create a1 a2 ba1", "");
    run(&user, 0, r#"printf '{"n":%s}\n' 1 2 2 3 | barnabas produce a1 --header h=x"#, "");
    run(&user, 0, r#"printf '{"n":%s}\n' 2 4 | barnabas produce a2 --key k"#, "");
    run(&user, 0, r"printf '\xb1\xb1\xbe\xa9' | barnabas produce ba1 --format binary", "");
    for (flags, expected) in [
        ("a1 a2 a1 --count", "6\n"),
        ("--pattern 'a.' --group-by _topic", "COUNT  VALUE\n4      a1\n2      a2\n"),
        ("a1 a2 --filter 'n == 2' --group-by n --json", "{\"value\":2,\"count\":3}\n"),
        ("a1 a2 --filter 'n < 2' --last 1", "{\"n\":1}\n"),
        ("a1 a2 --search-header h=x --field n --search-value '[3-9]' --match regex --max 1", "{\"n\":3}\n"),
        ("a1 a2 --search-key K --format dump | grep -c barnabas_dump", "2\n"),
        ("ba1 --encoding gbk --search 京", "北京\n"),
    ] {
        assert_eq!(run(&user, 0, &format!("barnabas consume {flags}"), ""), expected, "{flags}");
    }
    run(&user, 0, "barnabas consume a1 --group-by N", "Check its spelling");
    run(&user, 0, "barnabas consume a1 --filter 'n == DE' --count", "the field DE in no record");
    run(
        &user,
        0,
        "barnabas produce ba1 --key= --tombstone; barnabas consume ba1 --group-by _key",
        "1      \"\"",
    );
    run(&user, 0, r"printf '\0\0\0\0\1x' | barnabas produce ba1 --raw", "");
    run(&user, 1, "barnabas consume ba1 --format dump", "add --raw");
    let no_registry =
        format!("barnabas consume ba1 --schema-registry-url http://127.0.0.1:{}", unused_ports());
    run(&user, 0, &format!("{no_registry} --format dump --raw"), "barnabas_dump");
    assert!(
        !run(&user, 1, &format!("{no_registry} --group-by a"), "needs the schema registry").contains("--raw")
    );
    run(&user, 0, "barnabas consume ba1 --group-by a --raw", "a record with a schema has no fields");
    run(&user, 1, "barnabas consume a1 --value-format int64", "does not have the chosen format");
    run(&user, 1, "barnabas consume --pattern a", "No topic");
    run(&user, 1, "barnabas consume a1 --count --follow", "--follow");
    wait_until(|| user.read("2.out").ends_with("{\"n\":4}\n"));
    node.stop();
}

#[test]
fn a_long_is_not_taken_for_another_topics_schema_id() {
    let user = User::new();
    let (node, addresses) = node_with_profile(&user, "--schema-registry");
    let registry = &addresses["schema_registry"];
    run(&user, 0, r#"barnabas topics create own own.dlq longs; echo '"long"' > key.avsc"#, "");
    run(
        &user,
        0,
        &format!("barnabas schemas register own-key --file key.avsc --schema-registry-url {registry}"),
        "",
    );
    let send = |topic: &str, key: &str| {
        run(
            &user,
            0,
            &format!(r"printf '\0\0\0\0{key}:v' | barnabas produce {topic} --raw --key-separator :"),
            "",
        )
    };
    // The first does not fit the schema 1, and the second names an unknown one.
    send("longs", r"\x01\x31\x2d\x00");
    send("longs", r"\x07\0\0\0");
    let keys = |topic: &str| run(&user, 0, &format!("barnabas consume {topic} --key-format auto"), "");
    assert_eq!(keys("longs"), "20000000\tv\n117440512\tv\n");
    for topic in ["own", "own.dlq", "longs"] {
        send(topic, r"\x01\x9b\xfc\x5c");
    }
    assert_eq!(keys("own"), "-761614\tv\n");
    assert!(keys("own.dlq").contains("could also be a number"));
    assert!(keys("longs").contains("26999900\tv\n"));
    run(&user, 0, "barnabas consume longs --json", r#""key_base64":"AAAAAAGb/Fw=""#);
    run(&user, 0, "barnabas consume longs --last 1 --key-format avro", "-761614");
    send("own", r"\x01\x31\x2d\x00");
    run(&user, 1, "barnabas consume own --keys", "does not fit its schema");
    run(&user, 1, "barnabas consume longs --group-by _key", "more likely a number");
    run(&user, 0, "barnabas produce longs --subject own-key --value 10000", "");
    run(&user, 0, "barnabas consume longs --last 1", "10000\n");
    run(
        &user,
        0,
        &format!("barnabas schemas register own-value --file key.avsc --schema-registry-url {registry}"),
        "",
    );
    let copy = r"printf '\0\0\0\0\x01\x9b\xfc\x5c:\0\0\0\0\x01\x02'";
    run(&user, 0, &format!("{copy} | barnabas produce longs --raw --key-separator :"), "");
    run(&user, 0, "barnabas consume longs --last 1 --json", r#""key":-761614"#);
    run(&user, 1, "barnabas consume --pattern '_.*'", "No topic");
    node.stop();
}

#[test]
fn a_replayed_record_hides_no_partition_from_the_last_ones() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create t --partitions 2 --config retention.ms=-1", "");
    let write = |partition: i32, times: &str| {
        let line = r#"'{"barnabas_dump":1,"timestamp":%s,"value":"%s"}\n'"#;
        let lines = format!("for n in {times}; do printf {line} $n $n; done");
        run(&user, 0, &format!("{lines} | barnabas produce t --partition {partition}"), "");
    };
    write(0, "10 16 1");
    write(1, "11 12 13 14 15");
    assert_eq!(run(&user, 0, "barnabas consume t --last 3", ""), "15\n16\n1\n");
    write(0, "2 3 4 5");
    assert_eq!(run(&user, 0, "barnabas consume t --last 2", ""), "15\n5\n");
    node.stop();
}

#[test]
fn times_are_checked_and_counted_and_a_filtered_dump_keeps_its_tombstones() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create t --partitions 1 --config retention.ms=-1", "");
    let line = r#"'{"barnabas_dump":1,"timestamp":%s000,"key":"%s","value":%s}\n'"#;
    let records = r#"61 a '"tea"' 999 b '"milk"' 5 c '"tea"' 62 b null 121 a null"#;
    run(&user, 0, &format!("printf {line} {records} | barnabas produce t"), "");
    let offsets = r#"| grep -o '"offset":[0-9]*' | cut -d: -f2 | xargs"#;
    for (flags, expected) in [
        ("--since 1970-01-01T00:01Z --until 1970-01-01T00:03Z --count", "3\n"),
        ("--until 1970-01-01T00:01Z --last 5", "tea\n"),
        (
            "--search-key a --bucket 1m --json",
            "{\"timestamp\":60000,\"count\":1}\n{\"timestamp\":120000,\"count\":1}\n",
        ),
        (
            "--search-key b --bucket 1h --group-by _key --group-by _partition",
            "COUNT  TIME                       _key  _partition\n2      1970-01-01T00:00:00+00:00  b     0\n",
        ),
        (&format!("--search tea --format dump {offsets}"), "0 2 4\n"),
        (&format!("--search milk --last 1 --format dump {offsets}"), "1 3\n"),
    ] {
        assert_eq!(run(&user, 0, &format!("TZ=UTC0 barnabas consume t {flags}"), ""), expected, "{flags}");
    }
    node.stop();
}

#[test]
fn a_file_decodes_records_without_a_schema_id() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    let files = r#"mkdir shop; echo '"long"' > key.avsc
        echo 'syntax = "proto3"; message City { string name = 1; }' > shop/city.proto
        echo 'syntax = "proto3"; import "shop/city.proto"; message O { City to = 2; } message P {}' > shop/o.proto"#;
    run(&user, 0, &format!("{files}; barnabas topics create t"), "");
    run(&user, 0, r"printf '\x12\x06\x0a\x04Kiel' | barnabas produce t --key 2 --format binary", "");
    let consume = "barnabas consume t --value-schema shop/o.proto --value-message O";
    let printed =
        run(&user, 0, &format!("{consume} --key-schema key.avsc --filter 'to.name == \"Kiel\"'"), "");
    assert_eq!(printed, "25\t{\"to\":{\"name\":\"Kiel\"}}\n");
    run(&user, 0, &format!("{consume} --group-by to.name"), "1      Kiel");
    run(&user, 1, "barnabas consume t --value-schema key.avsc", "7 bytes follow the Avro value");
    run(&user, 1, "barnabas consume t --value-schema shop/o.proto", "O, P. The flag is --value-message");
    run(&user, 1, "barnabas consume t --value-message O", "needs --value-schema");
    run(&user, 1, &format!("{consume} --raw"), "cannot be used with --raw");
    node.stop();
}

#[test]
fn a_group_commits_only_what_is_printed_or_filtered_out() {
    let user = User::new();
    let settings = "--override group.initial.rebalance.delay.ms=0 --override offsets.topic.num.partitions=1";
    let (node, _) = node_with_profile(&user, settings);
    run(&user, 0, "barnabas topics create t --partitions 1; seq 9 | barnabas produce t", "");
    let consume = |flags: &str| run(&user, 0, &format!("barnabas consume t --group g {flags}"), "");
    run(&user, 0, "barnabas consume t --group g | head -1", "the group gets them again");
    run(&user, 0, "barnabas consume t --group g --max 5 | head -1", "the group gets them again");
    run(&user, 0, "barnabas consume t --group g --max 1 | true", "the group gets them again");
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let into_socket = format!(
        "barnabas consume t --group g > /dev/tcp/127.0.0.1/{}",
        listener.local_addr().unwrap().port()
    );
    std::thread::spawn(move || listener.accept().unwrap().0.read_exact(&mut [0; 2]));
    run(&user, 141, &into_socket, "the group gets them again");
    assert_eq!(consume("--max 1 | { read a; echo $a; }"), "1\n");
    assert_eq!(consume("--max 2 --follow | head -2"), "2\n3\n");
    assert_eq!(consume("--max 1"), "4\n");
    run(&user, 1, "barnabas consume t --group g > /dev/full", "");
    assert_eq!(consume("--search 5 --max 1"), "5\n");
    assert_eq!(consume(""), "6\n7\n8\n9\n");
    assert_eq!(consume(""), "");
    let follower = user.launch("barnabas consume t --group g --follow --profile p", 2);
    run(&user, 0, "barnabas produce t --value followed", "");
    wait_until(|| user.read("2.out").contains("followed"));
    run(&user, 0, &format!("kill {}", follower.id()), "");
    run(&user, 0, "barnabas produce t --value last --partition 0", "");
    assert!(!consume("").contains("followed"));

    run(&user, 0, "barnabas produce t --value undecoded", "");
    run(&user, 0, r#"echo '"long"' > wrong.avsc"#, "");
    run(&user, 1, "barnabas consume t --group g --value-schema wrong.avsc --search e 2>&1", "stays before");
    run(&user, 1, "barnabas consume t --group g --value-schema wrong.avsc --search e 2>/dev/full", "");
    run(&user, 0, "barnabas groups describe g --table", "Empty");
    assert_eq!(consume(""), "undecoded\n");

    // An offset that is out of range is replaced, even if no record follows.
    run(&user, 0, "seq 2 | barnabas produce t; barnabas topics empty t", "");
    run(&user, 0, "barnabas consume t --group g 2>&1", "does not have the group's offset");
    assert_eq!(consume("2>&1"), "");
    for flag in ["--last 1", "--since 1h", "--until 1h", "--offset 1", "--partition 0", "--count"] {
        run(&user, 1, &format!("barnabas consume t --group g {flag}"), "--group cannot be used with");
    }
    node.stop();
}
