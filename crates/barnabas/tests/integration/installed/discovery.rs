//! The commands find the registry and Connect of their own cluster, also for a user with only the ACLs of topics.

use super::user::{User, unused_ports, wait_until};

#[test]
fn an_ordinary_user_writes_with_schemas_and_is_told_when_that_fails() {
    let user = User::new();
    let port = unused_ports();
    user.run(0, &format!("barnabas secure --host localhost --port {port} --folder c"));
    let server = format!(
        "barnabas server c/node-1.properties --override barnabas.console.listener= \
         --override barnabas.schema.registry.listener=0.0.0.0:{} --override connect.listeners=http://127.0.0.1:0 \
         --override transaction.state.log.num.partitions=1 --override group.initial.rebalance.delay.ms=0",
        port + 2
    );
    let _node = user.launch(&server, 1);
    wait_until(|| user.read("1.out").contains("is ready"));
    let admin = |code, line: &str, part| {
        user.expect(code, &format!("barnabas {line} --command-config c/admin.properties"), part)
    };
    let shop = |code, line: &str, part| user.expect(code, &format!("barnabas {line} --profile shop"), part);
    admin(0, "users add shop <<< secret", "");
    admin(0, "topics create orders notes", "");
    admin(0, "acls allow shop --producer --consumer --topic orders --topic notes --group g", "");
    user.run(0, "barnabas profiles set shop --from-file c/admin.properties --user shop <<< secret");
    user.run(0, r#"echo '"long"' > long.avsc"#);

    shop(0, "schemas register orders-value --file long.avsc", "version 1");
    shop(0, "produce orders --value 4", "version 1 of orders-value");
    assert_eq!(shop(0, "consume orders", ""), "4\n");
    let log = user.read("1.out");
    assert!(!log.contains("on Topic:_schemas") && !log.contains("on Cluster:"), "{log}");
    shop(0, "produce orders --key k --tombstone", "Wrote 1 record to orders.");
    admin(0, "topics create news", "");
    admin(0, "acls allow shop --operation Describe --topic news", "");
    shop(1, "produce news --raw --value 4", "acls allow");
    // A URL that no broker announces gets neither the CA nor the login.
    shop(0, &format!("schemas list --schema-registry-url https://localhost:{}", port + 2), "orders-value");
    shop(1, &format!("schemas list --schema-registry-url https://localhost:{}/other", port + 2), "TLS");
    let list = format!("https://localhost:{},https://localhost:{}", port + 3, port + 2);
    shop(0, &format!("schemas list --schema-registry-url {list}"), "orders-value");

    user.run(0, "barnabas profiles set shop --config schema.registry.basic.auth.user.info=shop:wrong");
    shop(0, "produce orders --raw --value stray", "");
    assert!(!shop(1, "produce orders --value 5", "seem to have a schema").contains("-url"));
    user.run(0, r"printf '\0\0\0\0\1abc' > long");
    shop(0, "produce notes --raw --format binary --file long", "");
    assert!(!shop(1, "produce notes --value text", "use --raw").contains("seem to have"));
    shop(0, "produce notes --raw --value text", "");
    shop(0, "produce notes --value text", "written without a schema");
    shop(
        1,
        &format!("produce notes --value text --schema-registry-url https://localhost:{}", port + 2),
        "401",
    );

    admin(1, "connectors list", "not passed on without TLS");
    user.run(0, "echo '{topics: [name: orders]}' > cluster.yaml");
    wait_until(|| admin(0, "topics list", "").contains("barnabas-connect-configs"));
    admin(1, "apply cluster.yaml --delete topics", "Name a worker with --connect-url");
    shop(1, "connectors list", "'barnabas profiles set shop --share-login'");
    user.run(0, "barnabas profiles set shop --share-login");
    let grant = "acls allow shop --operation Describe --cluster";
    shop(1, "connectors list", grant);
    admin(0, grant, "");
    shop(1, "connectors delete c", "acls allow shop --operation Alter --cluster");
    shop(1, "schemas register t-value --file long.avsc", "acls allow shop --operation Write --topic t\n");
}

#[test]
fn a_team_may_name_a_worker_that_denies_it_access() {
    let user = User::new();
    let port = unused_ports();
    user.run(0, &format!("barnabas secure --host localhost --port {port} --folder c"));
    let worker = format!("https://localhost:{}", port + 2);
    let server = format!(
        "barnabas server c/node-1.properties --override barnabas.console.listener= \
         --override barnabas.schema.registry.listener= --override connect.listeners={worker} \
         --override group.initial.rebalance.delay.ms=0"
    );
    let _node = user.launch(&server, 1);
    wait_until(|| user.read("1.out").contains("is ready"));
    let admin = |line: &str| user.run(0, &format!("barnabas {line} --command-config c/admin.properties"));
    admin("users add shop <<< secret");
    admin("topics create shop.a shop.old");
    admin("acls allow shop --operation All --resource-pattern-type prefixed --topic shop.");
    admin(&format!("connectors list --connect-url {worker}"));
    user.run(0, "barnabas profiles set shop --from-file c/admin.properties --user shop <<< secret");
    user.run(0, "echo '{prefix: shop., topics: [name: shop.a]}' > shop.yaml");
    let apply =
        format!("barnabas apply shop.yaml --delete topics --connect-url {worker} --profile shop --var evn=a");
    assert!(user.expect(0, &apply, "- topic shop.old").contains("No file uses the variable evn"));
}

#[test]
fn an_announced_port_that_leads_to_another_cluster_is_refused() {
    let user = User::new();
    let port = unused_ports();
    let start = |flags: String, name| {
        let node = user.launch(&format!("barnabas --temporary {flags} > {name}"), name);
        wait_until(|| user.read(&name.to_string()).ends_with('\n'));
        let addresses: serde_json::Value = user.read(&name.to_string()).parse().unwrap();
        (node, format!("--bootstrap-server {}", addresses["bootstrap_servers"]))
    };
    let listener = "--override barnabas.schema.registry.listener";
    let (_first, first) = start(format!("{listener}=127.0.0.1:{port}"), 1);
    user.run(0, r#"echo '"long"' > long.avsc; echo host.name=127.0.0.1 > registry"#);
    let (_second, second) =
        start(format!("{listener}=127.0.0.2:{port} --override barnabas.schema.registry.file=registry"), 2);
    user.run(0, &format!("barnabas schemas register t-value --file long.avsc {first}"));
    user.expect(1, &format!("barnabas schemas delete t-value {second}"), "belongs to another cluster");
    user.expect(0, &format!("barnabas schemas list {first}"), "t-value");
}
