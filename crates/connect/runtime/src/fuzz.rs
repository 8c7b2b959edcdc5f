//! Feeds changed settings, files and paths to the parsers of this crate.

use axum::http::Method;

use crate::NewConnector;
use crate::rest::{Action, Route, bodies, escape, is_in_range, segments};
use crate::settings::{Headers, Listeners};
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, random_bytes};

const SETTINGS: &str = "listeners=http://a:1, https://[::1]:2\nadmin.listeners=http://:3\nrest.advertised.port=4\n\
    rest.advertised.host.name=b\nrest.advertised.listener=https\naccess.control.allow.origin=https://a,*\n\
    access.control.allow.methods=GET,PUT\nresponse.http.headers.config=set A: 1, \"add B: 2, 3\", setDate C: 4\n";

#[test]
fn listeners_that_are_accepted_are_printed_in_a_form_that_is_accepted() {
    each_seed(200, |random| {
        let Ok(properties) = client::parse_properties(&mutate_text(SETTINGS, STRANGE, random)) else {
            return;
        };
        if let Ok(headers) = Headers::read(&properties) {
            headers.add(&axum::http::Request::new(()).into_parts().0, &mut Default::default());
        }
        for listener in Listeners::read(&properties).into_iter().flat_map(|listeners| listeners.all) {
            let again = Listeners::read(&[("listeners".to_owned(), listener.to_string())].into()).unwrap();
            assert_eq!((&again.all[0].host, again.all[0].port), (&listener.host, listener.port));
        }
    });
}

#[test]
fn any_name_comes_back_from_its_path() {
    each_seed(1000, |random| {
        let name = format!("{}/%2F", String::from_utf8_lossy(&random_bytes(20, random)));
        let segments = segments(&format!("/connectors/{}/status/", escape(&name)));
        let path: Vec<&str> = segments.iter().map(String::as_str).collect();
        assert_eq!(Route::of(&Method::GET, &path), Ok(Route::Connector(&name, Action::Status)));
    });
}

#[test]
fn no_body_or_version_range_causes_a_panic() {
    each_seed(2000, |random| {
        let _ = NewConnector::parse(&mutate(
            br#"{"name":"a","config":{"a":1,"b":null},"initial_state":"PAUSED"}"#,
            random,
        ));
        let offsets = mutate(br#"{"offsets":[{"partition":{"a":1},"offset":null}]}"#, random);
        let _ = serde_json::from_slice(&offsets).map(|json| bodies::offsets(&json));
        let acknowledgement = mutate(br#"{"ids":["0a1b2c3d"],"ongoing":true}"#, random);
        let _ = serde_json::from_slice(&acknowledgement).map(|json| bodies::acknowledgement(&json));
        is_in_range("4.3.1", &String::from_utf8_lossy(&mutate(b"(,1.0],[4.3,5)", random)));
    });
}
