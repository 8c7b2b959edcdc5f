# For wurstmeister's image: the host's address comes from a command.
services:
  kafka:
    image: $IMAGE
    command: start-kafka.sh
    ports: ["9095:9092"]
    volumes: ["data:/kafka"]
    environment:
      BARNABAS_REPLACE_ZOOKEEPER: single
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      HOSTNAME_COMMAND: ip route | awk '/^default/ { print $$3 }'
      KAFKA_ADVERTISED_PORT: 9095
      KAFKA_CREATE_TOPICS: orders:3:1
volumes:
  data:
