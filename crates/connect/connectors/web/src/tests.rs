//! Keys, documents and mappings. The tests with servers are in `compat/connectors`.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use connect_api::testing::{SinkTest, properties, run};
use connect_api::{
    Config, ConfigDef, ConfigError, Data, Decimal, ErrorKind, Map, Origin, Record, SchemaBuilder,
    SinkConnector, SinkRecord, SourceConnector, Struct, TimestampType, TopicPartition, Type, Value,
};
use serde_json::json;

use crate::poll::HttpSource;
use crate::search::action::Action;
use crate::search::document::{Document, Style, members};
use crate::search::mapping::mapping;
use crate::search::server::node_url;
use crate::search::settings::{Settings, index_name};
use crate::search::{ElasticsearchSink, OpenSearchSink};
use crate::sink::{self, AivenHttpSink, ConfluentHttpSink};
use crate::webhook::WebhookSource;

pub fn config(definition: &ConfigDef, pairs: &[(&str, &str)]) -> Config {
    definition.parse(&properties(pairs)).unwrap()
}

pub fn at(offset: i64, record: Record) -> SinkRecord {
    let partition = TopicPartition { topic: record.topic.clone(), partition: 0 };
    SinkRecord {
        record,
        origin: Origin { partition, offset, timestamp_type: TimestampType::CreateTime },
        raw: None,
    }
}

/// Each row has keys, with blanks between them, and a part of the error. No error may show `s3cret`.
fn check_refusals(
    definition: ConfigDef,
    validate: impl AsyncFn(&Config) -> Vec<ConfigError>,
    base: &str,
    rows: &[(&str, &str)],
) {
    let errors = |keys: &str| {
        let pairs: Vec<_> =
            base.split(' ').chain(keys.split(' ')).filter_map(|pair| pair.split_once('=')).collect();
        definition
            .parse(&properties(&pairs))
            .map_or_else(|error| vec![error], |config| run(validate(&config)))
    };
    assert!(errors("").is_empty(), "{:?}", errors(""));
    for (keys, expected) in rows {
        let message = errors(keys).pop().map(|error| error.message).unwrap_or_default();
        assert!(message.contains(expected) && !message.contains("s3cret"), "{keys}: {message}");
    }
}

#[test]
fn the_search_sinks_refuse_what_cannot_work() {
    let rows = [
        ("connection.url=ftp://a:s3cret@localhost", "must be a URL"),
        ("connection.username=ann", "needs connection.password"),
        ("connection.api.key=s3cret\n1", "one line"),
        ("elastic.https.ssl.truststore.location=ca.jks", "https://"),
        ("data.stream.type=logs", "needs data.stream.dataset"),
        ("data.stream.type=logs data.stream.dataset=a write.method=upsert", "only appends"),
        ("external.resource.usage=INDEX", "or neither"),
        ("external.resource.usage=INDEX topic.to.external.resource.mapping=a:b,a:c", "once for each topic"),
        ("topic.index.map=a", "once for each topic"),
        ("topic.index.map=a:b data.stream.type=logs data.stream.dataset=a", "only plain indices"),
        ("kerberos.user.principal=ann", "no Kerberos"),
    ];
    check_refusals(
        ElasticsearchSink::config_def(),
        ElasticsearchSink::validate,
        "connection.url=localhost:9200",
        &rows,
    );
    let rows = [
        ("index.write.method=upsert key.ignore.id.strategy=none", "needs the id"),
        ("connection.trust.all.certificates=true", "trust store"),
    ];
    let base = "connection.url=http://localhost:9200 connection.trust.all.certificates=false";
    check_refusals(OpenSearchSink::<4>::config_def(), OpenSearchSink::<4>::validate, base, &rows);
}

#[test]
fn the_http_connectors_refuse_what_cannot_work() {
    let rows = [
        ("http.api.url=http://localhost${key}/s3cret", "only in its path"),
        ("http.api.url=http://localhost:${key}", "only in its path"),
        ("headers=s3cret", "name:value"),
        ("headers=Content-Length:1", "not allowed"),
        ("auth.type=OAUTH2", "needs oauth2.token.url"),
        ("https.ssl.enabled=true", "https://"),
        ("retry.on.status.codes=500-400", "ranges"),
        ("regex.patterns=a~b regex.replacements=c", "one item for each"),
        ("oauth2.jwt.enabled=true", "no JWT"),
    ];
    let base = "http.api.url=http://localhost/${key} oauth2.jwt.enabled=false oauth2.jwt.keystore.type=JKS";
    check_refusals(ConfluentHttpSink::config_def(), ConfluentHttpSink::validate, base, &rows);
    let rows =
        [("http.headers.authorization=s3cret", "type=static"), ("http.proxy.host=localhost", "needs a port")];
    check_refusals(AivenHttpSink::config_def(), AivenHttpSink::validate, "http.url=http://localhost", &rows);
    let rows = [
        ("entity.names=", "Set entity.names"),
        ("http.request.parameters=a=${page}", "${page}"),
        ("http.request.body=a", "=POST"),
        ("http.initial.offset=x", "an integer"),
        ("http.offset.mode=CHAINING", "needs http.offset.json.pointer"),
        ("http.response.data.json.pointer=items", "begins with /"),
    ];
    check_refusals(
        HttpSource::config_def(),
        HttpSource::validate,
        "url=http://localhost entity.names=a",
        &rows,
    );
    let rows = [
        ("webhook.secret=", "needs webhook.secret"),
        ("webhook.auth.type=none", "does not check"),
        ("webhook.ssl.client.auth=required", "ssl.keystore"),
    ];
    check_refusals(
        WebhookSource::config_def(),
        WebhookSource::validate,
        "topic=a webhook.port=1 webhook.secret=s3cret",
        &rows,
    );
}

#[test]
fn topics_become_the_indices_of_the_originals() {
    for (topic, index) in
        [("Orders", "orders"), ("_a", "a"), ("-a", "a"), ("a:b", "a_b"), (".", "dot"), ("..", "dotdot")]
    {
        assert_eq!(index_name(topic), index);
    }
    assert_eq!(index_name(&"é".repeat(200)).len(), 254);
}

#[test]
fn the_old_map_names_indices_and_entries_without_a_topic_are_told() {
    let keys = [("connection.url", "localhost"), ("topics", "a, c"), ("topic.index.map", "a:Sales, b:other")];
    let config = config(&ElasticsearchSink::config_def(), &keys);
    let mut settings = Settings::new(&config);
    settings.read_index_map(&config).unwrap();
    assert_eq!(["a", "c"].map(|topic| settings.index_of(topic).unwrap()), ["sales", "c"]);
    let warnings = run(ElasticsearchSink::validation_warnings(&config));
    assert!(matches!(&warnings[..], [old, unread] if old.contains("old key") && unread.contains(r#""b""#)));
}

#[test]
fn topics_that_share_an_index_do_not_share_ids() {
    let keys = [("connection.url", "localhost"), ("key.ignore", "true")];
    let settings = Settings::new(&config(&ElasticsearchSink::config_def(), &keys));
    let mut record = at(7, Record::new("east".into(), 1));
    record.record.topic = "all".into();
    let action = Action::new(&settings, &record).unwrap().unwrap();
    assert_eq!((&*action.index, action.id.as_deref()), ("all", Some("east+0+7")));
}

#[test]
fn tls_holds_for_every_spelling_of_a_node() {
    for text in ["localhost:1", "http://localhost:1", "HTTP://localhost:1", "HTTPS://localhost:1"] {
        assert_eq!(node_url(text, true).unwrap().as_str(), "https://localhost:1/");
    }
}

#[test]
fn a_variable_keeps_its_date_and_a_huge_one_makes_the_record_bad() {
    let url = |url, headers, key: Value| {
        let keys = [("http.api.url", url), ("headers", headers)];
        let mut plan = sink::confluent::read(&config(&ConfluentHttpSink::config_def(), &keys)).unwrap();
        let record = Record::new("t".into(), "").with_key(Data::schemaless(key));
        plan.piece(&record, &connect_api::Health::default())
            .map(|(head, _)| head.url.path().replace("%3A", ":"))
            .map_err(|error| error.kind())
    };
    for (key, path) in [
        (Value::Date(-1), "/1969-12-31"),
        (Value::Timestamp(-1), "/1969-12-31T23:59:59.999Z"),
        (Value::Timestamp(86_400_000), "/1970-01-02T00:00:00.000Z"),
        (Value::Time(1), "/00:00:00.001Z"),
    ] {
        assert_eq!(url("http://localhost/${key}", "", key).unwrap(), path);
    }
    let huge = || Value::from("a".repeat(200_000));
    assert_eq!(url("http://localhost/${key}", "", huge()), Err(ErrorKind::Data));
    assert_eq!(url("http://localhost/", "a:${key}", huge()), Err(ErrorKind::Data));
}

#[test]
fn a_document_suits_its_mapping() {
    let map = |keys: Type| {
        SchemaBuilder::map(connect_api::Schema::of(keys), connect_api::Schema::of(Type::Boolean))
    };
    let schema = SchemaBuilder::structure()
        .field("price", SchemaBuilder::decimal(2))
        .field("at", SchemaBuilder::timestamp())
        .field("stock", SchemaBuilder::new(Type::Int16).optional().default_value(7i16))
        .field("names", map(Type::String))
        .field("numbers", map(Type::Int32))
        .build();
    let values = vec![
        "12.50".parse::<Decimal>().unwrap().into(),
        Value::Timestamp(5),
        Value::Null,
        Map::from_iter([("a", true)]).into(),
        Map::from_iter([(1, true)]).into(),
    ];
    let data = Data::from(Struct::from_values(schema.clone(), values));
    let entry = r#"[{"key":1,"value":true}]"#;
    for (style, price, names, numbers) in [
        (Style::CompactMaps, "12.50", r#"{"a":true}"#, entry),
        (Style::MapsAsEntries, "12.50", r#"[{"key":"a","value":true}]"#, entry),
        (Style::Converter, r#""BOI=""#, r#"{"a":true}"#, "[[1,true]]"),
    ] {
        let mut out = Vec::new();
        Document { out: &mut out, style, maps_new_dates: false }
            .object(members(&data).unwrap(), &json!(null))
            .unwrap();
        let expected =
            format!(r#"{{"price":{price},"at":5,"stock":null,"names":{names},"numbers":{numbers}}}"#);
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
    let expected = json!({"properties": {
        "price": {"type": "double"},
        "at": {"type": "date"},
        "stock": {"type": "short"},
        "names": {"type": "object"},
        "numbers": {"properties": {"key": {"type": "integer"}, "value": {"type": "boolean"}}},
    }});
    assert_eq!(mapping(&schema, Style::CompactMaps), expected);
}

#[test]
fn a_timestamp_as_text_is_mapped_as_a_date() {
    let time = SchemaBuilder::new(Type::String).name("io.debezium.time.ZonedTimestamp");
    let schema = SchemaBuilder::structure().field("at", time).build();
    let own = mapping(&schema, Style::CompactMaps);
    assert_eq!(own, json!({"properties": {"at": {"type": "date"}}}));
    let older = json!({"properties": {"at": {"type": "text"}}});
    for (text, mapping, expected) in [
        ("2026-01-31T09:30:00.123456Z", &own, r#""2026-01-31T09:30:00.123456Z""#),
        ("infinity", &own, "9223372036825200000"),
        ("-infinity", &own, "-9223372036832400000"),
        ("infinity", &older, r#""infinity""#),
    ] {
        let data = Data::from(Struct::from_values(schema.clone(), vec![text.into()]));
        let mut out = Vec::new();
        Document { out: &mut out, style: Style::CompactMaps, maps_new_dates: false }
            .object(members(&data).unwrap(), mapping)
            .unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), format!(r#"{{"at":{expected}}}"#));
    }
}

/// The listener is the proxy, and the server behind it too.
#[test]
fn a_request_goes_through_the_proxy() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let proxy = std::thread::spawn(move || {
        let socket = listener.accept().unwrap().0;
        let mut lines = BufReader::new(&socket).lines().map(Result::unwrap);
        [(); 2].map(|()| {
            let head: Vec<_> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
            (&socket).write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
            head.join("\n")
        })
    });
    let keys = [
        ("http.api.url", &*format!("http://127.0.0.1:{port}/a")),
        ("http.proxy.host", "127.0.0.1"),
        ("http.proxy.port", &port),
        ("http.proxy.user", "ann"),
        ("http.proxy.password", "a@b"),
    ];
    run(async {
        SinkTest::start::<ConfluentHttpSink>(&keys).await?.put([Record::new("t".into(), "")]).await
    })
    .unwrap();
    let [tunnel, request] = proxy.join().unwrap();
    assert!(tunnel.starts_with("CONNECT ") && tunnel.contains("Basic YW5uOmFAYg=="), "{tunnel}");
    assert!(request.starts_with("POST /a ") && !request.contains("Basic"), "{request}");
}

/// Tests the connection to a server that sends one response. Returns the request's first line, and the outcome.
fn connection_test(
    definition: ConfigDef,
    test: impl AsyncFn(&Config) -> connect_api::Result<Option<String>>,
    keys: &str,
    (status, body): (u16, &'static str),
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let keys = keys.replace("URL", &format!("http://{}", listener.local_addr().unwrap()));
    let server = std::thread::spawn(move || {
        let socket = listener.accept().unwrap().0;
        let lines = BufReader::new(&socket).lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        write!(&socket, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        head[0].clone()
    });
    let pairs: Vec<_> = keys.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    let outcome = run(test(&config(&definition, &pairs)));
    format!("{} {:?}", server.join().unwrap(), outcome.map_err(|error| error.to_string()))
}

#[test]
fn connection_tests_write_nothing_and_say_what_has_worked() {
    let search = |response| {
        connection_test(
            ElasticsearchSink::config_def(),
            ElasticsearchSink::test_connection,
            "connection.url=URL",
            response,
        )
    };
    let sink = |response| {
        connection_test(
            ConfluentHttpSink::config_def(),
            ConfluentHttpSink::test_connection,
            "http.api.url=URL/a/${key}",
            response,
        )
    };
    let source = |response| {
        let keys = "url=URL/${offset} topic.name.pattern=t http.offset.mode=SIMPLE_INCREMENTING";
        connection_test(HttpSource::config_def(), HttpSource::test_connection, keys, response)
    };
    for (found, start, part) in [
        (search((200, r#"{"version":{"number":"8.1.0"}}"#)), "GET / HTTP/1.1 Ok", "version 8.1.0"),
        (search((200, "<html>")), "GET / HTTP/1.1 Err", "not as Elasticsearch"),
        (search((401, "")), "GET / HTTP/1.1 Err", "401"),
        (search((403, "")), "GET / HTTP/1.1 Ok", "hides its version"),
        (sink((405, "")), "HEAD /a/ HTTP/1.1 Ok", "the sink's POST requests"),
        (sink((401, "")), "HEAD /a/ HTTP/1.1 Err", "Check the credentials"),
        (source((200, "[{}, {}]")), "GET /0 HTTP/1.1 Ok", "response: 2."),
        (source((200, "<html>")), "GET /0 HTTP/1.1 Err", "is not JSON"),
    ] {
        assert!(found.starts_with(start) && found.contains(part), "{found}");
    }
}
