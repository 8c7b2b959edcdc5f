#!/bin/sh
exec "$(dirname -- "$0")/barnabas-run" connect-standalone "$@"
