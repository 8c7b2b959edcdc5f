# For Confluent's image: a command that changes the image's scripts, and a container that waits for the broker.
services:
  kafka:
    image: $IMAGE
    ports: ["127.0.0.1:9092:9092"]
    command:
      - bash
      - -ec
      - |
        cd /etc/confluent/docker
        echo 'echo num.partitions=4 >>/etc/kafka/kafka.properties' >>configure
        echo 'kafka-storage format -g -t MkU3OEVBNTcwNTJENDM2Qg -c /etc/kafka/kafka.properties' >>ensure
        exec ./run
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://kafka:29092,CONTROLLER://kafka:9093,HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  registry:
    image: $IMAGE
    command:
      - bash
      - -ec
      - |
        cub kafka-ready -b PLAINTEXT://kafka:29092 1 60
        /usr/bin/kafka-topics --bootstrap-server kafka:29092 --create --topic orders
        printf '%s\n' listeners=http://0.0.0.0:8081 kafkastore.bootstrap.servers=kafka:29092 >/tmp/registry
        exec schema-registry-start /tmp/registry
