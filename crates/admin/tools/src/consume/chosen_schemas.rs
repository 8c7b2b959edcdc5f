//! The schemas that the flags choose for keys and values without a schema id.

use std::path::Path;
use std::sync::Arc;

use barnabas_schema_client::{Error, Registry};
use record_view::{ChosenSchema, Format};

use crate::options::Parsed;
use crate::{ToolExit, json_input};

/// The options that choose a schema.
pub const OPTIONS: [&str; 4] = ["key-schema", "key-subject", "value-schema", "value-subject"];

pub fn needs_registry(parsed: &Parsed) -> bool {
    parsed.has("key-subject") || parsed.has("value-subject")
}

/// `side` is `key` or `value`, and `format` is that of the same side.
pub fn find(
    parsed: &Parsed,
    side: &str,
    format: Format,
    registry: Option<&Registry>,
) -> Result<Option<Arc<ChosenSchema>>, ToolExit> {
    let [of_file, of_subject, of_message] =
        ["schema", "subject", "message"].map(|end| format!("{side}-{end}"));
    parsed.at_most_one(&[&of_file, &of_subject, "raw"])?;
    let message = parsed.value(&of_message)?;
    let (name, found) = match (parsed.value(&of_file)?, parsed.value(&of_subject)?, registry) {
        (Some(path), ..) => {
            let bytes = std::fs::read(path)
                .map_err(|error| ToolExit::error(format!("Cannot read {path}: {error}")))?;
            let found = match ChosenSchema::of_descriptor_set(&bytes, message) {
                Some(found) => found,
                None => {
                    let unreadable = |fault| ToolExit::error(format!("Unable to read file {path}: {fault}"));
                    let text = text::decode(&bytes).map_err(unreadable)?;
                    ChosenSchema::of_text(&text, message, &mut |import| read_import(path, import))
                }
            };
            (path, found)
        }
        (_, Some(subject), Some(registry)) => (subject, ChosenSchema::of_subject(registry, subject, message)),
        (_, Some(_), None) => {
            return Err(ToolExit::error(format!(
                "--{of_subject} needs a schema registry. Give --schema-registry-url, or a file with --{of_file}."
            )));
        }
        _ if message.is_some() => {
            return Err(ToolExit::error(format!("--{of_message} needs --{of_file} or --{of_subject}.")));
        }
        _ => return Ok(None),
    };
    match found.and_then(|schema| schema.check_format(format).map(|()| schema)) {
        Ok(schema) => Ok(Some(Arc::new(schema))),
        Err(Error::Schema(reason)) if reason.contains("Name one of these") => {
            Err(ToolExit::error(format!("{name}: {reason}. The flag is --{of_message}.")))
        }
        Err(error) => Err(ToolExit::error(format!("{name}: {}", ToolExit::from(error).into_message()))),
    }
}

/// The path of an import begins at the root of its project, which is the file's directory or one above it.
fn read_import(importer: &str, import: &str) -> Option<String> {
    let importer = std::path::absolute(Path::new(importer)).ok()?;
    let mut candidates = importer.ancestors().skip(1).map(|directory| directory.join(import));
    json_input::file(candidates.find(|path| path.is_file())?.to_str()?).ok()
}
