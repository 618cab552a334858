// Package keycloak tests single sign-on and teams with a real Keycloak: the console in headless Chromium, Kafka's Java
// clients and tools, and librdkafka.
//
//	make keycloak
//
// The suite needs a JDK, Maven, Python and chromium. It fetches Keycloak and Kafka from Maven Central, and
// confluent-kafka from PyPI. testdata/realm.json has the users, groups and clients.
package keycloak
