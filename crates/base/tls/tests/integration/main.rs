//! Tests of settings, stores and handshakes. The comparison with Java is in `../java.rs`.

mod fuzz;
mod settings;
mod stores;
mod support;
mod verification;
