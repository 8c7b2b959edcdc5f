//! The dead letters of a share group: their list, and resending their originals.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use client::{DeadLetter, DeadLetters, LetterFilter, LetterId, LetterPage, Resent};
use gateway::{Access, ApiError, Body, Params, Seat};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use utoipa::{IntoParams, ToSchema};

use crate::cluster::group::GroupPath;
use crate::list::{Answer, List, ListQuery};

/// A list has the newest letters only, and one request resends no more.
const LETTERS_MAX: usize = 10_000;
const PREVIEW_BYTES: usize = 200;
/// Each request reads the whole topic.
const READERS_MAX: usize = 16;
const READING_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(Serialize, ToSchema)]
pub struct DeadLetterRow {
    /// `PARTITION:OFFSET` of the letter itself.
    id: String,
    time_ms: i64,
    /// The place of the original.
    topic: String,
    partition: i32,
    offset: i64,
    deliveries: Option<i16>,
    reason: String,
    /// `waiting`, `resent`, `copy_only` if the original is deleted, or `lost` if the letter has no copy either.
    state: &'static str,
    /// The start of the copy, if the group copies records.
    key: Option<String>,
    value: Option<String>,
}
crate::columns!(DeadLetterRow: id, time_ms, topic, partition, offset, deliveries, reason, state, key, value);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LetterQuery {
    /// Leaves out the letters that are resent.
    #[serde(default)]
    unsent: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LettersToResend {
    /// Ids such as `0:17`.
    Ids(Vec<String>),
    /// All letters of the group that were written up to this time, in milliseconds since 1970.
    UntilMs(i64),
}

/// How many letters have had each outcome.
#[derive(Default, Serialize, ToSchema)]
pub struct ResentLetters {
    sent: usize,
    already_resent: usize,
    /// Neither the original nor a copy can be sent.
    lost: usize,
    failed: usize,
    /// Why the first one has failed.
    failure: Option<String>,
    /// Older letters that this request has not looked at.
    remaining: u64,
}

impl From<DeadLetter> for DeadLetterRow {
    fn from(letter: DeadLetter) -> DeadLetterRow {
        let state = match (letter.resent_at, letter.is_original_deleted) {
            (Some(_), _) => "resent",
            (None, Some(true)) if letter.has_copy() => "copy_only",
            (None, Some(true)) => "lost",
            (None, _) => "waiting",
        };
        let [key, value] =
            [letter.key, letter.value].map(|it| Some(String::from_utf8_lossy(&it?).into_owned()));
        DeadLetterRow {
            id: letter.id.to_string(),
            time_ms: letter.timestamp,
            topic: letter.source.topic.to_string(),
            partition: letter.source.partition,
            offset: letter.source_offset,
            deliveries: letter.delivery_count,
            reason: letter.reason,
            state,
            key,
            value,
        }
    }
}

/// The letters have connections of their own, so that other requests of the caller do not wait behind their fetches.
async fn open(access: &Access, group: &str) -> Result<(DeadLetters, Seat), ApiError> {
    let busy = || ApiError::new(429, "Too many requests are reading dead letters. Try again in a moment.");
    let seat = access.seat::<DeadLetters>(READERS_MAX).ok_or_else(busy)?;
    let none =
        || ApiError::not_found(format!("The group '{group}' has no errors.deadletterqueue.topic.name."));
    Ok((DeadLetters::of_group(&access.own_cluster().await?, group).await?.ok_or_else(none)?, seat))
}

async fn newest(letters: &DeadLetters, group: String, skips_resent: bool) -> Result<LetterPage, ApiError> {
    let mut filter = LetterFilter::default();
    (filter.group, filter.skips_resent, filter.newest_first) = (Some(group), skips_resent, true);
    (filter.limit, filter.copy_bytes_max) = (LETTERS_MAX, PREVIEW_BYTES);
    let late = |_| {
        let text =
            format!("The topic {} takes too long to read. Use `barnabas dead-letters`.", letters.topic());
        ApiError::new(504, text)
    };
    Ok(timeout(READING_TIME_MAX, letters.list(&filter)).await.map_err(late)??)
}

/// The newest 10,000 records in the dead letter queue (DLQ) of a share group. `older` counts the others.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/queues/{group_id}/dead-letters", tag = "console",
    params(("cluster_id" = String, Path), GroupPath, ListQuery, LetterQuery), responses((status = 200, body = List<DeadLetterRow>)))]
pub async fn dead_letter_rows(
    access: Access,
    Path(path): Path<GroupPath>,
    Params(query): Params<ListQuery>,
    Params(wanted): Params<LetterQuery>,
) -> Result<Answer<DeadLetterRow>, ApiError> {
    let (letters, _seat) = open(&access, &path.group_id).await?;
    let page = newest(&letters, path.group_id, wanted.unsent).await?;
    let older = page.total.saturating_sub(page.letters.len() as u64);
    let newest_ms = page.letters.first().map(|letter| letter.timestamp);
    let rows = page.letters.into_iter().map(DeadLetterRow::from).collect();
    Ok(query.answer("dead-letters", rows)?.with("older", older).with("newest_ms", newest_ms))
}

/// Writes the originals of dead letters to the ends of their partitions. No record is resent twice.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/queues/{group_id}/dead-letters/resend", tag = "console",
    request_body = LettersToResend, params(("cluster_id" = String, Path), GroupPath),
    responses((status = 200, body = ResentLetters)))]
pub async fn resend_dead_letters(
    access: Access,
    Path(path): Path<GroupPath>,
    Body(wanted): Body<LettersToResend>,
) -> Result<Json<ResentLetters>, ApiError> {
    let (letters, seat) = open(&access, &path.group_id).await?;
    let letters = letters.with_copies(matches!(wanted, LettersToResend::Ids(_)));
    let mut counts = ResentLetters::default();
    let ids: Vec<LetterId> = match wanted {
        LettersToResend::Ids(ids) if ids.len() > LETTERS_MAX => {
            return Err(ApiError::bad_request(format!("One request resends {LETTERS_MAX} letters at most.")));
        }
        LettersToResend::Ids(ids) => {
            let parsed = ids.iter().map(|id| id.parse()).collect::<Result<_, client::Error>>();
            let ids: Vec<LetterId> = parsed.map_err(|error| ApiError::bad_request(error.to_string()))?;
            // Groups can share a topic.
            let page = newest(&letters, path.group_id, false).await?;
            let of_group = BTreeSet::from_iter(page.letters.iter().map(|letter| letter.id));
            let (own, others): (Vec<_>, Vec<_>) = ids.into_iter().partition(|id| of_group.contains(id));
            others.into_iter().for_each(|id| counts.add(id, Resent::NotFound));
            own
        }
        LettersToResend::UntilMs(until_ms) => {
            let page = newest(&letters, path.group_id, true).await?;
            counts.remaining = page.total.saturating_sub(page.letters.len() as u64);
            page.letters
                .iter()
                .filter(|letter| letter.timestamp <= until_ms)
                .map(|letter| letter.id)
                .collect()
        }
    };
    // A transaction that is left open would hold up the readers of both topics, so the task outlasts the request.
    let resending = tokio::spawn(async move {
        let _seat = seat;
        letters.resend(&ids, None).await
    });
    let outcomes = resending.await.map_err(|error| ApiError::new(500, error.to_string()))??;
    outcomes.into_iter().for_each(|(id, outcome)| counts.add(id, outcome));
    Ok(Json(counts))
}

impl ResentLetters {
    fn add(&mut self, id: LetterId, outcome: Resent) {
        let (count, failure) = match outcome {
            Resent::Sent | Resent::SentCopy => (&mut self.sent, None),
            Resent::AlreadyResent => (&mut self.already_resent, None),
            Resent::Deleted | Resent::Withdrawn => (&mut self.lost, None),
            Resent::NotFound => {
                (&mut self.failed, Some(format!("{id} is not among the group's newest letters.")))
            }
            Resent::Failed(error) => (&mut self.failed, Some(error.to_string())),
        };
        *count += 1;
        self.failure = self.failure.take().or(failure);
    }
}
