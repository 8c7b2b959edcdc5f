//! Reads the schema ids of a batch, in Confluent's formats: `00` and a big-endian number, or `01` and a GUID. The id
//! is in the record's last header of its name, or else at the start of the key or the value. A null key or value needs
//! no id.

use std::collections::BTreeSet;

use actor::schemas::{Field, SchemaId};
use protocol::ErrorCode;
use records::compression::CompressionError;
use records::{Batch, Record, RecordError};

use crate::partitions::AppendRefused;

/// The number of different ids in one batch. Each may cost a request to the registry.
const IDS_MAX: usize = 1000;
/// The number of records that a refusal names.
const RECORD_ERRORS_MAX: usize = 100;

/// Reads the validated fields of a batch's records.
pub(super) struct Reader<'a> {
    pub batch: Batch<'a>,
    pub fields: &'a [Field],
    /// The limit for the decompressed records, which are held in memory.
    pub bytes_max: usize,
}

impl Reader<'_> {
    /// Returns the different ids of the batch, or its refusal if a record has none.
    pub fn ids(&self) -> Result<BTreeSet<(Field, SchemaId)>, AppendRefused> {
        let mut ids = BTreeSet::new();
        self.check(|field, id| {
            ids.insert((field, id));
            (ids.len() > IDS_MAX).then(|| format!("the batch has more than {IDS_MAX} different schemas"))
        })?;
        Ok(ids)
    }

    /// Refuses the batch if a record has no id, or if `objection` gives a reason against its id.
    pub fn check(
        &self,
        mut objection: impl FnMut(Field, SchemaId) -> Option<String>,
    ) -> Result<(), AppendRefused> {
        let data = self.batch.data(self.bytes_max).map_err(unreadable)?;
        let mut errors = Vec::new();
        for (index, record) in (0..).zip(self.batch.records(&data)) {
            let record = record.map_err(unreadable)?;
            let error = self.fields.iter().find_map(|field| {
                let reason = match id_of(&record, *field)? {
                    Ok(id) => objection(*field, id)?,
                    Err(reason) => reason,
                };
                Some(format!("The {} has failed schema validation: {reason}", field.name()))
            });
            errors.extend(error.map(|text| (index, text)));
            if errors.len() == RECORD_ERRORS_MAX {
                break;
            }
        }
        let Some((_, first)) = errors.first() else { return Ok(()) };
        Err(AppendRefused {
            message: Some(first.clone()),
            records: errors,
            ..ErrorCode::InvalidRecord.into()
        })
    }
}

fn id_of(record: &Record<'_>, field: Field) -> Option<Result<SchemaId, String>> {
    let (data, name) = match field {
        Field::Key => (record.key?, "__key_schema_id"),
        Field::Value => (record.value?, "__value_schema_id"),
    };
    let header = record.headers.iter().filter(|header| header.key == name.as_bytes()).last();
    Some(match header.and_then(|header| header.value) {
        Some(bytes) => read_id(bytes).ok_or_else(|| format!("the header {name} is not a schema id")),
        None => read_id(data).ok_or_else(|| {
            "it does not begin with a schema id. Write it with a serializer that uses the schema registry"
                .to_owned()
        }),
    })
}

fn read_id(bytes: &[u8]) -> Option<SchemaId> {
    match bytes.split_first()? {
        (0, rest) => rest.first_chunk().map(|number| SchemaId::Number(i32::from_be_bytes(*number))),
        (1, rest) => rest.first_chunk().map(|guid| SchemaId::Guid(*guid)),
        _ => None,
    }
}

fn unreadable(error: RecordError) -> AppendRefused {
    let (code, message) = match error {
        RecordError::Compression(CompressionError::TooLarge(max)) => (
            ErrorCode::MessageTooLarge,
            format!(
                "Schema validation reads at most {max} decompressed bytes of a batch. Send smaller batches"
            ),
        ),
        error => (ErrorCode::InvalidRecord, format!("Schema validation cannot read the records: {error}")),
    };
    AppendRefused { message: Some(message), ..code.into() }
}
