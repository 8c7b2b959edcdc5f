# For Apache Kafka's image: a broker, and a controller whose name resolves only after the broker has started.
x-shared: &shared
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
services:
  kafka:
    image: $IMAGE
    ports: ["127.0.0.1:9092:9092"]
    environment:
      <<: *shared
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_LOG_DIRS: /tmp/logs
    healthcheck:
      test: test -s /tmp/logs/meta.properties
      interval: 1s
      retries: 60
  controller:
    image: $IMAGE
    depends_on:
      kafka: { condition: service_healthy }
    environment:
      <<: *shared
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
