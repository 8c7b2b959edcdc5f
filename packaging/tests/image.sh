# Starts the image in the ways in which Apache Kafka's image is started.
source "$(dirname "$0")/containers.sh"

for format in docker-archive oci-archive; do
    skopeo copy --quiet "$format:$PACKAGES/barnabas-$VERSION-image.tar" "dir:$format"
done

echo "    no variables, a volume, and the usual health checks"
create plain
volume plain data /var/lib/kafka/data
mkdir data/lost+found
prints appuser inside plain id -un
inside plain grep -q "BEGIN CERTIFICATE" /etc/ssl/certs/ca-certificates.crt
refuses "is a volume missing" inside plain BARNABAS_FORMAT_ON_START=false "${image_command[@]}"
refuses KAFKA_NUM_PARTITIONS inside plain KAFKA_NUM_PARTITIONS=many "${image_command[@]}"
refuses refused inside plain sh -c "nc -vz localhost 9092"
start plain "${image_command[@]}"
wait_for_node plain
write_records inside plain
inside plain sh -ec '
    nc -z localhost 9092
    bash -c "echo >/dev/tcp/localhost/9092"
    netstat -ltn | grep 9092
    /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092
    ./opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list | grep orders
    /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092 | grep 5L6g3nShT-eMCtK--X86sw
    /opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status' >health.log 2>&1
stop plain

echo "    a new container with that volume at Kafka's default path"
create second
volume second data /tmp/kraft-combined-logs
refuses CLUSTER_ID inside second CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qg "${image_command[@]}"
start second KAFKA_LOG4J_ROOT_LOGLEVEL=INFO "${image_command[@]}"
wait_for_node second
read_records inside second
stop second
grep -q INFO second-errors.log

echo "    a volume that belongs to root"
create denied
chown 0 denied/var/lib/kafka/data
refuses "user 1000" inside denied KAFKA_LOG_DIRS=/var/lib/kafka/data "${image_command[@]}"
start denied "${image_command[@]}"
wait_for_node denied
grep -q "deleted with the container" denied-errors.log
stop denied

# like_testcontainers NAME SCRIPT FIRST_LINE ADVERTISED_LISTENERS VARIABLE=VALUE...
# A module starts a shell that waits for a script. It writes the script when it knows the published port.
like_testcontainers() {
    create "$1"
    start "$1" "${@:5}" CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_PROCESS_ROLES=broker,controller \
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
        KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
        KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 \
        KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 \
        KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 \
        sh -ec "until [ -x $2 ]; do sleep 0.1; done; $2"
    printf '%s\n' "$3" "export KAFKA_ADVERTISED_LISTENERS=$4" /etc/kafka/docker/run |
        inside "$1" sh -c "cat >$2 && chmod 755 $2"
    wait_for_node "$1"
    grep -q "Transitioning from RECOVERY to RUNNING" "$1.log"
    prints 4L6g3nShT-eMCtK--X86sw inside "$1" kafka-cluster.sh cluster-id --bootstrap-server localhost:9092
    write_records inside "$1"
    read_records_in_group inside "$1"
}

echo "    the steps of Testcontainers for Java, .NET and Rust"
listeners=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094
like_testcontainers java /tmp/start.sh '#!/bin/bash' PLAINTEXT://localhost:9092,BROKER://java:9093 \
    KAFKA_NODE_ID=1 KAFKA_LISTENERS=$listeners
like_testcontainers dotnet /tmp/start.sh '#!/bin/bash' PLAINTEXT://127.0.0.1:9092,BROKER://dotnet:9093, \
    KAFKA_NODE_ID=1 KAFKA_LISTENERS=$listeners
like_testcontainers rust /opt/kafka/start.sh '#!/usr/bin/env bash' PLAINTEXT://localhost:9092,BROKER://localhost:9093 \
    KAFKA_BROKER_ID=1 KAFKA_LISTENERS=${listeners//\/:/\/0.0.0.0:}

echo "    a compose file with a broker and a controller, whose name resolves only later"
quorum=(KAFKA_CONTROLLER_QUORUM_VOTERS=1@controller:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER)
controller=(KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS=CONTROLLER://:9093)
create broker
start broker "${quorum[@]}" KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_LOG_DIRS=/tmp/logs \
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:9092 "${image_command[@]}"
eventually test -s broker/tmp/logs/meta.properties
create controller
refuses KAFKA_CONTROLLER_QUORUM_VOTERS inside controller "${controller[@]}" KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
    KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=not-started.test:9093 "${image_command[@]}"
start controller "${quorum[@]}" "${controller[@]}" "${image_command[@]}"
wait_for_node controller
wait_for_node broker
write_records inside broker
read_records inside broker
