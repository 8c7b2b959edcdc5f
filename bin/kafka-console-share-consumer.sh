#!/bin/sh
exec "$(dirname -- "$0")/barnabas-run" kafka-console-share-consumer "$@"
