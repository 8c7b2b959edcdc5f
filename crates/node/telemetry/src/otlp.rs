//! Decodes OpenTelemetry's message `MetricsData` (version 1) into data points. Only gauges and sums are read, because
//! Kafka's clients send no other types.

use crate::protobuf::{Malformed, Value, fields, nested, single};
use crate::series::{Builder, Labels, Metric, add_label};

// Protobuf field numbers. Each constant is named after its message, followed by its field.
const DATA_RESOURCE_METRICS: u64 = 1;
const RESOURCE_METRICS_RESOURCE: u64 = 1;
const RESOURCE_METRICS_SCOPES: u64 = 2;
const RESOURCE_ATTRIBUTES: u64 = 1;
const SCOPE_METRICS: u64 = 2;
const METRIC_NAME: u64 = 1;
const METRIC_GAUGE: u64 = 5;
const METRIC_SUM: u64 = 7;
const GAUGE_OR_SUM_POINTS: u64 = 1;
const SUM_TEMPORALITY: u64 = 2;
const SUM_IS_MONOTONIC: u64 = 3;
const POINT_DOUBLE: u64 = 4;
const POINT_INTEGER: u64 = 6;
const POINT_ATTRIBUTES: u64 = 7;
const ATTRIBUTE_KEY: u64 = 1;
const ATTRIBUTE_VALUE: u64 = 2;
const VALUE_STRING: u64 = 1;
const VALUE_BOOL: u64 = 2;
const VALUE_INTEGER: u64 = 3;
const VALUE_DOUBLE: u64 = 4;

/// OpenTelemetry's delta temporality: a data point holds the change since the previous push.
const DELTA: u64 = 1;

/// Adds all data points of a push to the builder.
pub fn decode(data: &[u8], builder: &mut Builder<'_>) -> Result<(), Malformed> {
    for resource_metrics in nested(data, DATA_RESOURCE_METRICS) {
        let resource_metrics = resource_metrics?;
        let resource = single(resource_metrics, RESOURCE_METRICS_RESOURCE)?;
        let labels = with_attributes(Labels::new(), resource, RESOURCE_ATTRIBUTES)?;
        for scope in nested(resource_metrics, RESOURCE_METRICS_SCOPES) {
            for metric in nested(scope?, SCOPE_METRICS) {
                decode_metric(metric?, labels.as_ref(), builder)?;
            }
        }
    }
    Ok(())
}

/// Adds the data points of one metric to the builder. `resource` holds the labels of the metric's resource, or is
/// `None` if they exceed the label limits.
fn decode_metric(
    message: &[u8],
    resource: Option<&Labels>,
    builder: &mut Builder<'_>,
) -> Result<(), Malformed> {
    let mut metric =
        Metric { name: text(single(message, METRIC_NAME)?)?, is_counter: false, is_delta: false };
    let (gauge, sum) = (single(message, METRIC_GAUGE)?, single(message, METRIC_SUM)?);
    for field in fields(sum) {
        match field? {
            (SUM_TEMPORALITY, Value::Varint(temporality)) => metric.is_delta = temporality == DELTA,
            (SUM_IS_MONOTONIC, Value::Varint(flag)) => metric.is_counter = flag != 0,
            _ => {}
        }
    }
    let points = if sum.is_empty() { gauge } else { sum };
    if points.is_empty() {
        builder.dropped += 1;
    }
    for point in nested(points, GAUGE_OR_SUM_POINTS) {
        let point = point?;
        let labels = match resource.filter(|_| builder.admit(&metric)) {
            Some(resource) => with_attributes(resource.clone(), point, POINT_ATTRIBUTES)?,
            None => None,
        };
        match (labels, value_of(point)?) {
            (Some(labels), Some(value)) => builder.add(&metric, labels, value),
            _ => builder.dropped += 1,
        }
    }
    Ok(())
}

fn value_of(point: &[u8]) -> Result<Option<f64>, Malformed> {
    fields(point).try_fold(None, |found, field| {
        Ok(match field? {
            (POINT_DOUBLE, Value::Fixed64(bits)) => Some(f64::from_bits(bits)),
            (POINT_INTEGER, Value::Fixed64(bits)) => Some(bits.cast_signed() as f64),
            _ => found,
        })
    })
}

/// Adds the attributes in field `number` of the message to `labels`. Returns `None` if they exceed the label limits.
fn with_attributes(mut labels: Labels, message: &[u8], number: u64) -> Result<Option<Labels>, Malformed> {
    for attribute in nested(message, number) {
        let attribute = attribute?;
        let value = match fields(single(attribute, ATTRIBUTE_VALUE)?).last().transpose()? {
            Some((VALUE_STRING, Value::Bytes(bytes))) => text(bytes)?.to_owned(),
            Some((VALUE_BOOL, Value::Varint(flag))) => (flag != 0).to_string(),
            Some((VALUE_INTEGER, Value::Varint(bits))) => bits.cast_signed().to_string(),
            Some((VALUE_DOUBLE, Value::Fixed64(bits))) => f64::from_bits(bits).to_string(),
            _ => continue,
        };
        if !add_label(&mut labels, text(single(attribute, ATTRIBUTE_KEY)?)?, value) {
            return Ok(None);
        }
    }
    Ok(Some(labels))
}

fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(bytes).map_err(|_| Malformed)
}
