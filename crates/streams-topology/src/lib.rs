//! Topologies, processors and the test driver of Barnabas Streams.
