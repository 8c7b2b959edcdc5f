//! The headers that settings add to answers: `access.control.allow.*` (CORS) and `response.http.headers.config`.

use std::time::Duration;

use axum::http::Method;
use axum::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use axum::http::request::Parts;
use client::Properties;
use regex::Regex;

use super::{list, value};

const ORIGINS: &str = "access.control.allow.origin";
const METHODS: &str = "access.control.allow.methods";
const RULES: &str = "response.http.headers.config";

pub struct Headers {
    /// Patterns of the origins whose pages may call the API.
    origins: Vec<Regex>,
    methods: Vec<Method>,
    rules: Vec<Rule>,
}

struct Rule {
    /// Whether the value takes the place of earlier ones.
    replaces: bool,
    name: HeaderName,
    value: RuleValue,
}

enum RuleValue {
    Text(HeaderValue),
    /// A date that lies this far after the time of the answer.
    Date(Duration),
}

impl Headers {
    pub fn read(properties: &Properties) -> Result<Headers, String> {
        let origin = |text: &str| {
            let pattern = if text == "*" { ".*" } else { text };
            Regex::new(&format!("(?i){}", text::pattern::anchored(pattern)))
                .map_err(|_| format!("{ORIGINS} must have origins, regular expressions or *, not '{text}'"))
        };
        let method = |text: &str| {
            text.to_ascii_uppercase()
                .parse()
                .map_err(|_| format!("{METHODS} must have methods, not '{text}'"))
        };
        let rule = |text: &String| {
            Rule::parse(text).ok_or_else(|| {
                format!("{RULES} must have rules such as 'set X-Name: value', with set, add, setDate or addDate, not '{text}'")
            })
        };
        let methods = Some(list(properties, METHODS)).filter(|it| !it.is_empty());
        let rules = split_rules(value(properties, RULES).unwrap_or_default());
        Ok(Headers {
            origins: list(properties, ORIGINS).into_iter().map(origin).collect::<Result<_, _>>()?,
            methods: methods
                .unwrap_or(vec!["GET", "POST", "HEAD"])
                .into_iter()
                .map(method)
                .collect::<Result<_, _>>()?,
            rules: rules.iter().map(rule).collect::<Result<_, _>>()?,
        })
    }

    fn allowed_origin<'a>(&self, request: &'a Parts) -> Option<&'a HeaderValue> {
        let is_allowed = |origin: &str| self.origins.iter().any(|pattern| pattern.is_match(origin));
        request.headers.get(header::ORIGIN).filter(|origin| origin.to_str().is_ok_and(is_allowed))
    }

    /// Whether the page that has sent the request may do so from its site.
    pub fn allows(&self, request: &Parts) -> bool {
        self.allowed_origin(request).is_some() && self.methods.contains(&request.method)
    }

    /// Whether a browser asks what the page of an allowed origin may do. Such a request has no login.
    pub fn is_preflight(&self, request: &Parts) -> bool {
        request.method == Method::OPTIONS && self.allowed_origin(request).is_some()
    }

    pub fn add(&self, request: &Parts, answer: &mut HeaderMap) {
        if !self.origins.is_empty() {
            answer.insert(header::VARY, HeaderValue::from_static("Origin"));
        }
        if let Some(origin) = self.allowed_origin(request) {
            answer.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        }
        if self.is_preflight(request) {
            let methods = self.methods.iter().map(Method::as_str).collect::<Vec<_>>().join(",");
            answer.extend(methods.parse().ok().map(|value| (header::ACCESS_CONTROL_ALLOW_METHODS, value)));
            let names = HeaderValue::from_static("Accept,Authorization,Content-Type,Origin,X-Requested-With");
            answer.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names);
        }
        for rule in &self.rules {
            if rule.replaces {
                answer.remove(&rule.name);
            }
            if let Some(value) = rule.value.now() {
                answer.append(&rule.name, value);
            }
        }
    }
}

impl Rule {
    /// Parses `ACTION NAME: VALUE`.
    fn parse(text: &str) -> Option<Rule> {
        let (action, header) = text.split_once(char::is_whitespace)?;
        let (name, value) = header.split_once(':')?;
        let action = action.to_ascii_lowercase();
        let value = match action.as_str() {
            "set" | "add" => RuleValue::Text(value.trim().parse().ok()?),
            "setdate" | "adddate" => RuleValue::Date(Duration::from_millis(value.trim().parse().ok()?)),
            _ => return None,
        };
        Some(Rule { replaces: action.starts_with("set"), name: name.trim().parse().ok()?, value })
    }
}

impl RuleValue {
    fn now(&self) -> Option<HeaderValue> {
        match self {
            RuleValue::Text(value) => Some(value.clone()),
            RuleValue::Date(ahead) => {
                let time = jiff::Timestamp::now().checked_add(*ahead).ok()?;
                time.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string().parse().ok()
            }
        }
    }
}

/// Splits at the commas outside of quotes, and drops the quotes around a rule.
fn split_rules(text: &str) -> Vec<String> {
    let mut is_quoted = false;
    let rules = text.split(|character| {
        is_quoted ^= character == '"';
        character == ',' && !is_quoted
    });
    let unquoted = |rule: &str| {
        rule.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(rule).trim().to_owned()
    };
    rules.map(str::trim).filter(|rule| !rule.is_empty()).map(unquoted).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::properties;

    fn request(method: &str, origin: &str) -> Parts {
        axum::http::Request::builder()
            .method(method)
            .header("origin", origin)
            .body(())
            .unwrap()
            .into_parts()
            .0
    }

    #[test]
    fn only_the_named_origins_and_methods_are_allowed() {
        let headers =
            Headers::read(&properties(&format!("{ORIGINS}=https://a, https://.*[.]b\n{METHODS}=get,PUT")))
                .unwrap();
        for (method, origin, expected) in [
            ("PUT", "https://a", true),
            ("PUT", "https://x.b", true),
            ("POST", "https://a", false),
            ("PUT", "https://a.other", false),
        ] {
            assert_eq!(headers.allows(&request(method, origin)), expected, "{method} {origin}");
        }
        assert!(!Headers::read(&Properties::new()).unwrap().allows(&request("POST", "https://a")));
    }

    #[test]
    fn rules_set_and_add_headers() {
        let read = |rules: &str| Headers::read(&properties(&format!("{RULES}={rules}")));
        let headers = read(r#"add A: 1, SET a:2, "add A: x, https://y", addDate Expires: 1000"#).unwrap();
        let mut answer = HeaderMap::new();
        headers.add(&request("GET", "null"), &mut answer);
        assert_eq!(answer.get_all("a").iter().collect::<Vec<_>>(), ["2", "x, https://y"]);
        assert!(answer["expires"].to_str().unwrap().ends_with(" GMT"));
        for wrong in ["put A: 1", "set A", "set A B: 1", "setDate A: soon", "set A: a\\nb"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
