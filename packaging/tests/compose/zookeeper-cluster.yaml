# For Confluent's image with ZooKeeper: three brokers without ids, with SASL between them and an authorizer.
x-node: &node
  image: $IMAGE
x-shared: &shared
  BARNABAS_REPLACE_ZOOKEEPER: ${BROKERS:-}
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SASL_PLAINTEXT,OUTSIDE:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-256
  KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-256
  KAFKA_LISTENER_NAME_INSIDE_SCRAM___SHA___256_SASL_JAAS_CONFIG: >-
    org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="of-brokers";
  KAFKA_AUTHORIZER_CLASS_NAME: kafka.security.authorizer.AclAuthorizer
  KAFKA_SUPER_USERS: User:broker
  KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND: "true"
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 3
services:
  kafka1:
    <<: *node
    ports: ["127.0.0.1:19092:19092"]
    environment:
      <<: *shared
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka1:9093,OUTSIDE://127.0.0.1:19092
  kafka2:
    <<: *node
    ports: ["127.0.0.1:29092:29092"]
    environment:
      <<: *shared
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka2:9093,OUTSIDE://127.0.0.1:29092
  kafka3:
    <<: *node
    ports: ["127.0.0.1:39092:39092"]
    environment:
      <<: *shared
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka3:9093,OUTSIDE://127.0.0.1:39092
