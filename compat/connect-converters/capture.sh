#!/bin/sh
# Writes Kafka's answers into the fixture of crate connect-converters, with Java 17.
# Arguments: the `libs` folder of Apache Kafka 4.3.1, and the number of random cases of each kind.
set -eu
here=$(dirname "$0")
java -Duser.timezone=UTC -Xmx256m -XX:TieredStopAtLevel=1 -cp "$1/*" "$here/ConverterCases.java" \
    "$here/../../crates/connect/converters/testdata/kafka.txt" "${2:-150}"
