//! Why a metadata record or an object cannot be read.

/// Reading the same bytes again gives the same error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    #[error("the {what} is invalid: {cause}")]
    Invalid { what: &'static str, cause: String },
    #[error(
        "the segment is encrypted (rsm.config.encryption.enabled), and Barnabas cannot read encrypted segments; \
         keep the partition on Apache Kafka until they have expired"
    )]
    Encrypted,
    #[error("the segment's manifest has version {0:?}, and Barnabas reads only version \"1\"")]
    UnknownManifestVersion(String),
}

impl FormatError {
    pub(crate) fn invalid(what: &'static str, cause: impl ToString) -> FormatError {
        FormatError::Invalid { what, cause: cause.to_string() }
    }
}
