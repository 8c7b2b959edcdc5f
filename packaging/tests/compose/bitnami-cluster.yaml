# For Bitnami's image: three nodes that log in at each other.
x-node: &node
  image: $IMAGE
x-shared: &shared
  KAFKA_KRAFT_CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qg
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,HOST:PLAINTEXT
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-512
  KAFKA_CFG_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_CFG_MIN_INSYNC_REPLICAS: 3
  KAFKA_CONTROLLER_PASSWORD: of-controllers
  KAFKA_INTER_BROKER_USER: broker
  KAFKA_INTER_BROKER_PASSWORD: of, brokers
  KAFKA_OPTS: -Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf
  KAFKA_CLIENT_PASSWORDS: of-clients
services:
  kafka1:
    <<: *node
    ports: ["127.0.0.1:19092:19092"]
    volumes: ["data1:/bitnami/kafka"]
    environment:
      <<: *shared
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_LISTENERS: INTERNAL://:9092,CONTROLLER://0.0.0.0:9093,HOST://:19092
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka1:9092,HOST://127.0.0.1:19092
  kafka2:
    <<: *node
    ports: ["127.0.0.1:29092:29092"]
    volumes: ["data2:/bitnami/kafka"]
    environment:
      <<: *shared
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_LISTENERS: INTERNAL://:9092,CONTROLLER://0.0.0.0:9093,HOST://:29092
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka2:9092,HOST://127.0.0.1:29092
  kafka3:
    <<: *node
    ports: ["127.0.0.1:39092:39092"]
    volumes: ["data3:/bitnami/kafka"]
    environment:
      <<: *shared
      KAFKA_CFG_NODE_ID: 3
      KAFKA_CFG_LISTENERS: INTERNAL://:9092,CONTROLLER://0.0.0.0:9093,HOST://:39092
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka3:9092,HOST://127.0.0.1:39092
volumes:
  data1:
  data2:
  data3:
