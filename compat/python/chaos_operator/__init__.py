"""Plays an operator: seeded sequences of real commands on two secured clusters and a bucket, under transactional load.
Whenever a command exits with 0 or a status is healthy, librdkafka must confirm that claim against a model.
`cargo xtask chaos operator` runs it."""
