//! The schemas that a request chooses for keys and values without a schema id. A file comes as text in the request's
//! body. Its name is only compared with the imports of the other files, and never opened.

use std::collections::BTreeSet;
use std::sync::Arc;

use barnabas_schema_client::Error;
use gateway::{Access, ApiError};
use record_view::{ChosenSchema, ChosenSchemas, Format, NO_REGISTRY};
use serde::Deserialize;
use utoipa::ToSchema;

use super::workers::on_worker;

const FILES_MAX: usize = 250;

/// The schema files of the keys and of the values: an `.avsc` file, a descriptor set in Base64, or a `.proto` file and
/// then those that it imports.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MessageSchemaFiles)]
pub struct SchemaFiles {
    #[serde(default)]
    pub key_files: Vec<SchemaFile>,
    #[serde(default)]
    pub value_files: Vec<SchemaFile>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MessageSchemaFile)]
pub struct SchemaFile {
    /// The path by which other files import this one, or the end of that path.
    name: String,
    text: String,
}

/// What a request says about its keys, or about its values. An empty text says nothing.
pub struct Choice<'a> {
    pub format: Format,
    pub subject: &'a str,
    pub message: &'a str,
    pub files: Vec<SchemaFile>,
}

pub async fn find(access: &Access, key: Choice<'_>, value: Choice<'_>) -> Result<ChosenSchemas, ApiError> {
    Ok(ChosenSchemas { key: key.find(access, "key").await?, value: value.find(access, "value").await? })
}

impl Choice<'_> {
    async fn find(self, access: &Access, side: &str) -> Result<Option<Arc<ChosenSchema>>, ApiError> {
        let Choice { format, subject, message, files } = self;
        let message = (!message.is_empty()).then(|| message.to_owned());
        let refused = |reason: &str| Error::Schema(reason.to_owned());
        let found = match (subject.to_owned(), files.is_empty(), access.registry()) {
            (subject, true, _) if subject.is_empty() && message.is_none() => return Ok(None),
            (subject, true, _) if subject.is_empty() => {
                Err(refused("a message type needs a subject or a file"))
            }
            (subject, false, _) if subject.is_empty() => {
                on_worker(move |_| of_files(&files, message.as_deref())).await?
            }
            (_, false, _) => Err(refused("give either a subject or files")),
            (_, true, None) => Err(refused(NO_REGISTRY)),
            (subject, true, Some(registry)) => {
                registry
                    .run(move |registry| ChosenSchema::of_subject(registry, &subject, message.as_deref()))
                    .await
            }
        };
        match found.and_then(|schema| schema.check_format(format).map(|()| schema)) {
            Ok(schema) => Ok(Some(Arc::new(schema))),
            Err(Error::Schema(reason)) => {
                Err(ApiError::bad_request(format!("The schema of the {side}: {reason}.")))
            }
            Err(error) => Err(error.into()),
        }
    }
}

fn of_files(files: &[SchemaFile], message: Option<&str>) -> Result<ChosenSchema, Error> {
    let Some((first, others)) = files.split_first().filter(|_| files.len() <= FILES_MAX) else {
        return Err(Error::Schema(format!("it may have {FILES_MAX} files at most")));
    };
    let mut imported = BTreeSet::new();
    // A browser tells only the last part of a file's path.
    let mut find_import = |path: &str| {
        let has_path = |(_, file): &(usize, &SchemaFile)| {
            path.strip_suffix(&file.name).is_some_and(|start| start.is_empty() || start.ends_with('/'))
        };
        // Files of different directories may have the same name.
        let rank = |(index, file): &(usize, &SchemaFile)| (file.name.len(), !imported.contains(index));
        let (index, file) = others.iter().enumerate().filter(has_path).max_by_key(rank)?;
        imported.insert(index);
        Some(file.text.clone())
    };
    let schema = ChosenSchema::of_text(&first.text, message, &mut find_import)?;
    match others.iter().enumerate().find(|(index, _)| !imported.contains(index)) {
        Some((_, unused)) => Err(Error::Schema(format!("{} does not import {}", first.name, unused.name))),
        None => Ok(schema),
    }
}
