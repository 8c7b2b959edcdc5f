//! The tests of the crate. `cargo xtask fuzz` runs those in `fuzz` with more seeds.

mod fidelity;
mod fuzz;
mod limits;
mod readable;
mod spellings_fuzz;
mod tables;
mod texts;
mod values;

use schemas::{Format, Import, Schema};

fn parse(format: Format, text: &str) -> Schema {
    parse_with(format, text, &[])
}

fn parse_with(format: Format, text: &str, imports: &[(&str, &str)]) -> Schema {
    let imports: Vec<Import> =
        imports.iter().map(|(name, text)| Import { name: (*name).into(), text: (*text).into() }).collect();
    let schema = Schema::parse(format, text, &imports).unwrap_or_else(|error| panic!("{error}: {text}"));
    schema.validate().unwrap_or_else(|error| panic!("{error}: {text}"));
    schema
}

fn refusal(format: Format, text: &str) -> String {
    Schema::parse(format, text, &[]).and_then(|schema| schema.validate()).expect_err(text).to_string()
}
