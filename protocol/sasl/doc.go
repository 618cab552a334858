// Package sasl authenticates connections with PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER,
// configured with Kafka's settings and JAAS entries.
//
// A Server holds the mechanisms of one listener, and a Session is the login state of one
// connection. A Client logs a node in to another. DESIGN.md has the states and a file map.
package sasl
