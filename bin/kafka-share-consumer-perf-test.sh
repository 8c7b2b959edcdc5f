#!/bin/sh
exec "$(dirname -- "$0")/barnabas-run" kafka-share-consumer-perf-test "$@"
