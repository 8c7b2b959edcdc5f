#!/bin/sh
exec "$(dirname -- "$0")/barnabas-run" kafka-client-metrics "$@"
