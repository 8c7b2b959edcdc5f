//! The state stores of Barnabas Streams.
