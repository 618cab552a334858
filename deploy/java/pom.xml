<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ottla</groupId>
  <artifactId>ottla</artifactId>
  <!-- `make dist` sets the version, and builds the jar. -->
  <version>0</version>
  <packaging>jar</packaging>
  <description>A Kafka broker in one binary, and throwaway clusters of it for tests</description>
  <licenses>
    <license><name>Apache-2.0</name></license>
  </licenses>
  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>6.1.3</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
</project>
