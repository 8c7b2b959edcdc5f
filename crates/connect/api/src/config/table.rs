//! A plugin's keys as the table in its documentation. Tests compare the two, so the docs cannot fall behind.

use super::ConfigDef;

impl ConfigDef {
    /// A Markdown table with a row for each key, pattern, old name and refusal. `testing::assert_documented` checks a page.
    pub fn markdown(&self) -> String {
        let mut table = "| Key | Default | Meaning |\n|---|---|---|\n".to_owned();
        let mut row = |name: &str, default: &str, meaning: &str| {
            let cells =
                [&code(name), default, meaning].map(|cell| cell.replace('|', "\\|").replace('\n', " "));
            table += &format!("| {} |\n", cells.join(" | "));
        };
        for key in self.keys() {
            let unset = if key.required { "required" } else { "" };
            row(&key.name, &key.default.as_deref().map_or(unset.to_owned(), code), &key.doc);
        }
        for (pattern, doc) in &self.patterns {
            row(pattern, "", doc);
        }
        for key in &self.old_keys {
            row(&key.old, "", &format!("Old name of {}.", code(&key.new)));
        }
        for refusal in self.refusals() {
            let accepted: Vec<String> = refusal.accepted.iter().map(|value| code(value)).collect();
            let unless = if accepted.is_empty() { "" } else { " unless " };
            let meaning = format!("**Refused**{unless}{}. {}", accepted.join(" or "), refusal.reason);
            row(&refusal.pattern, "", &meaning);
        }
        for (patterns, reason) in &self.without_effect {
            row(&patterns.join("`, `"), "", &format!("**No effect.** {reason}"));
        }
        table
    }
}

fn code(text: &str) -> String {
    if text.is_empty() { "empty".to_owned() } else { format!("`{text}`") }
}
