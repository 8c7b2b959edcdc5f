# `docker compose up` builds and starts a node at localhost:9092, with its console at http://localhost:8080.
# Other services in this file reach it at barnabas:19092. There is no authentication, so the ports stay on loopback.
services:
  barnabas:
    build:
      context: .
      args:
        # Unoptimized, and meant for trying. For measurements, change it to `release` and add --build.
        PROFILE: dev
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080
    environment:
      KAFKA_LISTENERS: DOCKER://:19092,HOST://:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: DOCKER://barnabas:19092,HOST://127.0.0.1:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: DOCKER:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
      BARNABAS_CONSOLE_LISTENER: 0.0.0.0:8080
      BARNABAS_METRICS_LISTENER: 127.0.0.1:9464
    volumes:
      - data:/var/lib/kafka/data
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:9464/ready
      interval: 2s
      start_period: 1m

volumes:
  data:
