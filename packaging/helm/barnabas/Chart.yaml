apiVersion: v2
name: barnabas
description: Barnabas, a broker for Apache Kafka's clients.
type: application
# `cargo xtask package` replaces both versions with that of Cargo.toml.
version: 0.0.0
appVersion: "0.0.0"
