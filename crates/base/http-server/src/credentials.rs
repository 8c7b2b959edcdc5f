//! Parses the header `Authorization`: Basic (RFC 7617) and Bearer (RFC 6750).

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// What a client has presented. `Debug` shows no secret.
#[derive(Clone)]
pub enum Credentials {
    Password { user: String, password: String },
    Token(String),
}

impl Credentials {
    /// The error says what is wrong, and never quotes the header. The texts of the result are free of the bytes that
    /// separate the fields of SASL messages.
    pub fn parse(header: &[u8]) -> Result<Credentials, &'static str> {
        const SCHEMES: &str = "the header Authorization must begin with Basic or Bearer";
        let (scheme, value) =
            str::from_utf8(header).ok().and_then(|text| text.split_once(' ')).ok_or(SCHEMES)?;
        let value = value.trim_matches(' ');
        if scheme.eq_ignore_ascii_case("Basic") {
            basic(value).ok_or("Basic needs USER:PASSWORD in UTF-8 and base64")
        } else if scheme.eq_ignore_ascii_case("Bearer") {
            bearer(value).ok_or("Bearer needs one token")
        } else {
            Err(SCHEMES)
        }
    }

    /// The user who is claimed. A token names none.
    pub fn user(&self) -> Option<&str> {
        match self {
            Credentials::Password { user, .. } => Some(user),
            Credentials::Token(_) => None,
        }
    }
}

fn basic(value: &str) -> Option<Credentials> {
    let text = String::from_utf8(STANDARD.decode(value).ok()?).ok().filter(|text| !text.contains('\0'))?;
    let (user, password) = text.split_once(':')?;
    Some(Credentials::Password { user: user.to_owned(), password: password.to_owned() })
}

fn bearer(value: &str) -> Option<Credentials> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    (!value.is_empty() && value.bytes().all(is_allowed)).then(|| Credentials::Token(value.to_owned()))
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Credentials::Password { user, .. } => write!(f, "Password of {user:?}"),
            Credentials::Token(_) => f.write_str("Token"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_parsed() {
        let basic = |text: &[u8]| format!("Basic {}", STANDARD.encode(text));
        for (header, expected) in [
            (basic(b"ann:a:b"), Some("ann / a:b")),
            (basic("zoë:".as_bytes()).replace("Basic ", "bASIC   "), Some("zoë / ")),
            (basic(b"ann"), None),
            (basic(b"admin\0ann:x"), None),
            (basic(b"zo\xeb:x"), None),
            ("Basic ann:x".to_owned(), None),
            ("bearer a.b-_.c=".to_owned(), Some("a.b-_.c=")),
            ("Bearer a\u{1}b=c".to_owned(), None),
            ("Bearer ".to_owned(), None),
            ("Negotiate YQ==".to_owned(), None),
            (String::new(), None),
        ] {
            let parsed = Credentials::parse(header.as_bytes()).ok().map(|credentials| match credentials {
                Credentials::Password { user, password } => format!("{user} / {password}"),
                Credentials::Token(token) => token,
            });
            assert_eq!(parsed.as_deref(), expected, "{header}");
        }
    }

    #[test]
    fn debug_shows_no_secret() {
        let password = Credentials::Password { user: "ann".to_owned(), password: "canary".to_owned() };
        let both = format!("{:?}", [password, Credentials::Token("canary".to_owned())]);
        assert_eq!(both, r#"[Password of "ann", Token]"#);
    }
}
