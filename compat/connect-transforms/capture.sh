#!/bin/sh
# Writes the fixtures of crate connect-transforms with Java 17. The argument is the number of random patterns.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
mvn -q -B dependency:copy-dependencies -DoutputDirectory="$work"
mvn -q -B dependency:copy -Dartifact=io.debezium:debezium-core:0.9.5.Final -DoutputDirectory="$work/old"
javac -proc:none -encoding UTF-8 -cp "$work/*" -d "$work" src/*.java
run() { java -Dfile.encoding=UTF-8 -cp "$work:$work/*" "$@"; }
run TransformCases cases.txt "$work/old/debezium-core-0.9.5.Final.jar" > ../../crates/connect/transforms/testdata/transforms.jsonl
run PatternCases "${1:-300}" > ../../crates/connect/transforms/testdata/patterns.jsonl
