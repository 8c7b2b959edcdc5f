//! Tests of the codec against Kafka's bytes, a second codec and damaged input.

mod api_table;
mod extensions;
mod golden;
mod golden_rows;
mod robustness;
mod second_codec;
