//! Sends the records of the test in transactions of a fixed duration.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use client::{Properties, TransactionError, TransactionalProducer};
use platform::Random;

use super::Load;
use crate::ToolExit;
use crate::argparse::Arguments;

const ID: &str = "transactional.id";
const DURATION_MS_DEFAULT: i64 = 3000;

/// Returns the duration of each transaction, if the arguments or the properties enable transactions. In that case it
/// also adds the transactional id to `properties`.
pub fn configure(arguments: &Arguments, properties: &mut Properties) -> Result<Option<Duration>, ToolExit> {
    let ms = arguments.long("--transaction-duration-ms")?;
    if ms.is_some_and(|ms| ms <= 0) {
        return Err(ToolExit::usage("--transaction-duration-ms should be greater than zero."));
    }
    if let Some(id) = arguments.value("--transactional-id") {
        properties.insert(ID.to_owned(), id.to_owned());
    }
    if ms.is_some() && !properties.contains_key(ID) {
        let uuid = Random::new(RandomState::new().hash_one(())).uuid();
        properties.insert(ID.to_owned(), format!("performance-producer-{uuid}"));
    }
    let duration = Duration::from_millis(ms.unwrap_or(DURATION_MS_DEFAULT).unsigned_abs());
    Ok(properties.contains_key(ID).then_some(duration))
}

pub(super) async fn send_all(
    producer: &mut TransactionalProducer,
    load: &mut Load,
    duration: Duration,
) -> Result<(), TransactionError> {
    while load.sent < load.settings.records {
        let mut transaction = producer.begin().await?;
        let start = Instant::now();
        while let Some((record, completion)) = load.next().await {
            transaction.send_with(record, completion).await?;
            if start.elapsed() >= duration {
                break;
            }
        }
        transaction.commit().await?;
    }
    Ok(())
}
