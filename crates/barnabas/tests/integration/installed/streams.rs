//! Kafka's Streams quick start with the demo, and a reset of that application.

use super::user::{Node, User, wait_until};

const RESET: &str = "barnabas kafka-streams-application-reset.sh --application-id streams-wordcount \
                     --input-topics streams-plaintext-input";

/// Starts the demo. Its output goes to the file of the port `number`.
fn start_demo(user: &User, flags: &str, number: u16) -> Node {
    let demo = user.launch(&format!("barnabas streams-demo word-count {flags}"), number);
    wait_until(|| user.read(&format!("{number}.out")).contains("Ctrl-C"));
    demo
}

fn demo_counts_again_after_a_reset(protocol: &str) {
    let user = User::new();
    let node = user.start("barnabas server --override group.streams.initial.rebalance.delay.ms=0");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    user.run(0, &format!("echo group.protocol={protocol} > 'my file'"));
    let flags = format!("{server} --command-config 'my file'");
    let demo = start_demo(&user, &flags, 1);
    user.expect(0, &format!("barnabas topics describe streams-wordcount-output {server}"), "=compact");
    let write = format!("barnabas console-producer {server} --topic streams-plaintext-input");
    user.run(0, &format!("echo 'Hello Kafka, hello!' | {write}"));
    let check_output = |runs: usize| {
        let printed = user.read("1.out");
        let read = printed.find("barnabas console-consumer").map(|start| printed[start..].trim()).unwrap();
        let counts =
            user.run(0, &format!("{read} --max-messages {} 2>/dev/null", 3 * runs).replace(&flags, &server));
        assert_eq!(counts, "hello\t1\nkafka\t1\nhello\t2\n".repeat(runs));
    };

    check_output(1);
    user.expect(1, &format!("{RESET} {server}"), "is still active");
    demo.stop();
    user.expect(0, &format!("{RESET} {server} --shift-by -1 --dry-run"), "Partition: 0 Offset: 0");
    let list = format!("barnabas topics list {server}");
    user.expect(0, &list, "-changelog");

    let other = "streams-wordcount-v2";
    user.run(0, &format!("barnabas topics create {other}-counts-changelog {server}"));
    let commit = "--reset-offsets --to-earliest --execute --topic streams-plaintext-input";
    user.run(0, &format!("barnabas kafka-consumer-groups {server} --group {other} {commit}"));

    // A killed instance stays in its group.
    drop(start_demo(&user, &flags, 2));
    user.expect(0, &format!("{RESET} {server} --force --dry-run"), "Force deleting");
    user.expect(0, &format!("{RESET} {server} --force"), "Force deleting");
    wait_until(|| !user.run(0, &list).contains("streams-wordcount-K"));
    user.expect(0, &list, other);
    let demo = start_demo(&user, &flags, 3);
    check_output(2);
    demo.stop();
}

#[test]
fn demo_counts_again_after_the_reset_of_a_classic_group() {
    demo_counts_again_after_a_reset("classic");
}

#[test]
fn demo_counts_again_after_the_reset_of_a_streams_group() {
    demo_counts_again_after_a_reset("streams");
}
