//! A rate limiter by processor. Each user may send three requests at once, and one more every second. Requests from the
//! topic `requests` go on to `allowed` or to `rejected`. The argument is the address of a broker.

use std::time::Duration;

use barnabas_streams::{
    Config, Context, KeyValueStore, Outcome, Processor, PunctuationType, Record, Schedule, Sink, Source,
    Topology,
};

const COST_MS: i64 = 1000;
const BURST: i64 = 3;

/// Each allowed request puts its user one second into debt, and the records' time pays the debt off.
#[derive(Clone)]
struct Limiter {
    /// When each user will be free of debt.
    paid_off: KeyValueStore<String, i64>,
}

impl Processor<String, String> for Limiter {
    fn init(&mut self, cx: &mut Context<String, String>) -> Outcome {
        cx.schedule(Duration::from_secs(60), PunctuationType::StreamTime);
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<String, String>, request: Record<String, String>) -> Outcome {
        let Some(user) = &request.key else {
            return Ok(cx.forward_to("rejected", request.with_header("reason", "no user"))?);
        };
        let now = request.timestamp;
        let debt_ms = self.paid_off.get(cx, user)?.map_or(0, |time| (time - now).max(0)) + COST_MS;
        if debt_ms > BURST * COST_MS {
            let wait_ms = debt_ms - BURST * COST_MS;
            return Ok(cx.forward_to("rejected", request.with_header("retry-after-ms", wait_ms.to_string()))?);
        }
        self.paid_off.put(cx, user, &now.saturating_add(debt_ms))?;
        Ok(cx.forward_to("allowed", request)?)
    }

    /// Forgets the users without debt, so that the store holds only those who were active lately.
    fn punctuate(&mut self, cx: &mut Context<String, String>, _: Schedule, now: i64) -> Outcome {
        for row in self.paid_off.all(cx) {
            let (user, time) = row?;
            if time.value <= now {
                self.paid_off.delete(cx, &user)?;
            }
        }
        Ok(())
    }
}

fn topology() -> barnabas_streams::Result<Topology> {
    let paid_off = KeyValueStore::persistent("paid-off").cached();
    let limiter = Limiter { paid_off: paid_off.clone() };
    let mut topology = Topology::new();
    topology
        .add_source("requests", Source::new::<String, String>("requests"))?
        .add_processor("limiter", move || limiter.clone(), &["requests"])?
        .add_store(paid_off, &["limiter"])?
        .add_sink("allowed", Sink::<String, String>::new("allowed"), &["limiter"])?
        .add_sink("rejected", Sink::<String, String>::new("rejected"), &["limiter"])?;
    Ok(topology)
}

fn main() -> Outcome {
    let broker = std::env::args().nth(1).unwrap_or("localhost:9092".into());
    Ok(barnabas_streams::run(topology()?, Config::new("rate-limiter", &broker))?)
}

#[test]
fn a_burst_is_cut_off_and_idle_users_are_forgotten() -> Outcome {
    let driver = barnabas_streams::TestDriver::new(&topology()?)?;
    let requests = driver.input_topic::<String, String>("requests");
    for (user, request, time) in [
        ("ann", "1", 0),
        ("ann", "2", 0),
        ("ann", "3", 0),
        ("ann", "4", 400),
        ("bob", "5", 400),
        ("ann", "6", 1000),
    ] {
        requests.pipe_at(user, request, time)?;
    }
    assert_eq!(driver.output_topic::<String, String>("allowed").read_values()?, ["1", "2", "3", "5", "6"]);
    let rejected = Record::new("ann".to_owned(), "4".to_owned(), 400).with_header("retry-after-ms", "600");
    assert_eq!(driver.output_topic("rejected").read_records()?, [rejected]);

    requests.pipe_at("bob", "7", 60_000)?;
    let paid_off = KeyValueStore::<String, i64>::named("paid-off");
    assert_eq!(paid_off.get(&driver, &"ann".into())?, None);
    assert_eq!(paid_off.get(&driver, &"bob".into())?, Some(61_000));
    Ok(())
}
