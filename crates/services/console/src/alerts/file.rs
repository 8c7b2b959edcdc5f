//! Reads the file of alerts: `receiver.NAME.*` and `rule.NAME.*` in the format of Java's properties. A setting that is
//! not understood is refused, because an alert that never comes is noticed too late.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use axum::http::{HeaderValue, Uri};
use client::Properties;
use lettre::message::Mailbox;
use text::variables::{self, Environment};

use super::Alerts;
use super::current::Source;
use super::receivers::{Mail, Receiver, VARIABLES, Way, Webhook, usual_body};
use super::rules::{Kind, Rule};
use super::wording::Language;

const RECEIVERS: [&str; 6] = ["email", "webhook", "slack", "dingtalk", "wechat", "feishu"];
const KINDS: [(&str, Kind); 10] = [
    ("lag", Kind::Lag),
    ("offline", Kind::Offline),
    ("under-replicated", Kind::UnderReplicated),
    ("disk", Kind::Disk),
    ("certificate", Kind::Certificate),
    ("silent", Kind::Silent),
    ("connector", Kind::Connector),
    ("connector-warning", Kind::ConnectorWarning),
    ("tiered-storage", Kind::TieredStorage),
    ("finding", Kind::Finding),
];
/// The rules of a file that has none.
const USUAL_RULES: [&str; 8] = [
    "offline",
    "under-replicated",
    "disk",
    "certificate",
    "connector",
    "connector-warning",
    "tiered-storage",
    "finding",
];

type Result<T> = std::result::Result<T, String>;

impl Alerts {
    /// The error names the file and the setting, and quotes no secret.
    pub fn read(path: &Path) -> Result<Alerts> {
        let in_file = |error: String| format!("{}: {error}", path.display());
        let bytes = std::fs::read(path).map_err(|error| in_file(error.to_string()))?;
        let alerts = Alerts::parse(&bytes).map_err(in_file)?;
        Ok(Alerts { source: Some(Source { path: path.to_owned(), bytes }), ..alerts })
    }

    /// Like `read`, from the bytes of a file.
    pub fn parse(bytes: &[u8]) -> Result<Alerts> {
        let mut all = client::parse_properties(bytes).map_err(|error| error.to_string())?;
        resolve(&mut all)?;
        let receivers =
            sections(&mut all, "receiver.").into_iter().map(receiver).collect::<Result<Vec<_>>>()?;
        let mut sections = sections(&mut all, "rule.");
        let has_own_rules = !sections.is_empty();
        if !has_own_rules {
            let usual =
                |kind: &str| Section::new(kind, "rule.", [("type".to_owned(), kind.to_owned())].into());
            sections = USUAL_RULES.map(usual).into();
        }
        let mut general =
            Section { name: String::new(), prefix: String::new(), values: all, asked: Vec::new() };
        let language = match general.choice("language", &["en", "zh"], Some("en"))? {
            "zh" => Language::Chinese,
            _ => Language::English,
        };
        let interval =
            Duration::from_millis(general.number("interval.ms", 100..=60_000, Some(60_000))? as u64);
        general.finish()?;
        if receivers.is_empty() {
            return Err(
                "no receiver is named. Add one, such as receiver.ops.type=slack and receiver.ops.url=..."
                    .into(),
            );
        }
        let rules: Vec<Rule> =
            sections.into_iter().map(|section| rule(section, &receivers)).collect::<Result<_>>()?;
        let needs_connect = has_own_rules && rules.iter().any(|rule| rule.kind.is_of_connect());
        Ok(Alerts { interval, needs_connect, source: None, language, rules, receivers })
    }
}

/// Replaces `${env:NAME}` and the like, where the file names `config.providers`.
fn resolve(all: &mut Properties) -> Result<()> {
    let environment =
        Environment { variable: &|name| std::env::var(name).ok(), read: &|path| std::fs::read(path) };
    let findings = variables::resolve(all, &environment).map_err(|refused| refused.message)?;
    for warning in &findings.suspicious_lines {
        tracing::warn!("{warning}");
    }
    if let Some(first) = findings.unresolved.first() {
        return Err(first.to_string());
    }
    all.retain(|key, _| !key.starts_with("config.providers"));
    Ok(())
}

/// The settings of one rule or receiver.
struct Section {
    name: String,
    prefix: String,
    values: Properties,
    asked: Vec<&'static str>,
}

fn sections(all: &mut Properties, start: &str) -> Vec<Section> {
    let mut found: BTreeMap<String, Properties> = BTreeMap::new();
    all.retain(|key, value| match key.strip_prefix(start).and_then(|rest| rest.split_once('.')) {
        Some((name, key)) => {
            found.entry(name.to_owned()).or_default().insert(key.to_owned(), value.clone()).is_some()
        }
        None => true,
    });
    found.into_iter().map(|(name, values)| Section::new(&name, start, values)).collect()
}

impl Section {
    fn new(name: &str, start: &str, values: Properties) -> Section {
        Section { name: name.to_owned(), prefix: format!("{start}{name}."), values, asked: Vec::new() }
    }

    fn optional(&mut self, key: &'static str) -> Option<String> {
        self.asked.push(key);
        self.values.remove(key).map(|value| text::trim(&value).to_owned()).filter(|value| !value.is_empty())
    }

    fn required(&mut self, key: &'static str) -> Result<String> {
        self.optional(key).ok_or_else(|| self.missing(key))
    }

    fn missing(&self, key: &str) -> String {
        match settings::did_you_mean(key, self.values.keys().map(String::as_str)) {
            Some(typed) => self.fault(typed, &format!("is not known (did you mean {key}?)")),
            None => self.fault(key, "is missing"),
        }
    }

    fn fault(&self, key: &str, what: &str) -> String {
        format!("{}{key} {what}", self.prefix)
    }

    fn list(&mut self, key: &'static str) -> Option<Vec<String>> {
        let text = self.optional(key)?;
        let items = text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned);
        Some(items.collect::<Vec<_>>()).filter(|items| !items.is_empty())
    }

    fn choice(
        &mut self,
        key: &'static str,
        allowed: &[&'static str],
        default: Option<&str>,
    ) -> Result<&'static str> {
        let given = self.optional(key);
        let found = allowed
            .iter()
            .find(|it| given.as_deref().or(default).is_some_and(|one| it.eq_ignore_ascii_case(one)));
        found.copied().ok_or_else(|| self.fault(key, &format!("must be one of: {}", allowed.join(", "))))
    }

    fn number(
        &mut self,
        key: &'static str,
        range: std::ops::RangeInclusive<i64>,
        default: Option<i64>,
    ) -> Result<i64> {
        let Some(text) = self.optional(key) else { return default.ok_or_else(|| self.missing(key)) };
        let number = text.parse().ok().filter(|it| range.contains(it));
        number.ok_or_else(|| {
            self.fault(key, &format!("must be a whole number from {} to {}", range.start(), range.end()))
        })
    }

    fn finish(self) -> Result<()> {
        let Some(key) = self.values.keys().next() else { return Ok(()) };
        let known = self.asked.join(", ")
            + if self.prefix.is_empty() { ", rule.NAME.*, receiver.NAME.*" } else { "" };
        // A line that is cut off from its key may be a secret.
        let is_name = key.len() <= 40 && key.chars().all(|it| it.is_ascii_alphabetic() || ".-_".contains(it));
        Err(self.fault(
            if is_name { key } else { "..." },
            &format!("is not known. The settings here are: {known}"),
        ))
    }
}

fn rule(mut section: Section, receivers: &[Receiver]) -> Result<Rule> {
    let name = section.choice("type", &KINDS.map(|(name, _)| name), None)?;
    let kind = KINDS.iter().find(|(known, _)| *known == name).map_or(Kind::Offline, |(_, kind)| *kind);
    let (patterns, limit, minutes) = match kind {
        Kind::Lag => {
            let groups = section.list("groups").unwrap_or_else(|| vec!["*".to_owned()]);
            (groups, section.number("records", 0..=i64::MAX, None)?, 5)
        }
        Kind::Silent => (section.list("topics").ok_or_else(|| section.missing("topics"))?, 0, 15),
        Kind::Connector | Kind::ConnectorWarning => {
            (section.list("connectors").unwrap_or_else(|| vec!["*".to_owned()]), 0, 1)
        }
        Kind::TieredStorage => (section.list("topics").unwrap_or_else(|| vec!["*".to_owned()]), 0, 2),
        Kind::Disk => (Vec::new(), section.number("percent", 1..=100, Some(85))?, 0),
        Kind::Certificate => (Vec::new(), section.number("days", 1..=36_500, Some(14))?, 0),
        Kind::Offline => (Vec::new(), 0, 1),
        Kind::UnderReplicated => (Vec::new(), 0, 5),
        Kind::Finding => (Vec::new(), 0, 5),
    };
    let for_ms = section.number("minutes", 0..=527_040, Some(minutes))? * 60_000;
    let all: Vec<String> = receivers.iter().map(|receiver| receiver.name.clone()).collect();
    let to = section.list("to").unwrap_or_else(|| all.clone());
    if to.iter().any(|name| !all.contains(name)) {
        return Err(section.fault("to", &format!("may name only these receivers: {}", all.join(", "))));
    }
    let name = section.name.clone();
    section.finish().map(|()| Rule { name, kind, patterns, limit, for_ms, to })
}

fn receiver(mut section: Section) -> Result<Receiver> {
    let kind = section.choice("type", &RECEIVERS, None)?;
    let way = if kind == "email" {
        Way::Mail(mail(&mut section)?)
    } else {
        Way::Webhook(webhook(&mut section, kind)?)
    };
    let name = section.name.clone();
    section.finish().map(|()| Receiver { name, kind, way })
}

fn webhook(section: &mut Section, kind: &str) -> Result<Webhook> {
    let url = section.required("url")?;
    let is_usable = |url: Uri| {
        matches!(url.scheme_str(), Some("http" | "https"))
            && url.authority().is_some_and(|it| !it.as_str().contains('@'))
    };
    if !url.parse().is_ok_and(is_usable) {
        return Err(
            section.fault("url", "must be http://HOST/... or https://HOST/..., without a user or spaces")
        );
    }
    let body = match section.optional("body") {
        Some(text) => template(&text).map_err(|why| section.fault("body", &why))?,
        None => usual_body(kind),
    };
    let secret = matches!(kind, "dingtalk" | "feishu").then(|| section.optional("secret")).flatten();
    let authorization = section.optional("authorization");
    if authorization.as_deref().is_some_and(|value| HeaderValue::from_str(value).is_err()) {
        return Err(section.fault("authorization", "has characters that a header cannot have"));
    }
    let trust: Properties =
        section.values.extract_if(.., |key, _| key.starts_with("ssl.truststore.")).collect();
    if !trust.is_empty() {
        tls::ClientTls::load(&trust).map_err(|error| format!("{}{error}", section.prefix))?;
    }
    Ok(Webhook { url, body, secret, authorization, trust })
}

fn template(text: &str) -> Result<serde_json::Value> {
    let is_known = |part: &str| part.split_once('}').is_some_and(|(name, _)| VARIABLES.contains(&name));
    if !text.split("${").skip(1).all(is_known) {
        return Err(format!("may have only these variables: ${{{}}}", VARIABLES.join("}, ${")));
    }
    serde_json::from_str(text)
        .map_err(|error| format!("must be JSON with the variables inside its strings: {error}"))
}

fn mail(section: &mut Section) -> Result<Mail> {
    let server =
        settings::address::parse_host_port(&section.required("server")?).filter(|(host, _)| !host.is_empty());
    let (host, port) =
        server.ok_or_else(|| section.fault("server", "must be host:port, such as mail.example.com:587"))?;
    let tls = section.choice(
        "tls",
        &["starttls", "tls", "none"],
        Some(if port == 465 { "tls" } else { "starttls" }),
    )?;
    let login = match (section.optional("user"), section.optional("password")) {
        (None, None) => None,
        (Some(user), Some(password)) => Some((user, password)),
        _ => return Err(section.fault("user", "and its password must be given together")),
    };
    let (from, to) = (section.required("from")?, section.list("to").ok_or_else(|| section.missing("to"))?);
    let address =
        |key, text: &str| text.parse::<Mailbox>().map_err(|_| section.fault(key, "is not an e-mail address"));
    let to = to.iter().map(|text| address("to", text)).collect::<Result<_>>()?;
    Ok(Mail { host, port, tls, login, from: address("from", &from)?, to })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLACK: &str = "receiver.ops.type=slack\nreceiver.ops.url=https://hooks.example.com/canary\n";
    const WHOLE: &str = "language=ZH\nreceiver.m.type=Email\nreceiver.m.server=mail.example.com:465\n\
        receiver.m.from=Ops <a@example.com>\nreceiver.m.to=b@example.com, c@example.com\n\nrule.slow.type = lag \n\
        rule.slow.groups=a*, b\nrule.slow.records=100\nreceiver.w.type=webhook\nreceiver.w.url=http://example.com\n\
        receiver.w.body={\"a\": \"${text}\"}\n";

    #[test]
    fn a_file_is_read_however_it_was_saved() {
        let utf_16: Vec<u8> = format!("\u{feff}{WHOLE}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [WHOLE.into(), format!("\u{feff}{}", WHOLE.replace('\n', "\r\n")).into_bytes(), utf_16] {
            let Alerts { language, rules, receivers, .. } = Alerts::parse(&bytes).unwrap();
            let [Rule { kind: Kind::Lag, patterns, limit: 100, for_ms: 300_000, to, .. }] = &rules[..] else {
                panic!("{rules:?}")
            };
            assert_eq!(
                (language, patterns.join(" "), to.join(" ")),
                (Language::Chinese, "a* b".into(), "m w".into())
            );
            assert!(matches!(&receivers[0].way, Way::Mail(Mail { tls: "tls", to, .. }) if to.len() == 2));
        }
        assert_eq!(Alerts::parse(SLACK.as_bytes()).unwrap().rules.len(), USUAL_RULES.len());
        // A source that fills its database's disk has only a warning.
        let usual = Alerts::parse(SLACK.as_bytes()).unwrap().rules;
        assert!(usual.iter().any(|rule| rule.kind == Kind::ConnectorWarning));
    }

    #[test]
    fn mistakes_are_refused_by_name_and_without_secrets() {
        for (lines, expected) in [
            ("rule.a.type=lags", "rule.a.type must be one of: lag, offline"),
            ("rule.a.type=lag\nrule.a.records=1k", "rule.a.records must be a whole number"),
            ("rule.a.type=lag\nrule.a.record=1", "rule.a.record is not known (did you mean records?)"),
            (
                "rule.a.type=disk\nrule.a.topics=x",
                "rule.a.topics is not known. The settings here are: type, percent",
            ),
            ("rule.a.type=offline\nrule.a.to=opps", "may name only these receivers: ops"),
            ("receiver.ops.url=hooks.example.com/canary", "receiver.ops.url must be http"),
            ("receiver.ops.secret=canary", "receiver.ops.secret is not known"),
            ("receiver.ops.body={\"a\": ${text}}", "receiver.ops.body must be JSON"),
            ("receiver.ops.body=\"${message}\"", "only these variables: ${text}, ${title}"),
            ("canary/123", "... is not known"),
        ] {
            let error = Alerts::parse(format!("{SLACK}{lines}").as_bytes()).err().unwrap();
            assert!(error.contains(expected) && !error.contains("canary"), "{lines}: {error}");
        }
        assert!(Alerts::parse(b"").err().unwrap().contains("no receiver"));
    }
}
