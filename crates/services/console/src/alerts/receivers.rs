//! Sends a message to a webhook or by e-mail. No error quotes a URL, because the URL of a chat's webhook is its password.

use std::time::Duration;

use aws_lc_rs::hmac;
use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::Properties;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::authentication::Credentials;
use lettre::{SmtpTransport, Transport};
use serde_json::{Value, json};

use super::wording::Message;

const ANSWER_TIME: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 64 << 10;
pub const VARIABLES: [&str; 5] = ["text", "title", "state", "cluster", "url"];

#[derive(Clone)]
pub struct Receiver {
    pub name: String,
    /// The `type` of the file.
    pub kind: &'static str,
    pub way: Way,
}

#[derive(Clone)]
pub enum Way {
    Webhook(Webhook),
    Mail(Mail),
}

#[derive(Clone)]
pub struct Webhook {
    pub url: String,
    /// JSON whose strings have `${text}` and the other `VARIABLES`.
    pub body: Value,
    /// The key with which DingTalk and Feishu check the sender.
    pub secret: Option<String>,
    pub authorization: Option<String>,
    pub trust: Properties,
}

#[derive(Clone)]
pub struct Mail {
    pub host: String,
    pub port: u16,
    /// `starttls`, `tls` or `none`.
    pub tls: &'static str,
    pub login: Option<(String, String)>,
    pub from: Mailbox,
    pub to: Vec<Mailbox>,
}

/// The body that a service of this `type` expects. Slack shows `plain_text` as it is, without mentions and links.
pub fn usual_body(kind: &str) -> Value {
    match kind {
        "slack" => {
            json!({"text": "${title}", "blocks": [{"type": "section", "text": {"type": "plain_text", "text": "${text}"}}]})
        }
        "dingtalk" | "wechat" => json!({"msgtype": "text", "text": {"content": "${text}"}}),
        "feishu" => json!({"msg_type": "text", "content": {"text": "${text}"}}),
        _ => VARIABLES.iter().map(|name| ((*name).to_owned(), json!(format!("${{{name}}}")))).collect(),
    }
}

impl Receiver {
    pub async fn send(&self, message: &Message, now_ms: i64) -> Result<(), String> {
        let sending = async {
            match &self.way {
                Way::Webhook(webhook) => webhook.post(self.kind, message, now_ms).await,
                Way::Mail(mail) => {
                    let (mail, title, text) = (mail.clone(), message.title.clone(), message.text.clone());
                    let sent = tokio::task::spawn_blocking(move || {
                        mail.send(title, text).map_err(|it| it.to_string())
                    });
                    sent.await.map_err(|error| error.to_string())?
                }
            }
        };
        let limit = if matches!(self.way, Way::Mail(_)) { 3 * ANSWER_TIME } else { ANSWER_TIME };
        tokio::time::timeout(limit, sending).await.unwrap_or_else(|_| Err("no response in time".to_owned()))
    }
}

impl Webhook {
    async fn post(&self, kind: &str, message: &Message, now_ms: i64) -> Result<(), String> {
        let (mut url, mut body) = (self.url.clone(), self.body.clone());
        // Feishu reads <at> in plain text as a mention, and WeChat Work <a> as a link.
        let has_markup = matches!(kind, "feishu" | "wechat");
        let text = if has_markup { message.text.replace('<', "＜") } else { message.text.clone() };
        fill(&mut body, [&text, &message.title, message.state, &message.cluster, &message.url]);
        match (kind, &self.secret, body.as_object_mut()) {
            ("dingtalk", Some(secret), _) => {
                let sign = sign(secret, &format!("{now_ms}\n{secret}"));
                let sign = sign.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D");
                url +=
                    &format!("{}timestamp={now_ms}&sign={sign}", if url.contains('?') { '&' } else { '?' });
            }
            ("feishu", Some(secret), Some(fields)) => {
                let seconds = now_ms / 1000;
                fields.insert("timestamp".to_owned(), json!(seconds.to_string()));
                fields.insert("sign".to_owned(), json!(sign(&format!("{seconds}\n{secret}"), "")));
            }
            _ => {}
        }
        let mut request = Request::post("/").header(CONTENT_TYPE, "application/json; charset=utf-8");
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(body.to_string().into()).map_err(|error| error.to_string())?;
        let response = gateway::send(&url, &self.trust, request).await.map_err(|error| error.to_string())?;
        let status = response.status();
        let answer = gateway::read_body(response.into_body(), ANSWER_BYTES_MAX).await.unwrap_or_default();
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        // The Chinese services report a failure with the status 200.
        let (code, reason) = if kind == "feishu" { ("code", "msg") } else { ("errcode", "errmsg") };
        match answer[code].as_i64().filter(|code| *code != 0 && kind != "webhook") {
            Some(code) => {
                Err(format!("the service responds with {code}: {:.200}", answer[reason].to_string()))
            }
            None if status.is_success() => Ok(()),
            None => Err(format!("the service responds with {status}")),
        }
    }
}

fn sign(key: &str, text: &str) -> String {
    BASE64_STANDARD.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes()))
}

/// Replaces the variables inside the strings of parsed JSON, in one pass. So no value can change the JSON's structure
/// or bring a variable of its own.
fn fill(body: &mut Value, values: [&str; 5]) {
    match body {
        Value::String(text) => {
            let mut parts = text.split("${");
            let mut filled = parts.next().unwrap_or_default().to_owned();
            for part in parts {
                let (name, rest) = part.split_once('}').unwrap_or_default();
                match VARIABLES.iter().position(|known| *known == name) {
                    Some(index) => filled.extend([values[index], rest]),
                    None => filled.extend(["${", part]),
                }
            }
            *text = filled;
        }
        Value::Array(items) => items.iter_mut().for_each(|item| fill(item, values)),
        Value::Object(fields) => fields.values_mut().for_each(|field| fill(field, values)),
        _ => {}
    }
}

impl Mail {
    /// Blocks.
    fn send(self, title: String, text: String) -> Result<(), Box<dyn std::error::Error>> {
        // Gmail refuses a mail without an id, and relays do not add one. The library's own id would end in localhost.
        let mut random = [0; 16];
        aws_lc_rs::rand::fill(&mut random).map_err(|_| "the system gives no random numbers")?;
        let id = format!("<{:032x}@{}>", u128::from_le_bytes(random), self.from.email.domain());
        let head = lettre::Message::builder().message_id(Some(id)).from(self.from).subject(title);
        let head = head.header(ContentType::TEXT_PLAIN);
        let message = self.to.into_iter().fold(head, |head, to| head.to(to)).body(text)?;
        let mut transport = match self.tls {
            "tls" => SmtpTransport::relay(&self.host)?,
            "none" => SmtpTransport::builder_dangerous(&self.host),
            _ => SmtpTransport::starttls_relay(&self.host)?,
        };
        if let Some((user, password)) = self.login {
            transport = transport.credentials(Credentials::new(user, password));
        }
        transport.port(self.port).timeout(Some(ANSWER_TIME)).build().send(&message)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stay_text() {
        let mut body = json!({"a": ["${state}: ${text}${other}${", 1]});
        fill(&mut body, ["\"}], ${url}", "", "firing", "", "u"]);
        assert_eq!(body, json!({"a": ["firing: \"}], ${url}${other}${", 1]}));
    }
}
