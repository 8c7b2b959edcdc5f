#!/bin/sh
# Kafka's image has an entry point with this name, and some manifests call it.
exec "$@"
