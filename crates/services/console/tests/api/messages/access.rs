//! Users, ACLs, quotas and tokens.

use client::{AclOperation, Cluster, Properties, ResourcePattern, ResourceType};
use serde_json::{Value, json};
use testkit::wait_until;

use super::{Site, refused};

const SCRAM: [(&str, &str); 4] = [
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
    ("listener.name.plaintext.scram-sha-256.sasl.jaas.config", MODULE),
    ("listener.name.plaintext.scram-sha-512.sasl.jaas.config", MODULE),
    ("delegation.token.secret.key", "a secret of the test"),
];
const MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";

fn logs_in(site: &Site, mechanism: &str, options: &str) -> bool {
    let properties = [
        ("bootstrap.servers", site.admin.cluster.config().bootstrap_servers.join(",")),
        ("security.protocol", "SASL_PLAINTEXT".to_owned()),
        ("sasl.mechanism", mechanism.to_owned()),
        ("sasl.jaas.config", MODULE.replace(';', &format!(" {options};"))),
    ];
    let cluster =
        Cluster::from_properties(&Properties::from(properties.map(|(key, value)| (key.to_owned(), value))));
    site.runtime.block_on(cluster.unwrap().refresh(Some(&[]))).is_ok()
}

#[test]
fn a_user_is_created_gets_a_new_password_and_is_deleted() {
    let site = Site::secured(&SCRAM);
    let user = |password: &str| json!({ "name": "a/b", "password": password });
    let works = |password: &str| {
        let options = format!(r#"username="a/b" password="{password}""#);
        ["SCRAM-SHA-256", "SCRAM-SHA-512"].map(|mechanism| logs_in(&site, mechanism, &options))
    };
    refused(&site.send("PUT", "/users", user("one")), 404, "does not exist");
    refused(&site.send("POST", "/users", user("")), 400, "password");
    assert_eq!(site.send("POST", "/users", user("one")).status, 201);
    wait_until(|| works("one") == [true; 2]);
    refused(&site.send("POST", "/users", user("two")), 409, "exists");
    assert_eq!(site.send("PUT", "/users", user("two")).status, 204);
    wait_until(|| works("two") == [true; 2]);
    assert_eq!(works("one"), [false; 2]);
    let listed = site.get("/metadata?path=/image/scram/SCRAM-SHA-512/a%252Fb").json;
    assert_eq!(listed["items"][0]["value"], r#"{"iterations":4096}"#);
    assert_eq!(site.send("DELETE", "/users?name=a%2Fb", Value::Null).status, 204);
    wait_until(|| site.get("/users").json["total"] == 0);
}

#[test]
fn a_token_logs_in_until_it_expires_and_lists_hide_its_secret() {
    let site = Site::secured(&SCRAM);
    refused(&site.send("POST", "/tokens", json!({ "renewers": ["bob"] })), 400, "User:ann");
    let token =
        site.send("POST", "/tokens", json!({ "renewers": ["User:bob"], "lifetime_ms": 3_600_000 })).json;
    let (id, hmac) = (token["id"].as_str().unwrap(), token["hmac"].as_str().unwrap());
    let options = format!(r#"username="{id}" password="{hmac}" tokenauth="true""#);
    wait_until(|| logs_in(&site, "SCRAM-SHA-256", &options));
    for path in ["/tokens", "/tokens?format=csv", "/metadata?path=/image/delegationToken"] {
        let text = site.get(path).text;
        assert!(text.contains(id) && text.contains("User:bob") && !text.contains(hmac), "{text}");
    }
    let renew =
        |user| site.web.user(user).post(&site.url(&format!("/tokens/renew?id={id}")), &Value::Null).status;
    assert_eq!([renew("ann"), renew("bob")], [404, 204]);
    assert_eq!(site.send("DELETE", &format!("/tokens?id={id}"), Value::Null).status, 204);
    wait_until(|| !logs_in(&site, "SCRAM-SHA-256", &options));
}

#[test]
fn acls_are_grouped_and_a_caller_without_rights_is_refused() {
    let site = Site::secured(&[]);
    for operation in [AclOperation::Write, AclOperation::Read] {
        site.allow("bob", operation, ResourcePattern::prefixed(ResourceType::Topic, "orders"));
    }
    wait_until(|| site.get("/acls?search=bob").json["items"][0]["operations"] == json!(["READ", "WRITE"]));
    assert_eq!(site.get("/tokens").json["unavailable"], "no_secret");
    let (user, quota) =
        (json!({ "name": "a", "password": "b" }), json!({ "entity": { "user": "a" }, "values": {} }));
    for (method, path, body) in [
        ("GET", "/acls", &Value::Null),
        ("GET", "/users", &Value::Null),
        ("POST", "/users", &user),
        ("PUT", "/users", &user),
        ("DELETE", "/users?name=a", &Value::Null),
        ("GET", "/quotas", &Value::Null),
        ("PATCH", "/quotas", &quota),
        ("GET", "/metadata?path=/quorum", &Value::Null),
        ("GET", "/metadata?path=/image/acls/byPrincipal", &Value::Null),
    ] {
        refused(&site.web.user("ann").send(method, &site.url(path), body.to_string().as_bytes()), 403, "");
    }
}

#[test]
fn quotas_change_one_by_one_and_an_open_cluster_says_what_it_lacks() {
    let site = Site::start();
    let entity = json!({ "client-id": null, "user": "ann" });
    let change = |values| site.send("PATCH", "/quotas", json!({ "entity": entity, "values": values }));
    assert_eq!(change(json!({ "producer_byte_rate": 1024, "request_percentage": 12.5 })).status, 204);
    assert_eq!(change(json!({ "producer_byte_rate": null })).status, 204);
    let expected = json!([{ "entity": entity, "values": { "request_percentage": 12.5 } }]);
    wait_until(|| site.get("/quotas").json["items"] == expected);
    assert!(site.get("/quotas?format=csv").text.contains("ann,<default>,,,,12.5,,"));
    assert_eq!(
        site.get("/metadata?path=/image/clientQuotas").json["items"][0]["name"],
        "user(ann)_clientId()"
    );
    refused(&change(json!({ "speed": 1 })), 400, "speed");
    assert_eq!(site.get("/acls").json["has_authorizer"], false);
    assert_eq!(site.get("/tokens").json["unavailable"], "no_login");
}
