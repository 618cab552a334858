// Package listener reads Kafka's listener settings and decides where a node listens and what it
// advertises. It also refuses settings that ask for security, which this version cannot enforce.
//
// A node serves one PLAINTEXT listener, for clients and for other nodes. Controller listeners beside
// it are parsed and checked, but not opened. The package opens no socket. Its functions take
// properties that have passed config.Normalize. Start reading at plan.go, then security.go.
package listener
