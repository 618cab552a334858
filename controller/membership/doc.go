// Package membership is a node's own side of belonging to a cluster: it finds or bootstraps the
// cluster, keeps the connections to the metadata quorum, registers the node, sends its heartbeats
// and performs its controlled shutdown.
//
// A node creates the types in this order: Self (who the node is), Discovery (which cluster it
// belongs to), Member (registration and heartbeats) with its Peers (the other nodes). The package
// reaches the rest of the node only through the interfaces in interfaces.go. See DESIGN.md.
package membership
