//! Refuses a schema that could never be stored, before it is parsed.

use gateway::ApiError;

use super::Call;

/// The stored text has no spacing, and Avro's also has shorter types and names. Real schemas shrink far less than this.
const SHRINK_FACTOR_MAX: usize = 4;

impl Call<'_> {
    pub fn check_storable(self, subject: &str, schema: &str) -> Result<(), ApiError> {
        let Some(record_bytes_max) = self.request.record_bytes_max else { return Ok(()) };
        // The topic may have had a higher limit, and what is stored must still be found.
        let stored = self.state.versions(subject).map(|version| version.content.schema.len());
        let limit = stored.fold(record_bytes_max, usize::max).saturating_mul(SHRINK_FACTOR_MAX);
        if schema.bytes().filter(|byte| !byte.is_ascii_whitespace()).count() <= limit {
            return Ok(());
        }
        let text = format!(
            "The schema has {} bytes, and is larger than max.message.bytes of the registry's topic, which is {record_bytes_max}",
            schema.len()
        );
        Err(ApiError::new(42209, text))
    }
}
