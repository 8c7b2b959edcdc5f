//! Creates and deletes consumer instances, subscribes them, and reads their records.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use client::raw::CoordinatorKind;
use client::{Cluster, ConsumerConfig, GroupProtocol, Pattern};
use gateway::{Access, ApiError, Gateway, Params, RestClients, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::media;
use super::reader::{Reader, Reads, Source};
use crate::errors::{ALREADY_SUBSCRIBED, BAD_CONSUMER_CONFIG, OTHER_FORMAT, UNPROCESSABLE};
use crate::formats::Format;
use crate::instances::{Instance, Instances, Member, name_is_taken, random_name};
use crate::limits::{READ_BYTES_MAX, limit_memory};
use crate::peers::{self, Call};
use crate::request::{Few, Names, origin, parse, read_body};
use crate::v3::ConfigValue;
use crate::with_schema;
use crate::{Limits, groups, isolation, lookup};

const PATTERN_TEXT_MAX: usize = 1000;
const WAIT_DEFAULT: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = RestClients::READ_TIME_MAX;
/// The memory of a compiled `topic_pattern`.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// With one of these properties, an instance has the protocol that a consumer would have.
const CLASSIC_KEYS: [&str; 4] =
    ["group.protocol", "heartbeat.interval.ms", "partition.assignment.strategy", "session.timeout.ms"];

pub fn routes() -> Routes {
    Routes::default()
        .routes(routes!(create_instance))
        .routes(routes!(delete_instance))
        .routes(routes!(subscribe, get_subscription, unsubscribe))
        .routes(routes!(read_records))
        .routes(routes!(read_topic))
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::CreateInstanceRequest)]
struct Settings {
    /// The older field for `name`.
    id: Option<String>,
    name: Option<String>,
    /// `binary` (the default), `json`, `string`, `avro`, `protobuf` or `jsonschema`.
    format: Option<String>,
    /// `latest` (the default), `earliest` or `none`.
    #[serde(rename = "auto.offset.reset")]
    offset_reset: Option<String>,
    /// The default is true.
    #[serde(rename = "auto.commit.enable")]
    #[schema(value_type = Option<String>)]
    auto_commit: Option<ConfigValue>,
    #[serde(rename = "fetch.min.bytes")]
    #[schema(value_type = Option<i32>)]
    fetch_min_bytes: Option<ConfigValue>,
    /// `read_committed` (the default) or `read_uncommitted`.
    #[serde(rename = "isolation.level")]
    isolation_level: Option<String>,
    /// The longest time that a read waits for records. The default is 1000.
    #[serde(rename = "consumer.request.timeout.ms")]
    #[schema(value_type = Option<i32>)]
    wait_max_ms: Option<ConfigValue>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Instance)]
struct Created {
    instance_id: String,
    base_uri: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = v2::SubscribeRequest)]
struct Wanted {
    #[schema(value_type = Option<Vec<String>>)]
    topics: Option<Few<String>>,
    /// A regular expression for the whole name.
    topic_pattern: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = v2::Subscription)]
struct Subscription {
    topics: Vec<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Amount {
    /// Milliseconds to wait for records, if that is less than the instance's `consumer.request.timeout.ms`.
    timeout: Option<i64>,
    /// The most bytes of keys and values. The first record is returned even if it is larger.
    max_bytes: Option<i64>,
}

/// Creates a consumer instance in a group.
#[utoipa::path(post, path = "/consumers/{group_name}", request_body = Settings, responses((status = 200, body = Created)))]
async fn create_instance(
    State(gateway): State<Arc<Gateway>>,
    Extension(limits): Extension<Limits>,
    access: Access,
    names: Names,
    request: Request,
) -> Result<Json<Created>, ApiError> {
    let (head, body) = request.into_parts();
    let body = read_body(body).await?;
    // A setting is parsed before its type is checked.
    let _parsed = gateway::reserve_json(&body)?;
    let mut settings =
        if body.is_empty() { None } else { parse::<Option<Settings>>(&body)? }.unwrap_or_default();
    let given_name = settings.id.clone().or(settings.name.clone());
    let key = peers::key(names.text("group_name"), &given_name.clone().unwrap_or_else(random_name))?;
    if settings.isolation_level.is_none() {
        settings.isolation_level = Some(isolation::default_level(&access).await);
    }
    let clients = &access.target().rest_clients;
    let (format, wait_max, mut options) =
        settings.read(&key.0, clients).map_err(|why| ApiError::new(BAD_CONSUMER_CONFIG, why))?;
    let registry = format.of_schema().map(|_| with_schema::registry(&access).cloned()).transpose()?;
    let cluster = access.own_cluster().await?;
    let protocol = protocol(&cluster, &key.0).await?;
    if !CLASSIC_KEYS.iter().any(|key| clients.consumer.contains_key(*key)) {
        options.group_protocol = protocol;
    }
    if given_name.is_some() && peers::holder(&gateway, &access, &key, &head.headers).await.is_some() {
        return Err(name_is_taken());
    }
    let bytes_max = clients.read_bytes.map_or(READ_BYTES_MAX, |bytes| bytes.min(READ_BYTES_MAX));
    let reader = Reader::new(cluster, options, Reads { format, wait_max, bytes_max, registry });
    let instance = Instance::new(access, Member::Reader(Box::new(reader)));
    gateway.shared::<Instances>().add(key.clone(), instance, &limits)?;
    let base_uri = origin(&head.headers, &gateway) + &peers::path(&key);
    Ok(Json(Created { instance_id: key.1, base_uri }))
}

/// Closes an instance. It commits if `auto.commit.enable` is true, and leaves its group.
#[utoipa::path(delete, path = "/consumers/{group_name}/instances/{instance}", responses((status = 204)))]
async fn delete_instance(State(gateway): State<Arc<Gateway>>, call: Call) -> StatusCode {
    gateway.shared::<Instances>().close(&call.key, &call.instance).await;
    StatusCode::NO_CONTENT
}

/// Replaces the subscription. The instance joins its group at the next read.
#[utoipa::path(post, path = "/consumers/{group_name}/instances/{instance}/subscription", request_body = Wanted,
    responses((status = 204)))]
async fn subscribe(call: Call) -> Result<StatusCode, ApiError> {
    let source = match call.parse()? {
        Wanted { topics: Some(Few(topics)), topic_pattern: None } if topics.is_empty() => {
            return unsubscribe(call).await;
        }
        Wanted { topics: Some(Few(topics)), topic_pattern: None } => {
            topics.iter().try_for_each(|topic| lookup::check_topic_name(topic))?;
            Source::Topics(topics)
        }
        Wanted { topics: None, topic_pattern: Some(text) } => Source::Pattern(pattern(&text)?),
        _ => {
            return Err(ApiError::new(UNPROCESSABLE, "A subscription needs either topics or topic_pattern."));
        }
    };
    call.instance.reader().await?.subscribe(source)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lists the subscribed topics.
#[utoipa::path(get, path = "/consumers/{group_name}/instances/{instance}/subscription",
    responses((status = 200, body = Subscription)))]
async fn get_subscription(call: Call) -> Result<Json<Subscription>, ApiError> {
    Ok(Json(Subscription { topics: call.instance.reader().await?.topics() }))
}

/// Ends the subscription, or gives up the assigned partitions.
#[utoipa::path(delete, path = "/consumers/{group_name}/instances/{instance}/subscription", responses((status = 204)))]
async fn unsubscribe(call: Call) -> Result<StatusCode, ApiError> {
    call.instance.reader().await?.unsubscribe().await;
    Ok(StatusCode::NO_CONTENT)
}

/// Reads the next records, each with `topic`, `key`, `value`, `partition` and `offset`.
#[utoipa::path(get, path = "/consumers/{group_name}/instances/{instance}/records", params(Amount),
    responses((status = 200, body = Vec<Object>)))]
async fn read_records(Params(amount): Params<Amount>, call: Call) -> Result<Response, ApiError> {
    read(&call, &amount).await
}

/// Subscribes to one topic and reads, as version 1 does.
#[utoipa::path(get, path = "/consumers/{group_name}/instances/{instance}/topics/{topic_name}", params(Amount),
    responses((status = 200, body = Vec<Object>)))]
async fn read_topic(
    access: Access,
    names: Names,
    Params(amount): Params<Amount>,
    call: Call,
) -> Result<Response, ApiError> {
    let topic = names.text("topic_name");
    let mut reader = call.instance.reader().await?;
    match reader.topics().as_slice() {
        [subscribed] if subscribed == topic => {}
        [] => {
            lookup::topic(&access.cluster, topic, false).await?;
            reader.subscribe(Source::Topics(vec![topic.to_owned()]))?;
        }
        _ => return Err(ApiError::new(ALREADY_SUBSCRIBED, "This instance already reads another topic.")),
    }
    drop(reader);
    read(&call, &amount).await
}

async fn read(call: &Call, amount: &Amount) -> Result<Response, ApiError> {
    let mut reader = call.instance.reader().await?;
    let Reads { format, wait_max, bytes_max, .. } = reader.reads;
    if !media::accepts(&call.head.headers, format) {
        let text = format!("This instance has another format: accept {}.", media::of_records(format));
        return Err(ApiError::new(OTHER_FORMAT, text));
    }
    let positive = |number: Option<i64>| number.filter(|number| *number > 0).map(i64::unsigned_abs);
    let wait = positive(amount.timeout).map_or(wait_max, |ms| Duration::from_millis(ms).min(wait_max));
    let bytes_max =
        positive(amount.max_bytes).map_or(bytes_max, |bytes| bytes.min(bytes_max as u64) as usize);
    let records = reader.read(format, wait, bytes_max).await?;
    Ok(([(CONTENT_TYPE, media::of_records(format))], records).into_response())
}

impl Settings {
    /// The format, the longest wait of a read, and the consumer's options.
    fn read(self, group: &str, clients: &RestClients) -> Result<(Format, Duration, ConsumerConfig), String> {
        let format = self
            .format
            .map_or(Ok(Format::Binary), |name| Format::named(&name).map_err(|error| error.message))?;
        let wait_max = match self.wait_max_ms.map(|ms| ms.0.trim().parse().map(Duration::from_millis)) {
            None => clients.read_time.unwrap_or(WAIT_DEFAULT),
            Some(Ok(wait)) if wait <= WAIT_MAX => wait,
            _ => {
                return Err(format!(
                    "consumer.request.timeout.ms must be between 0 and {}.",
                    WAIT_MAX.as_millis()
                ));
            }
        };
        // Version 1 has other words for the two ends.
        let offset_reset =
            self.offset_reset.map(|text| text.replace("smallest", "earliest").replace("largest", "latest"));
        let own = [
            ("auto.offset.reset", offset_reset),
            ("enable.auto.commit", self.auto_commit.map(|value| value.0)),
            ("fetch.min.bytes", self.fetch_min_bytes.map(|value| value.0).filter(|text| text != "-1")),
            ("group.id", Some(group.to_owned())),
            ("isolation.level", self.isolation_level),
        ];
        let mut properties = clients.consumer.clone();
        properties.extend(own.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
        let mut options = ConsumerConfig::from_properties(&properties).map_err(|error| error.to_string())?;
        limit_memory(&mut options, &properties);
        Ok((format, wait_max, options))
    }
}

/// The consumer protocol, whose first member does not wait for `group.initial.rebalance.delay.ms`. The client falls back
/// where the cluster lacks it. A group with classic members keeps its protocol, because joining would convert it.
async fn protocol(cluster: &Cluster, group: &str) -> Result<GroupProtocol, ApiError> {
    // This fails for a caller without rights on the group, who thus cannot take one of the places for instances.
    cluster.coordinator(CoordinatorKind::Group, group).await?;
    match groups::find(cluster, group).await {
        Ok(group) if group.protocol == GroupProtocol::Classic && !group.members.is_empty() => {
            Ok(GroupProtocol::Classic)
        }
        _ => Ok(GroupProtocol::Consumer),
    }
}

fn pattern(text: &str) -> Result<Pattern, ApiError> {
    if text.len() > PATTERN_TEXT_MAX {
        return Err(ApiError::new(
            UNPROCESSABLE,
            format!("topic_pattern may have {PATTERN_TEXT_MAX} bytes at most."),
        ));
    }
    let options = patterns::Options { compiled_bytes_max: PATTERN_BYTES_MAX, ..Default::default() };
    let regex = patterns::Automaton::whole(text, options);
    let regex =
        regex.map_err(|cause| ApiError::new(UNPROCESSABLE, format!("topic_pattern is invalid: {cause}")))?;
    Ok(Pattern::new(move |topic| regex.is_match(topic)))
}
