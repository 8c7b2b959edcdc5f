//! Feeds random and changed headers to the parsers of this crate.

use axum::http::{HeaderMap, HeaderValue, Method};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::{Credentials, cross_site};
use testkit::fuzzing::{each_seed, mutate, pick, random_bytes};

#[test]
fn any_user_and_password_come_back() {
    each_seed(300, |random| {
        let mut text = || String::from_utf8_lossy(&random_bytes(40, random)).replace('\0', "0");
        let (user, password) = (text().replace(':', ";"), text());
        let header = format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
        let Ok(Credentials::Password { user: found_user, password: found }) =
            Credentials::parse(header.as_bytes())
        else {
            panic!("{header}");
        };
        assert_eq!((found_user, found), (user, password));
    });
}

#[test]
fn no_header_smuggles_a_separator_into_a_sasl_message() {
    each_seed(3000, |random| {
        let header = match random.one_in(2) {
            true => format!("Basic {}", STANDARD.encode(mutate(b"ann:secret", random))).into_bytes(),
            false => {
                mutate(pick(&["Bearer eyJh.eyJz.c2ln", "Basic YW5uOnNlY3JldA=="], random).as_bytes(), random)
            }
        };
        match Credentials::parse(&header) {
            Ok(Credentials::Password { user, password }) => assert!(!(user + &password).contains('\0')),
            Ok(Credentials::Token(token)) => assert!(token.bytes().all(|byte| byte.is_ascii_graphic())),
            Err(_) => {}
        }
    });
}

#[test]
fn no_name_in_another_domain_passes_as_this_server() {
    each_seed(3000, |random| {
        let known = pick(&["localhost", "127.0.0.1", "[::1]", "localhost:80", "a.localhost."], random);
        let name = [
            mutate(known.as_bytes(), random),
            pick(&[".example", ".example:80"], random).as_bytes().to_vec(),
        ];
        let (Ok(host), Ok(origin)) = (
            HeaderValue::from_bytes(&name.concat()),
            HeaderValue::from_bytes(&[b"http://", &*name.concat()].concat()),
        ) else {
            return;
        };
        let mut headers = HeaderMap::new();
        headers.insert("host", host);
        assert!(cross_site::has_foreign_host(&headers, &[]), "{headers:?}");
        headers.insert("host", HeaderValue::from_static(known));
        headers.insert("origin", origin);
        assert!(cross_site::is_forged(&Method::POST, &headers), "{headers:?}");
    });
}
