// Package telemetry implements client metrics (KIP-714). It tells each client which metrics the
// operator's subscriptions ask for, and keeps what the client pushes as Prometheus series.
//
// The state is per node and in memory, as in Kafka: a client pushes to one broker at a time. The
// package has no goroutine. Silent clients are forgotten when a request or a scrape comes by.
//
// manager.go has the protocol, subscriptions.go the matching, series.go the conversion from OTLP,
// and metrics.go the collector.
package telemetry
