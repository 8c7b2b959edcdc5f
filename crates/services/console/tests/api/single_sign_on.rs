//! Single sign-on with a mock provider and a real node. The browser reaches the console through a proxy that ends TLS.

mod provider;

use std::time::Duration;

use gateway::{Options, Target};
use provider::{Provider, REDIRECT_URL, SECRET, now};
use serde_json::{Value, json};
use testkit::identity_provider::Key;
use testkit::{Answer, TestNode, Web};
use url::Url;

const PAGE: &str = "https://console.test/ui/topics?search=a";
const TOPICS: &str = "/api/clusters/test/topics";
/// Only a user with rights on the cluster may read it.
const ACLS: &str = "/v3/clusters/test/acls";
/// The `expires_in` that makes the console refresh at once. The token's `exp` is far away, so no test races with it.
const SHORT_SECONDS: f64 = 0.05;

struct Site {
    provider: Provider,
    node: TestNode,
}

impl Site {
    fn start() -> Site {
        let provider = Provider::start();
        let jaas = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
        let node = TestNode::secured(&[
            ("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
            ("listener.name.plaintext.oauthbearer.sasl.jaas.config", jaas),
            ("sasl.oauthbearer.jwks.endpoint.url", &format!("{}/keys", provider.issuer)),
            ("sasl.oauthbearer.expected.issuer", &provider.issuer),
            ("sasl.oauthbearer.expected.audience", "kafka"),
            ("sasl.oauthbearer.sub.claim.name", "name"),
        ]);
        Site { provider, node }
    }

    /// `more` replaces lines of the right settings.
    fn console(&self, more: &str) -> Web {
        let text = format!(
            "bootstrap.servers={}\nsecurity.protocol=SASL_PLAINTEXT\noidc.issuer.url={}\noidc.client.id=console\n\
             oidc.client.secret={SECRET}\noidc.redirect.url={REDIRECT_URL}\nsasl.oauthbearer.sub.claim.name=name\n\
             sasl.oauthbearer.expected.audience=kafka\n{more}",
            self.node.bootstrap(),
            self.provider.issuer
        );
        let mut target = Target::new("test", client::parse_properties(text.as_bytes()).unwrap()).unwrap();
        target.trust_time = Duration::ZERO;
        // A sign-in changes nothing in the cluster.
        let options = Options { is_read_only: true, ..Options::default() };
        Web::serve_with(console::routes(), vec![target], options)
    }
}

fn with_cookie(web: &Web, answer: &Answer) -> Web {
    let line = answer.headers["set-cookie"].to_str().unwrap();
    assert!(line.ends_with("HttpOnly; SameSite=Strict; Secure") && line.len() < 400, "{line}");
    web.header("cookie", &format!("other=1; {}", line.split(';').next().unwrap()))
}

/// Goes to the provider. Returns the browser with its cookie, and the parameters with which it comes back.
fn authorize(web: &Web, page: &str) -> Result<(Web, Value), String> {
    let started = web.post("/api/sso/start", &json!({"cluster": "test", "page": page}));
    let mut at_provider = web.clone();
    at_provider.url = started.json["url"].as_str().ok_or(&started.text)?.to_owned();
    let back = Url::parse(at_provider.get("").headers["location"].to_str().unwrap()).unwrap();
    Ok((with_cookie(web, &started), Value::from_iter(back.query_pairs())))
}

fn sign_in(web: &Web) -> Result<Web, String> {
    let (browser, response) = authorize(web, PAGE)?;
    let finished = browser.post("/api/sso/finish", &response);
    assert_eq!(finished.json["url"].as_str().ok_or(&finished.text)?, "/ui/topics?search=a");
    Ok(with_cookie(web, &finished))
}

#[track_caller]
fn assert_refused(web: &Web, expected: &str) {
    let message = sign_in(web).err().unwrap_or_else(|| panic!("no failure with {expected}"));
    assert!(message.contains(expected) && !message.contains(SECRET), "{expected}: {message}");
}

fn after_expiry(web: &Web) -> Answer {
    std::thread::sleep(Duration::from_secs_f64(SHORT_SECONDS));
    web.get(TOPICS)
}

#[test]
fn the_acls_of_the_signed_in_user_decide_until_the_sign_out() {
    let site = Site::start();
    let web = site.console("");
    assert_eq!(web.get("/api/me").json["clusters"][0]["has_single_sign_on"], true);
    let carl = sign_in(&web).unwrap();
    assert_eq!(carl.get("/api/me").json["principal"], "User:carl");
    assert_eq!((web.get(TOPICS).status, carl.get(TOPICS).status, carl.get(ACLS).status), (401, 200, 403));

    let signed_out = carl.send("POST", "/api/logout", b"");
    let url = Url::parse(signed_out.json["url"].as_str().unwrap()).unwrap();
    let query = Value::from_iter(url.query_pairs());
    assert_eq!((url.path(), &query["post_logout_redirect_uri"]), ("/logout", &json!(REDIRECT_URL)));
    assert!(query["id_token_hint"].is_string());
    assert_eq!(carl.get(TOPICS).status, 401);

    // Tokens of 50 KB fit neither a cookie nor a URL. The provider's clock is two minutes ahead.
    let groups = Vec::from_iter((0..1000).map(|index| format!("a-group-with-a-long-name-number-{index}")));
    site.provider.realm().access_claims = json!({"name": "admin", "groups": groups, "iat": now() + 120});
    site.provider.realm().id_claims = json!({"groups": groups, "iat": now() + 120});
    let admin = sign_in(&web).unwrap();
    assert_eq!(admin.get(ACLS).status, 200);
    assert!(admin.send("POST", "/api/logout", b"").json["url"].as_str().unwrap().len() < 200);
}

#[test]
fn only_the_browser_that_began_a_sign_in_can_finish_it_and_only_once() {
    let site = Site::start();
    let web = site.console("");
    let (first, response) = authorize(&web, "https://console.test//other.test/").unwrap();
    let (second, other_response) = authorize(&web, PAGE).unwrap();
    let changed = |name: &str, value: &Value| {
        let mut response = response.clone();
        response[name] = value.clone();
        response
    };
    for (browser, response, expected) in [
        (&web, response.clone(), "began in another browser"),
        (&second, response.clone(), "began in another browser"),
        (&first, changed("code", &other_response["code"]), "invalid_grant"),
        (&first, changed("iss", &json!("https://other.test")), "does not come from"),
        (&first, changed("iss", &Value::Null), "does not come from"),
        (&first, changed("error", &json!("invalid_scope")), "Check oidc.scope"),
    ] {
        let answer = browser.post("/api/sso/finish", &response);
        assert!(answer.status == 401 && answer.text.contains(expected), "{expected}: {answer:?}");
    }
    assert_eq!(first.header("sec-fetch-site", "cross-site").post("/api/sso/finish", &response).status, 403);
    assert_eq!(first.post("/api/sso/finish", &response).json["url"], "/ui/");
    assert_eq!(first.post("/api/sso/finish", &response).status, 401);
}

#[test]
fn wrong_settings_and_tokens_say_what_to_fix() {
    let site = Site::start();
    let issuer = &site.provider.issuer;
    for (line, expected) in [
        (format!("oidc.issuer.url={issuer}/"), "Set oidc.issuer.url to exactly"),
        (format!("oidc.issuer.url={issuer}/auth"), "no discovery document"),
        ("oidc.client.secret=wrong".to_owned(), "Set oidc.client.secret"),
        ("oidc.client.id=other".to_owned(), "the client other (oidc.client.id)"),
        ("oidc.redirect.url=https://other.test/ui/sso".to_owned(), "or correct oidc.redirect.url"),
    ] {
        assert_refused(&site.console(&line), expected);
    }
    let web = site.console("");
    for (claims, expected) in [
        (json!({"iss": "https://other.test"}), "has the issuer"),
        (json!({"aud": "other"}), "for another client"),
        (json!({"aud": ["console", "other"]}), "for another client"),
        (json!({"azp": "other"}), "for another client"),
        (json!({"nonce": "old"}), "nonce differs"),
        (json!({"nonce": null}), "nonce differs"),
        (json!({"exp": null}), "lacks one of the claims"),
        (json!({"iat": now() - 4000, "exp": now() - 400}), "clocks"),
        (json!({"nbf": now() + 3000}), "clocks"),
    ] {
        site.provider.realm().id_claims = claims;
        assert_refused(&web, expected);
    }
    site.provider.realm().id_claims = json!({"aud": ["console", "other"], "azp": "console"});
    site.provider.realm().forger = Some(Key::new("P-256"));
    assert_refused(&web, "signature is wrong");
    site.provider.realm().forger = None;
    site.provider.realm().access_claims = json!({"aud": "account"});
    assert_refused(
        &web,
        "Its audience is [account], but the brokers' sasl.oauthbearer.expected.audience is kafka",
    );
    site.provider.realm().response = json!({"access_token": "opaque"});
    assert_refused(&web, "not a JWT");
    site.provider.realm().response = json!({"id_token": null});
    assert_refused(&web, "no ID token");
}

#[test]
fn tokens_are_refreshed_until_the_provider_ends_the_session() {
    let site = Site::start();
    let web = site.console("");
    site.provider.realm().response = json!({"expires_in": SHORT_SECONDS});
    let [carl, replaced, disabled, stranded] = [(); 4].map(|()| sign_in(&web).unwrap());

    // Each refresh token works once, so two refreshes at the same time would end the session.
    let refreshes = site.provider.realm().refreshes;
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(after_expiry(&carl).status, 200));
        }
    });
    assert!(site.provider.realm().refreshes > refreshes);

    // Only brokers that get the new token can refuse it.
    site.provider.realm().access_claims = json!({"aud": "account"});
    assert!(after_expiry(&carl).text.contains("Its audience is [account]"));
    site.provider.realm().access_claims = json!({});
    assert_eq!(after_expiry(&carl).status, 200);

    site.provider.realm().id_claims = json!({"sub": "8"});
    assert!(after_expiry(&replaced).text.contains("another user"));
    site.provider.realm().id_claims = json!({});

    // An outage of the provider is no reason to sign in again.
    site.provider.realm().is_down = true;
    assert_eq!(after_expiry(&stranded).status, 503);
    site.provider.realm().is_down = false;
    assert!((0..1000).any(|_| after_expiry(&stranded).status == 200));

    site.provider.realm().refresh_tokens.clear();
    assert_eq!(after_expiry(&disabled).status, 401);
    assert_eq!(disabled.get("/api/me").json["needs_login"], true);
}
