//! Polls a JSON API, with the keys of Confluent's HTTP source. Each entity has its own requests, topic and offset.

mod entity;
pub(crate) mod paging;
mod task;
pub(crate) mod ties;
pub(crate) mod values;

use std::collections::BTreeSet;

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Key, Properties, Result, SourceConnector, SourceOffsetChanges,
};

use crate::confluent::{self, separator};
use crate::keys::{choice, group, list, number, secret, text, text_or};

const ENTITIES: &str = "entity.names";

#[derive(Default)]
pub struct HttpSource;

impl SourceConnector for HttpSource {
    const CLASS: &'static str = "io.confluent.connect.http.HttpSourceConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.http.HttpSourceTask";
    type Task = task::PollTask;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &confluent::config_def())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        [paging::Paging::new(config).err(), entity::read_all(config).err()].into_iter().flatten().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        task::test(config).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let entities = entity::read_all(config).unwrap_or_default();
        let warnings: BTreeSet<_> = entities.into_iter().flat_map(|entity| entity.client.warnings).collect();
        warnings.into_iter().collect()
    }

    /// A page and its offset are in one poll, and so in one transaction.
    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }

    async fn alter_offsets(config: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        let paging = paging::Paging::new(config)?;
        for (partition, offset) in
            offsets.iter().filter_map(|(partition, offset)| Some((partition, offset.as_ref()?)))
        {
            if !partition.get(entity::PARTITION).is_some_and(|name| name.is_string()) {
                return Err(Error::config(
                    r#"A partition must be {"entityName": "NAME"}. Without entities the name is empty."#,
                ));
            }
            paging.resume(Some(offset))?;
        }
        Ok(true)
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let names = config.list(ENTITIES);
        let tasks = tasks_max.min(names.len()).max(1);
        let of_task = |task| {
            let own: Vec<&str> = names.iter().skip(task).step_by(tasks).map(String::as_str).collect();
            let mut properties = config.originals().clone();
            properties.insert(ENTITIES.to_owned(), own.join(","));
            properties
        };
        Ok((0..tasks).map(of_task).collect())
    }
}

pub fn own_keys() -> ConfigDef {
    let request = vec![
        Key::string("url")
            .high()
            .doc("The URL. It may have `${entityName}` and `${offset}`, as the next keys may."),
        choice("http.request.method", &["GET", "POST"], "`GET` or `POST`."),
        text_or("http.request.parameters", "", "More parameters of the query, as `name=value`."),
        separator("http.request.parameters.separator", "&", "The separator between two parameters."),
        secret("http.request.headers", "Headers as `name:value`."),
        secret("http.request.sensitive.headers", "More headers."),
        separator("http.request.headers.separator", "|", "The separator between two headers."),
        text_or("http.request.body", "", "The body of a `POST`."),
        list(ENTITIES, "The values of `${entityName}`. The tasks share them.").items(&[], true),
        text_or("topic.name.pattern", "${entityName}", "The topic.").high(),
        number("request.interval.ms", 15_000, 0, "The interval between two requests for an entity."),
    ];
    let answer = vec![
        choice(
            "http.offset.mode",
            paging::MODES,
            "`SIMPLE_INCREMENTING`, `CHAINING` or `CURSOR_PAGINATION`.",
        )
        .high(),
        text("http.initial.offset", "The first `${offset}`. Without it: 0 or empty text."),
        text(
            "http.response.data.json.pointer",
            "The array of records, or the one record. Without it: the whole response.",
        ),
        text("http.offset.json.pointer", "For `CHAINING`: the offset inside a record."),
        text("http.next.page.json.pointer", "For `CURSOR_PAGINATION`: the next cursor inside the response."),
        number("http.response.max.bytes", 8 << 20, 1, "A larger response fails the task."),
    ];
    group(group(ConfigDef::new(), "Request", request), "Response", answer)
}
