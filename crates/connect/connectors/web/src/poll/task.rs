//! Asks for the entities in turn, each when its interval or backoff has passed.

use std::time::Duration;

use connect_api::{
    Config, Data, Error, Health, Loss, Record, Result, SourceContext, SourceRecord, SourceTask,
};
use serde_json::Value as Json;
use tokio::time::{Instant, sleep_until};

use super::entity::{Entity, read_all};
use super::paging::{Page, Paging, Place};
use super::ties::Ties;
use super::values;
use crate::keys::{millis, note};
use crate::long_numbers;
use crate::transport::shown;

const WAIT_MAX: Duration = Duration::from_secs(1);

struct Polled {
    entity: Entity,
    place: Place,
    due: Instant,
    /// Why the last request has failed, if it is repeated.
    failure: Option<Error>,
    has_had_data: bool,
    ties: Ties,
}

pub struct PollTask {
    entities: Vec<Polled>,
    paging: Paging,
    health: Health,
    interval: Duration,
    infers_schemas: bool,
}

impl SourceTask for PollTask {
    async fn start(config: Config, context: SourceContext) -> Result<PollTask> {
        let (mut entities, paging) = (Vec::new(), Paging::new(&config)?);
        for entity in read_all(&config)? {
            let place = paging.resume(context.offsets.get(&entity.partition).await?.as_ref())?;
            note(&entity.client.warnings, context.health());
            entities.push(Polled::new(entity, place));
        }
        let envelopes = config.originals().get("value.converter.schemas.enable");
        let infers_schemas = !envelopes.is_some_and(|word| word.trim().eq_ignore_ascii_case("false"));
        Ok(PollTask {
            entities,
            paging,
            health: context.health().clone(),
            interval: millis(&config, "request.interval.ms"),
            infers_schemas,
        })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let outcome = self.read().await;
        // The polls during a backoff succeed, so the worker takes the outage for ended.
        match self.entities.iter().find_map(|polled| polled.failure.as_ref()) {
            Some(failure) => self.health.retrying(failure),
            None => self.health.recovered(),
        }
        outcome
    }
}

impl PollTask {
    async fn read(&mut self) -> Result<Vec<SourceRecord>> {
        let Some(polled) = self.entities.iter_mut().min_by_key(|polled| polled.due) else {
            return Ok(Vec::new());
        };
        sleep_until(polled.due.min(Instant::now() + WAIT_MAX)).await;
        if Instant::now() < polled.due {
            return Ok(Vec::new());
        }
        let answer = polled.ask().await;
        polled.failure = answer.as_ref().err().cloned();
        let answer = answer?;
        polled.entity.retry.reset();
        polled.due = Instant::now() + self.interval;
        let key = format!("error {}", polled.entity.partition);
        if reports_error(&answer) && self.paging.lacks_data(&answer) {
            let topic = &polled.entity.topic;
            self.health.warn(&key, format_args!("The response for {topic} has an error instead of records."));
        } else {
            self.health.clear_warning(&key);
        }
        // Many APIs leave out an empty list, so one answer with data shows that the pointer is right.
        if !polled.has_had_data && !answer.is_null() {
            let key = format!("pointer {}", polled.entity.partition);
            if self.paging.lacks_data(&answer) {
                let topic = &polled.entity.topic;
                let text = format_args!(
                    "A response for {topic} has nothing at http.response.data.json.pointer. Check it, unless there are no records yet."
                );
                self.health.warn(&key, text);
            } else {
                polled.has_had_data = true;
                self.health.clear_warning(&key);
            }
        }
        let Page { records, next } = polled.page(&self.paging, answer, &self.health)?;
        let Entity { topic, partition, .. } = &polled.entity;
        let record = |(json, place): (Json, Place)| {
            let data = if self.infers_schemas {
                values::with_schema(&json, &self.health).map_err(Error::permanent)?
            } else {
                Data::schemaless(values::without_schema(&json))
            };
            Ok(Record::new(topic.clone(), data).at(partition, place.stored()))
        };
        let mut records = records.into_iter().map(record).collect::<Result<Vec<_>>>()?;
        if records.is_empty() && next != polled.place {
            records.push(SourceRecord::offset_only(partition, next.stored()));
        }
        polled.place = next;
        Ok(records)
    }
}

/// Some APIs send an error with the status 200. These are the usual forms.
fn reports_error(body: &Json) -> bool {
    body["object"] == "error"
        || body["error"].is_object()
        || body["error"].as_str().is_some_and(|text| !text.is_empty())
        || !body["errors"][0].is_null()
}

/// Sends the first request of the first entity. Returns the sentence for a connection test.
pub async fn test(config: &Config) -> Result<String> {
    let paging = Paging::new(config)?;
    let mut polled = Polled::new(read_all(config)?.swap_remove(0), paging.resume(None)?);
    let response = polled.ask().await?;
    if !response.is_null() && paging.lacks_data(&response) {
        return Ok("The server accepts the first request, but its response has nothing at http.response.data.json.pointer.".to_owned());
    }
    let count = paging.page(&polled.place, response, &mut polled.ties)?.records.len();
    Ok(format!("The server accepts the first request. Records in its response: {count}."))
}

impl Polled {
    fn new(entity: Entity, place: Place) -> Polled {
        let parameters = entity.request("").map(|request| {
            let body = request.body.unwrap_or_default();
            format!("{} {}", request.url.query().unwrap_or_default(), String::from_utf8_lossy(&body))
        });
        let ties = Ties::new(&parameters.unwrap_or_default());
        Polled { entity, place, due: Instant::now(), failure: None, has_had_data: false, ties }
    }

    fn page(&mut self, paging: &Paging, answer: Json, health: &Health) -> Result<Page> {
        let had_filled_page = self.ties.has_filled_page;
        let page = paging.page(&self.place, answer, &mut self.ties)?;
        let key = format!("ties {}", self.entity.partition);
        if self.ties.has_filled_page && !health.accepted_losses().contains(Loss::MissingRows) {
            let what = format_args!(
                "All records of a full page for {} had the same offset, so further ones with that offset cannot be read",
                self.entity.topic
            );
            let keep = "ask for larger pages, or set http.offset.json.pointer to a unique field";
            let error = Loss::MissingRows.refusal(what, keep);
            if self.ties.has_reached_limit() {
                return Err(error.permanent());
            }
            health.report_open_gap(&key, error);
        } else if had_filled_page {
            // A larger page has shown that the earlier one was not full.
            health.clear_warning(&key);
        }
        Ok(page)
    }

    /// After a retriable error, `due` is the time of the next try.
    async fn ask(&mut self) -> Result<Json> {
        let request = self.entity.request(&self.place.requested())?;
        let url = request.url.clone();
        let (error, asked) = match self.entity.client.send(request).await {
            Ok(response) if response.is_success() && response.is_cut => {
                let advice = "Ask for smaller pages, or raise http.response.max.bytes";
                return Err(Error::failed(format_args!(
                    "The response of {} is too large. {advice}.",
                    shown(&url)
                )));
            }
            Ok(response) if response.is_success() => match parse(&response.body) {
                Ok(json) => return Ok(json),
                Err(error) => (
                    Error::retriable(format_args!("The response of {} is not JSON: {error}", shown(&url))),
                    None,
                ),
            },
            Ok(response) if self.entity.retried_statuses.contains(response.status) => {
                (Error::retriable(response.describe(&url)), response.retry_after)
            }
            Ok(response) => return Err(Error::failed(response.describe(&url))),
            Err(error) if error.is_retriable() => (error, None),
            Err(error) => return Err(error),
        };
        let backoff = self.entity.retry.after_failure(asked);
        self.due = Instant::now()
            + backoff.ok_or_else(|| Error::failed(format_args!("max.retries is used up. {error}")))?;
        Err(error)
    }
}

/// An empty body has no records.
fn parse(body: &[u8]) -> serde_json::Result<Json> {
    match body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii() {
        [] => Ok(Json::Null),
        text => long_numbers::parse(text),
    }
}
