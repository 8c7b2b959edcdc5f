//! Mirrors one node to another, promotes the copy, and lets the old primary follow it.

use super::user::{Node, User, wait_until};

#[test]
fn a_topic_and_its_group_move_to_another_cluster_and_back() {
    let user = User::new();
    let nodes = ["a", "b"].map(|name| user.start(&format!("barnabas server --data {name}")));
    let [a, b] = nodes.each_ref().map(|node| format!("127.0.0.1:{}", node.port));
    let [at_a, at_b] = [&a, &b].map(|address| format!("--bootstrap-server {address}"));
    user.run(0, &format!("barnabas topics create orders --config retention.ms=987654321 {at_a}"));
    user.run(0, &format!("printf 'first\\nsecond\\n' | barnabas produce orders {at_a}"));
    user.run(0, &format!("barnabas groups reset g --topic orders --to-offset 1 --execute {at_a}"));

    user.expect(1, &format!("barnabas mirror create old --source {b} {at_b}"), "is this cluster");
    let create = format!("barnabas mirror create old --source {a} --topics orders {at_b}");
    user.expect(1, &format!("{create} --config topics.exlude=x"), "Did you mean topics.exclude?");
    user.expect(
        0,
        &format!("{create} --config security.protocol=PLAINTEXT --config ssl.key.password=canary"),
        "1 topic with 1 partition, 1 group",
    );
    assert!(!user.run(0, &format!("barnabas mirror status --json {at_b}")).contains("canary"));
    user.expect(1, &format!("echo early | barnabas produce orders {at_b}"), "is a mirror");
    user.expect(1, &format!("barnabas mirror delete old {at_b}"), "needs the mirror");
    user.expect(1, &format!("barnabas mirror promote old {at_b}"), "--all-topics");
    user.expect(0, &format!("barnabas mirror promote old --all-topics {at_b}"), "orders  0          2");
    user.expect(0, &format!("barnabas topics describe orders {at_b}"), "retention.ms=987654321");
    user.expect(0, &format!("barnabas groups describe g {at_b} | tr -s ' '"), "g orders 0 1 2 1");

    user.run(0, &format!("echo third | barnabas produce orders {at_b}"));
    user.run(0, &format!("echo late | barnabas produce orders {at_a}"));
    user.run(0, &format!("barnabas mirror create back --source {b} --topics orders {at_a}"));
    user.expect(1, &format!("barnabas mirror follow back --all-topics {at_a}"), "add --discard");
    user.expect(
        0,
        &format!("barnabas mirror follow back --all-topics --discard {at_a}"),
        "not in the source",
    );
    wait_until(|| user.run(0, &format!("barnabas consume orders {at_a}")).contains("first\nsecond\nthird\n"));
    user.expect(0, &format!("barnabas mirror verify back {at_a}"), "no difference");
    user.run(0, &format!("barnabas mirror delete old {at_b}"));
    for node in nodes {
        node.stop();
    }
}

#[test]
fn a_source_that_is_restored_from_an_older_copy_stops_the_mirror() {
    let user = User::new();
    let at = |node: &Node| format!("--bootstrap-server 127.0.0.1:{}", node.port);
    let destination = user.start("barnabas server --data b");
    let at_b = at(&destination);
    let source = user.start("barnabas server --data a");
    user.run(0, &format!("barnabas topics create t {0} && echo kept | barnabas produce t {0}", at(&source)));
    source.stop();
    user.run(0, "cp -a a older");

    let source = user.start("barnabas server --data a");
    user.run(
        0,
        &format!("echo lost | barnabas produce t {0} && echo lost | barnabas produce t {0}", at(&source)),
    );
    user.run(0, &format!("barnabas mirror create m --source 127.0.0.1:{} --topics t {at_b}", source.port));
    wait_until(|| user.run(0, &format!("barnabas consume t {at_b}")).contains("kept\nlost\nlost\n"));
    source.stop();

    // It gives the same offsets and the same leader epoch to other records.
    let source = user.start("barnabas server --data older");
    user.run(0, &format!("printf 'new\\nnew\\nnew\\n' | barnabas produce t {}", at(&source)));
    let alter = |node: &Node| format!("barnabas mirror alter m --source 127.0.0.1:{} {at_b}", node.port);
    user.expect(1, &alter(&destination), "the mirror was created for");
    user.run(0, &alter(&source));
    wait_until(|| {
        user.run(0, &format!("barnabas mirror status {at_b} || true")).contains("has lost records")
    });
    let follow = format!("barnabas mirror follow m --topic t --discard {at_b} | tr -s ' '");
    user.expect(0, &follow, "t 0 1 2 not in the source");
    wait_until(|| user.run(0, &format!("barnabas consume t {at_b}")).contains("kept\nnew\nnew\nnew\n"));
    source.stop();
    destination.stop();
}
