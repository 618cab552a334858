// Package ottla embeds a Kafka-compatible broker in a Go program or test.
//
// [Start] runs a node and returns when it serves clients; [Node.Close] stops it. Any Kafka client can
// connect to [Node.Addr]. Several nodes can run in one process and form a cluster. [Import] converts
// the log directories of an Apache Kafka node. The guide is docs/use/embedding.md.
package ottla
