//! The secure cases of compat/README.md.

use std::error::Error;
use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, bail, ensure};
use rdkafka::client::OAuthToken;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message};

const PARTITIONS: usize = 3;
const POLL_TIMEOUT: Duration = Duration::from_millis(50);

/// Supplies the token, and collects the outcomes of records and of logins.
struct Context {
    token_file: String,
    outcomes: Mutex<Vec<Result<(), String>>>,
}

impl ClientContext for Context {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        let end = SystemTime::now().duration_since(UNIX_EPOCH)? + Duration::from_secs(3600);
        let token = std::fs::read_to_string(&self.token_file)?;
        Ok(OAuthToken { token, principal_name: String::new(), lifetime_ms: end.as_millis().try_into()? })
    }

    fn error(&self, error: KafkaError, reason: &str) {
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Authentication) {
            self.outcomes.lock().unwrap().push(Err(format!("{error}: {reason}")));
        }
    }
}

impl ProducerContext for Context {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.outcomes.lock().unwrap().push(result.as_ref().map(drop).map_err(|(error, _)| error.to_string()));
    }
}

impl ConsumerContext for Context {}

pub fn run_all(cases: &[String]) {
    for case in cases {
        let fields: Vec<&str> = case.split('\t').collect();
        match produce_and_consume(&fields) {
            Ok(()) => println!("{}\tok\t", fields[0]),
            Err(error) => println!("{}\tfail\t{}", fields[0], error.to_string().replace('\n', " ")),
        }
    }
}

fn produce_and_consume(fields: &[&str]) -> Result<()> {
    let &[name, servers, mechanism, user, secret, topic, group] = fields else {
        bail!("a case has seven fields")
    };
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", servers).set("ssl.ca.location", std::env::var("COMPAT_AUTHORITY")?);
    config.set("security.protocol", if mechanism == "SSL" { "SSL" } else { "SASL_SSL" });
    match mechanism {
        "SSL" => config.set("ssl.certificate.location", user).set("ssl.key.location", secret),
        "OAUTHBEARER" => config.set("sasl.mechanism", mechanism),
        _ => config.set("sasl.mechanism", mechanism).set("sasl.username", user).set("sasl.password", secret),
    };
    let context = || Context { token_file: secret.to_owned(), outcomes: Mutex::default() };
    produce(&config.create_with_context(context())?, topic, name)?;
    config.set("group.id", group).set("auto.offset.reset", "earliest").set("fetch.wait.max.ms", "50");
    consume(&config.create_with_context(context())?, topic, name)
}

fn produce(producer: &BaseProducer<Context>, topic: &str, value: &str) -> Result<()> {
    for partition in 0..PARTITIONS as i32 {
        let record = BaseRecord::<(), str>::to(topic).partition(partition).payload(value);
        producer.send(record).map_err(|(error, _)| error)?;
    }
    let start = Instant::now();
    loop {
        ensure!(start.elapsed().as_secs() < 60, "the records were not acknowledged within a minute");
        producer.poll(POLL_TIMEOUT);
        let outcomes = producer.context().outcomes.lock().unwrap().clone();
        if outcomes.into_iter().collect::<Result<Vec<()>, _>>().map_err(anyhow::Error::msg)?.len()
            == PARTITIONS
        {
            return Ok(());
        }
    }
}

fn consume(consumer: &BaseConsumer<Context>, topic: &str, value: &str) -> Result<()> {
    consumer.subscribe(&[topic])?;
    let (start, mut found) = (Instant::now(), 0);
    while found < PARTITIONS {
        ensure!(start.elapsed().as_secs() < 60, "{found} records were read within a minute");
        let message = consumer.poll(POLL_TIMEOUT).transpose()?;
        found += usize::from(message.is_some_and(|message| message.payload() == Some(value.as_bytes())));
    }
    Ok(())
}
