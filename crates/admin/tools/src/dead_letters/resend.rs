//! `resend`: chooses the letters, resends them, and prints the outcome of each.

use client::{DeadLetters, LetterFilter, LetterId, Resent};
use serde_json::{Value, json};

use super::view::{DELETED, WITHDRAWN};
use crate::ToolExit;
use crate::options::Parsed;
use crate::output::say;

/// The most letters that are in memory at a time.
const PAGE_LETTERS: usize = 10_000;

pub async fn run(
    letters: &DeadLetters,
    filter: LetterFilter,
    named: Vec<LetterId>,
    parsed: &Parsed,
) -> Result<(), ToolExit> {
    let (as_json, to_topic) = (parsed.has("json"), parsed.value("to-topic")?);
    let ids = if parsed.has("all") { open_letters(letters, filter).await? } else { named };
    if parsed.has("dry-run") {
        if !parsed.has("all") {
            for id in &ids {
                super::view::find(letters, *id).await?;
            }
        }
        match as_json {
            true => say!("{:#}", ids.iter().map(|id| json!({ "letter": id.to_string() })).collect::<Value>()),
            false => ids.iter().for_each(|id| say!("{id} would be tried")),
        }
        return Ok(());
    }
    let (mut rows, mut sent, mut has_failed) = (Vec::new(), 0, false);
    for page in ids.chunks(PAGE_LETTERS) {
        for (id, outcome) in letters.resend(page, to_topic).await? {
            sent += usize::from(matches!(outcome, Resent::Sent | Resent::SentCopy));
            has_failed |= match outcome {
                Resent::Sent | Resent::SentCopy | Resent::AlreadyResent => false,
                Resent::Deleted | Resent::Withdrawn | Resent::NotFound => !parsed.has("all"),
                Resent::Failed(_) => true,
            };
            let (word, text) = explain(&outcome);
            match as_json {
                true => rows.push(json!({ "letter": id.to_string(), "outcome": word, "message": text })),
                false => say!("{id} {text}"),
            }
        }
    }
    match as_json {
        true => say!("{:#}", Value::Array(rows)),
        false => say!("Resent {sent} of {} letters.", ids.len()),
    }
    if has_failed { Err(ToolExit::Code(1)) } else { Ok(()) }
}

/// All letters are listed before the first one is resent. A record that fails again is thus not resent in a loop.
async fn open_letters(letters: &DeadLetters, mut filter: LetterFilter) -> Result<Vec<LetterId>, ToolExit> {
    (filter.skips_resent, filter.limit) = (true, PAGE_LETTERS);
    let mut ids = Vec::new();
    loop {
        let page = letters.list(&filter).await?;
        ids.extend(page.letters.iter().map(|letter| letter.id));
        if page.total <= page.letters.len() as u64 {
            return Ok(ids);
        }
        filter.after = ids.last().copied();
    }
}

/// The outcome as a word for programs, and as text.
fn explain(outcome: &Resent) -> (&'static str, String) {
    match outcome {
        Resent::Sent => ("sent", "resent".to_owned()),
        Resent::SentCopy => ("sent-copy", "resent from the letter's copy, without headers".to_owned()),
        Resent::AlreadyResent => ("already-resent", "skipped: it was resent before".to_owned()),
        Resent::Deleted => ("deleted", format!("not resent: the original was {DELETED}")),
        Resent::Withdrawn => ("withdrawn", format!("not resent: the original was {WITHDRAWN}")),
        Resent::NotFound => ("not-found", "not resent: the topic has no such letter".to_owned()),
        Resent::Failed(error) => ("failed", format!("failed: {error}")),
    }
}
