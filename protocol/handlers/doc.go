// Package handlers answers Kafka's requests, with one table of API keys and one file for each key.
//
// It sits between package server, which knows connections and the order of responses, and the rest of the broker, which
// it reaches through the interfaces in Options. Nothing here is stored on disk.
//
// A handler resolves names, authorizes, validates, calls the broker, and fills in the response. The first comment of
// its file lists its versions and its differences from Apache Kafka. Produce and Fetch are parsed and written in place,
// and do not allocate. The other keys use kmsg's types, which package wire decodes under a memory limit.
//
// Start reading at table.go and dispatch.go, then 64_unregister_broker.go (a small key) and 00_produce.go.
package handlers
