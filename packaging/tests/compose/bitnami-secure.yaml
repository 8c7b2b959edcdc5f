# For Bitnami's image: SASL on one listener, client certificates on another, a volume and a script.
services:
  kafka:
    image: $IMAGE
    user: ${NODE_USER:-1000:1000}
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9094:9094"]
    volumes:
      - data:/bitnami
      - ./certs:/bitnami/kafka/config/certs:ro
      - ./first.sh:/docker-entrypoint-initdb.d/first.sh:ro
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_LISTENERS: CLIENT://:9092,CONTROLLER://:9093,MUTUAL://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: CLIENT://localhost:9092,MUTUAL://localhost:9094
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT,MUTUAL:SSL
      KAFKA_CFG_INTER_BROKER_LISTENER_NAME: MUTUAL
      KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
      KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_CONTROLLER_PASSWORD: of-controllers
      KAFKA_CLIENT_USERS: ann,bob
      KAFKA_CLIENT_PASSWORDS: of-ann,of"bob\
      KAFKA_TLS_TYPE: ${TLS_TYPE:-JKS}
      KAFKA_CERTIFICATE_PASSWORD: ${STORE_PASSWORD-of-stores}
    healthcheck:
      test: >-
        /opt/bitnami/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092
        --command-config /opt/bitnami/kafka/config/producer.properties
      interval: 1s
      retries: 60
volumes:
  data:
