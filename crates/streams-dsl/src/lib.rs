//! Streams, tables, windows and joins of Barnabas Streams.
