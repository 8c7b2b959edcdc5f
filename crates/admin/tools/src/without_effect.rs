//! Warns about reader and formatter properties of the console tools that either have no effect or do something
//! unexpected.

use client::Properties;
use settings::did_you_mean;

/// Returns the warnings for `properties`. `switches` lists the known boolean properties, and `texts` lists the other
/// known properties. Any other name counts as unknown.
pub fn warnings(properties: &Properties, switches: &[&str], texts: &[&str]) -> Vec<String> {
    let warning = |(name, value): (&String, &String)| {
        if texts.contains(&name.as_str()) {
            return None;
        }
        if !switches.contains(&name.as_str()) {
            let meant = did_you_mean(&name.to_lowercase(), switches.iter().chain(texts).copied());
            let hint = meant.map_or_else(String::new, |meant| format!(" Did you mean {meant}?"));
            return Some(format!("The property '{name}' has no effect.{hint}"));
        }
        let is_boolean = ["true", "false"].iter().any(|clear| value.trim().eq_ignore_ascii_case(clear));
        (!is_boolean).then(|| format!("The property '{name}' is '{value}', which counts as false."))
    };
    properties.iter().filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_without_effect_are_reported() {
        for (name, value, expected) in [
            ("parse.key", "True ", None),
            ("parse.key", "false", None),
            ("key.separator", "", None),
            ("parse.ky", "true", Some("The property 'parse.ky' has no effect. Did you mean parse.key?")),
            ("colour", "red", Some("The property 'colour' has no effect.")),
            ("parse.key", "treu", Some("The property 'parse.key' is 'treu', which counts as false.")),
        ] {
            let properties = Properties::from([(name.to_owned(), value.to_owned())]);
            let found = warnings(&properties, &["parse.key"], &["key.separator"]);
            assert_eq!(found, Vec::from_iter(expected), "{name}={value}");
        }
    }
}
