// Package listener reads Kafka's listener settings and decides which listeners a node opens, what
// each advertises, and which ones the node uses to reach other nodes. It also checks the settings
// that name plug-ins, and looks for misspelt security settings.
//
// The package opens no socket. Its functions take properties that have passed config.Normalize.
// Start reading at listener.go, then plan.go.
package listener
