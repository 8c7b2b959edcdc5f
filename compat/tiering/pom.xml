<?xml version="1.0" encoding="UTF-8"?>
<!-- Aiven's storage plugin, with which Apache Kafka keeps remote segments in a directory. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>barnabas.compat</groupId>
  <artifactId>tiering</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <plugin.version>1.0.0</plugin.version>
  </properties>
  <dependencies>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-core</artifactId><version>${plugin.version}</version></dependency>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-storage-filesystem</artifactId><version>${plugin.version}</version></dependency>
  </dependencies>
</project>
