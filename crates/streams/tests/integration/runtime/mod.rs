//! Applications that run against a broker in this process.

mod failures;
mod groups;
mod health;
mod punctuators;
mod queries;
mod security;
mod setup;
mod sources;
mod truncation;
mod word_count;
