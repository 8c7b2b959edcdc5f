#!/bin/bash
# round-trip.sh ADDRESS [KCAT_OPTION]...: writes records to a new topic, and reads them in a consumer group.
set -euo pipefail
topic=round-trip-$SRANDOM
seq 100 | timeout 90 kcat -b "$@" -P -t "$topic"
timeout 90 kcat -b "$@" -q -X auto.offset.reset=earliest -c 100 -G "$topic" "$topic" | sort -n | diff - <(seq 100) >&2
