//! Configs of a client metrics subscription.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    int("interval.ms", Text("300000")).doc("How often matching clients push their metrics."),
    list("match", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .doc("Which clients the subscription matches, as selector=pattern pairs."),
    list("metrics", Text("")).items(&[], EMPTY_ALLOWED).doc("Prefixes of the metrics that are requested."),
];
