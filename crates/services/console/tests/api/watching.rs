//! History and alerts, with receivers that the test runs.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use client::messages::create_topics_request::CreatableTopic;
use client::{Acl, AclOperation, Admin, Producer, ProducerRecord, ResourcePattern};
use console::{Alerts, Watching};
use serde_json::{Value, json};
use testkit::{TestNode, Web, wait_until};

const DEADLINE: Duration = Duration::from_secs(120);

/// Answers with each of `answers` in turn, and then with the last one. Returns its URL, and each request's line and body.
fn webhook(answers: &'static [(u16, &str)]) -> (String, Receiver<(String, Value)>) {
    let (listener, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let url = format!("http://{}/hook?key=1", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for (index, socket) in listener.incoming().enumerate() {
            let mut reader = BufReader::new(socket.unwrap());
            let head: Vec<String> =
                (&mut reader).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let body = serde_json::from_reader((&mut reader).take(length.unwrap())).unwrap();
            let _ = sender.send((head[0].clone(), body));
            let (status, text) = answers[index.min(answers.len() - 1)];
            write!(reader.get_mut(), "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{text}", text.len())
                .unwrap();
        }
    });
    (url, requests)
}

/// Takes one e-mail, and returns all that its sender has said.
fn mail_server() -> (u16, Receiver<String>) {
    let (listener, (sender, mails)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let mut socket = listener.accept().unwrap().0;
        let (mut said, mut is_data) = (String::new(), false);
        socket.write_all(b"220 ready\r\n").unwrap();
        for line in BufReader::new(socket.try_clone().unwrap()).lines().map_while(Result::ok) {
            said += &format!("{line}\n");
            let answer = match line.as_str() {
                "." => "250 taken\r\n",
                _ if is_data => continue,
                "DATA" => "354 go on\r\n",
                line if line.starts_with("EHLO") => "250-test\r\n250 AUTH PLAIN\r\n",
                line if line.starts_with("AUTH") => "235 welcome\r\n",
                _ => "250 ok\r\n",
            };
            is_data = line == "DATA";
            let _ = socket.write_all(answer.as_bytes());
            if line == "." {
                sender.send(said.clone()).unwrap();
            }
        }
    });
    (port, mails)
}

fn watched(node: &TestNode, file: &str, history_folder: Option<&std::path::Path>) -> Web {
    let web = Web::serve(console::routes(), node);
    let alerts = Some(Alerts::parse(file.as_bytes()).unwrap());
    let watching = Watching {
        history_folder: history_folder.map(Into::into),
        records_history: true,
        alerts,
        node_id: Some(1),
    };
    console::watch(&web.gateway, watching).unwrap();
    web
}

#[test]
fn a_silent_topic_is_told_until_it_arrives_and_again_when_it_is_over() {
    let (node, folder) = (TestNode::secured(&[]), tempfile::tempdir().unwrap());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let cluster = runtime.block_on(node.cluster());
    let topic = CreatableTopic {
        name: "orders".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    runtime.block_on(Admin::new(cluster.clone()).create_topics(vec![topic])).unwrap();
    let (url, requests) = webhook(&[(503, ""), (200, "")]);
    let (broken, _) = webhook(&[(404, "")]);
    let file = format!(
        "receiver.a.type=slack\nreceiver.a.url={broken}\ninterval.ms=100\nreceiver.ops.type=webhook\nreceiver.ops.url={url}\n\
         rule.quiet.type=silent\nrule.quiet.topics=ord*\nrule.quiet.minutes=0"
    );
    let web = watched(&node, &file, Some(folder.path()));
    let next = || requests.recv_timeout(DEADLINE).unwrap().1;
    for _refused_then_taken in 0..2 {
        let body = next();
        assert!(
            body["text"].as_str().unwrap().contains("[Firing] quiet: topic orders gets no records"),
            "{body}"
        );
    }
    let (admin, alerts) = (web.user("admin"), "/api/clusters/test/alerts");
    wait_until(|| admin.get(alerts).json["items"][0]["told"] == "ops");
    let receivers = admin.get(&format!("{alerts}/settings")).json["receivers"].take();
    assert!(receivers[0]["failure"].as_str().unwrap().contains("404") && receivers[1]["failure"].is_null());
    assert_eq!(web.user("ann").get(alerts).status, 403);
    let right = Acl::allow("User:ann", AclOperation::Describe, ResourcePattern::cluster());
    runtime.block_on(Admin::new(cluster.clone()).create_acls(&[right])).unwrap();
    wait_until(|| web.user("ann").get(alerts).json["total"] == 0);
    runtime.block_on(async {
        let record =
            ProducerRecord { topic: "orders".into(), value: Some("tea".into()), ..Default::default() };
        Producer::new(cluster, Default::default()).send(record).await.unwrap().wait().await.unwrap();
    });
    assert_eq!(next()["state"], "resolved");

    let history = "/api/clusters/test/history?topic=orders&range=7d";
    wait_until(|| {
        admin.get(history).json["series"]["bytes"]
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it.as_f64() > Some(0.0))
    });
    assert_eq!(admin.get("/api/clusters/test/history").json["series"]["brokers"][0], 1.0);
    let of_broker = "/api/clusters/test/history?broker=1";
    wait_until(|| {
        let series = admin.get(of_broker).json["series"].take();
        let is_drawn = |name: &&str| {
            series[name].as_array().into_iter().flatten().any(|value| value.as_f64() > Some(0.0))
        };
        ["bytes", "disk_used", "memory_bytes"].iter().all(is_drawn)
    });
    assert!(admin.get("/api/clusters/test/history?broker=2").json["series"]["memory_bytes"].is_null());
    for path in [history, "/api/clusters/test/history?group=g"] {
        assert_eq!(web.user("ann").get(path).status, 403, "{path}");
    }
}

#[test]
fn the_test_button_speaks_to_each_kind_of_receiver() {
    let node = TestNode::secured(&[]);
    let (url, requests) = webhook(&[(200, r#"{"errcode": 0, "code": 0}"#)]);
    let (refusing, _) = webhook(&[(200, r#"{"errcode": 93000, "errmsg": "invalid webhook url"}"#)]);
    let (port, mails) = mail_server();
    let mut file = format!(
        "receiver.dingtalk.secret=s\nreceiver.feishu.secret=s\nreceiver.bad.type=wechat\nreceiver.bad.url={refusing}\n\
         receiver.mail.type=email\nreceiver.mail.server=127.0.0.1:{port}\nreceiver.mail.tls=none\nreceiver.mail.user=u\n\
         receiver.mail.password=p\nreceiver.mail.from=a@example.com\nreceiver.mail.to=b@example.com\n"
    );
    let kinds = [
        ("slack", "/blocks/0/text/text"),
        ("dingtalk", "/text/content"),
        ("wechat", "/text/content"),
        ("feishu", "/content/text"),
    ];
    file.extend(kinds.map(|(kind, _)| format!("receiver.{kind}.type={kind}\nreceiver.{kind}.url={url}\n")));
    let web = watched(&node, &file, None);
    let test =
        |user, name: &str| web.user(user).post("/api/clusters/test/alerts/test", &json!({"receiver": name}));
    for (kind, pointer) in kinds {
        assert_eq!(test("admin", kind).status, 204, "{kind}");
        let (line, body) = requests.recv_timeout(DEADLINE).unwrap();
        assert!(
            body.pointer(pointer).unwrap().as_str().unwrap().starts_with("Barnabas test alert"),
            "{body}"
        );
        assert_eq!(
            line.contains("?key=1&timestamp=") && line.contains("&sign="),
            kind == "dingtalk",
            "{line}"
        );
        assert_eq!(body.get("sign").is_some(), kind == "feishu", "{body}");
    }
    assert_eq!(test("admin", "mail").status, 204);
    let mail = mails.recv_timeout(DEADLINE).unwrap();
    for line in ["AUTH PLAIN AHUAcA==", "RCPT TO:<b@example.com>", "Subject: Barnabas test alert for test"] {
        assert!(mail.contains(line), "{mail}");
    }
    assert!(
        mail.lines().any(|line| line.starts_with("Message-ID: <") && line.ends_with("@example.com>")),
        "{mail}"
    );
    let refused = test("admin", "bad");
    assert!(refused.status == 502 && refused.text.contains("93000"), "{}", refused.text);
    assert_eq!(test("ann", "slack").status, 403);
    assert!(!web.user("admin").get("/api/clusters/test/alerts/settings").text.contains("127.0.0.1"));
}

#[test]
fn a_changed_file_is_in_force_and_a_broken_one_is_not() {
    let node = TestNode::start_with(&[]);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("alerts");
    let (url, requests) = webhook(&[(200, "")]);
    let write = |rules: &str| {
        let draft = folder.path().join("draft");
        std::fs::write(
            &draft,
            format!("interval.ms=100\nreceiver.ops.type=webhook\nreceiver.ops.url={url}\n{rules}"),
        )
        .unwrap();
        std::fs::rename(draft, &path).unwrap();
    };
    write("rule.down.type=offline");
    let web = Web::serve(console::routes(), &node);
    let watching = Watching { alerts: Some(Alerts::read(&path).unwrap()), ..Watching::default() };
    console::watch(&web.gateway, watching).unwrap();
    let topic =
        CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { Admin::new(node.cluster().await).create_topics(vec![topic]).await }).unwrap();
    let rule = |name: &str| format!("rule.{name}.type=silent\nrule.{name}.topics=t\nrule.{name}.minutes=0\n");
    let next = || requests.recv_timeout(DEADLINE).unwrap().1["text"].to_string();
    write(&rule("first"));
    assert!(next().contains("[Firing] first"));
    write("rule.first.type=quiet");
    let settings = || web.get("/api/clusters/test/alerts/settings").json;
    let refused = settings();
    assert!(refused["file_error"].as_str().unwrap().contains("rule.first.type"), "{refused}");
    assert_eq!(refused["rules"][0]["name"], "first");
    write(&(rule("first") + &rule("second")));
    let text = next();
    assert!(text.contains("[Firing] second") && !text.contains("first"), "{text}");
    assert_eq!(settings()["is_file_refused"], false);
}
