<?xml version="1.0" encoding="UTF-8"?>
<!-- Flink's Kafka connector, for deploy/bench/nexmark/flink.sh. Its jar includes the Kafka client. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>signalbox.dev</groupId>
  <artifactId>flink-kafka</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <flink-kafka.version>5.0.0-2.2</flink-kafka.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.flink</groupId>
      <artifactId>flink-sql-connector-kafka</artifactId>
      <version>${flink-kafka.version}</version>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
