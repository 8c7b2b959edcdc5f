//! The errors of this crate. No message contains a password, a token or a key.

/// Why a [`Login`](crate::Login) or a [`Verifier`](crate::Verifier) cannot do its work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A setting, or a file that it names, is wrong. Another attempt gives the same result.
    #[error("{0}")]
    Config(String),
    /// The other side has refused the login, or has not proved who it is.
    #[error("{0}")]
    Refused(String),
    /// An identity provider or a KDC cannot be reached. A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
}

impl Error {
    pub fn is_retriable(&self) -> bool {
        matches!(self, Error::Unavailable(_))
    }
}

/// Makes text from the other side fit for a log: short, and without control characters.
pub(crate) fn printable(text: &str) -> String {
    const CHARS_MAX: usize = 256;
    let mut shown: String =
        text.chars().take(CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect();
    if text.chars().nth(CHARS_MAX).is_some() {
        shown.push_str("...");
    }
    shown
}
