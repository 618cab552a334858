// Package console is the web console: server-rendered pages over a Kafka client that acts as the
// person who is logged in. It has no authorizer of its own: the brokers decide. See DESIGN.md.
package console
