//! Tests of the SASL mechanisms, client against server.

mod endpoints;
mod fuzz;
mod kerberos;
mod msk;
mod passwords;
mod support;
mod tokens;
