//! The filters as the offset keeps them, so that the next task can tell what it captures for the first time.

use connect_api::{Properties, Result};

use crate::filter::{Filter, Patterns};
use crate::settings::text;
use crate::{Chunks, Settings, SnapshotMode, TableId, listing};

/// The lists that are set, as JSON. `None` without any, because nothing can be added then.
pub fn to_text(settings: &Settings) -> Option<String> {
    let mut lists = Properties::new();
    for subject in [settings.family.namespace(), "table", "column"] {
        for key in keys(subject) {
            lists.extend(text(&settings.config, &key).map(|list| (key.clone(), list.to_owned())));
        }
    }
    (!lists.is_empty()).then(|| serde_json::json!(lists).to_string())
}

/// The filters of the task before.
pub struct Earlier {
    namespaces: Filter,
    tables: Filter,
    columns: Filter,
    has_other_columns: bool,
}

impl Earlier {
    pub fn parse(settings: &Settings, text: &str) -> Earlier {
        let lists: Properties = serde_json::from_str(text).unwrap_or_default();
        let list = |key: &String| lists.get(key).map_or("", String::as_str);
        let filter = |subject| {
            let [include, exclude] = keys(subject).map(|key| Patterns::parse(list(&key)).unwrap_or_default());
            Filter { include, exclude }
        };
        Earlier {
            namespaces: filter(settings.family.namespace()),
            tables: filter("table"),
            columns: filter("column"),
            has_other_columns: keys("column").iter().any(|key| list(key) != settings.config.string(key)),
        }
    }

    pub fn captures(&self, table: &TableId) -> bool {
        self.namespaces.allows(&table.namespace) && self.tables.allows(&table.to_string())
    }
}

/// The tables of which the `earlier` filters captured less, each with what is new.
pub async fn additions(
    settings: &Settings,
    earlier: &str,
    database: &mut impl Chunks,
) -> Result<Vec<(TableId, String)>> {
    let mut added = Vec::new();
    if settings.snapshot.mode == SnapshotMode::NoData {
        return Ok(added);
    }
    let earlier = Earlier::parse(settings, earlier);
    for table in database.tables().await? {
        if !settings.captures(&table) || !settings.snapshot.includes(&table) {
            continue;
        }
        if !earlier.captures(&table) {
            added.push((table, "the table was added to the filters".to_owned()));
        } else if earlier.has_other_columns {
            let definition = match database.describe(&table).await {
                Err(error) if error.is_retriable() => return Err(error),
                found => found.ok().flatten(),
            };
            let mut names: Vec<String> =
                definition.into_iter().flat_map(|found| found.columns).map(|column| column.name).collect();
            names.retain(|name| {
                settings.includes_column(&table, name) && !earlier.columns.allows(&format!("{table}.{name}"))
            });
            if !names.is_empty() {
                added.push((table, format!("the column filters now include {}", listing(&names))));
            }
        }
    }
    Ok(added)
}

fn keys(subject: &str) -> [String; 2] {
    ["include", "exclude"].map(|kind| format!("{subject}.{kind}.list"))
}
