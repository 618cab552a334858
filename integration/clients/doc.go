// Package clients runs other people's tools and clients against a node and against Apache Kafka, and compares what they say.
//
// The suite fetches Apache Kafka from Maven Central (a JDK 25, Maven, kcat and librdkafka's Python binding must be installed) and is built only with the tag "clients": make clients.
// script_*_test.go hold the invocations of tools, transcript_test.go runs them; testdata/Facts.java is a program over Kafka's own producer, consumer and Admin, whose sections count as one
// invocation each; raw_*_test.go hold requests that no client would send. testdata/*differences.txt hold every difference that is allowed, each with its reason. Start reading at suite_test.go.
//
// ecosystem_test.go and debezium_test.go run Flink, Spark and Debezium against a node alone. Debezium
// needs Debian's PostgreSQL. registry_*_test.go run the clients of the schema registry, from PyPI and npm.
// rest_test.go runs two clients of the REST API, from PyPI. raw_old_test.go compares the versions that Kafka 4 has
// removed with Kafka 3.9, and old_clients_test.go runs clients that send them.
package clients
