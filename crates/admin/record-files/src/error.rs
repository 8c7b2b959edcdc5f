//! Why an import stops. The console chooses its HTTP status by the variant.

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file or an option is wrong.
    #[error("{0}")]
    Input(String),
    /// A key or a value does not fit its schema.
    #[error("{0}")]
    Schema(String),
    #[error("{0}")]
    TooLarge(String),
    #[error(transparent)]
    Registry(#[from] barnabas_schema_client::Error),
}

impl Error {
    pub fn input(text: impl ToString) -> Error {
        Error::Input(text.to_string())
    }

    pub(crate) fn at(self, line: usize) -> Error {
        self.within(&format!("line {line}"))
    }

    /// Puts the place of the error before its text.
    pub fn within(mut self, place: &str) -> Error {
        if let Error::Input(text) | Error::Schema(text) | Error::TooLarge(text) = &mut self {
            *text = format!("{place}: {text}");
        }
        self
    }
}

/// A user's text in a message: short, on one line, and without characters that a terminal would obey.
pub(crate) fn excerpt(text: &str) -> String {
    let mut characters = text.chars().map(|character| if character.is_control() { ' ' } else { character });
    let start: String = characters.by_ref().take(200).collect();
    if characters.next().is_some() { start + "…" } else { start }
}
