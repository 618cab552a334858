package ottla

import (
	"context"
	"log/slog"
	"net"

	"ottla/log/vfs"
)

// Config configures a node. The zero value works: data in ./ottla-data, port 9092 on loopback,
// no HTTP. A field that is set overrides the property with the same purpose.
type Config struct {
	// Data is the data directory. Empty means log.dirs of Properties, else "ottla-data".
	Data string
	// Listen is the HOST:PORT for Kafka clients and other nodes; port 0 picks a free port. Empty means
	// listeners of Properties, else port 9092: on all interfaces if Advertise, Join, Properties or the
	// data directory name an address or a cluster, and otherwise on 127.0.0.1 and ::1.
	Listen string
	// Advertise is the HOST:PORT that clients and other nodes are told to connect to. Empty means
	// advertised.listeners of Properties, else the local address of each connection.
	Advertise string
	// HTTP is the HOST:PORT for readiness, health and metrics. Empty means no HTTP server.
	HTTP string
	// NodeID is the node's id. Nil means node.id of Properties, else the id in the data directory,
	// else 1 in a new cluster, else an id that the cluster assigns.
	NodeID *int32
	// Join lists the HOST:PORT of nodes of the cluster to join. A node with Join and an empty data
	// directory never bootstraps a cluster on its own.
	Join []string
	// BootstrapExpect bootstraps a cluster once this many nodes with empty data directories, this one
	// included, see each other. Join and BootstrapExpect must be the same on all of them. Zero: never.
	BootstrapExpect int
	// Secret authenticates the nodes of a cluster to each other: one line of at least 16 characters.
	// Empty means ottla.cluster.secret of Properties, else the secret in the data directory, which a new
	// cluster generates. With Kafka's quorum settings, nodes can do without; see docs/operate/settings.md#listeners.
	Secret string
	// Storage is the object store of tiered topics: a file://, s3://, az:// or gs:// URL. Empty means
	// ottla.storage.url of Properties, else the directory ottla.objects in the data directory.
	Storage string
	// Registry is a HOST:PORT that serves the schema registry at its root, besides /registry/ on HTTP. Empty
	// means ottla.registry.address of Properties, else no such port.
	Registry string
	// Properties are Kafka's broker configs by name. Blanks around names, values and list items are
	// ignored, and ${file:PATH:KEY} and ${env:NAME} are resolved. An invalid value is an error, and so
	// is a security setting that cannot be enforced. A name that has no effect is logged.
	Properties map[string]string
	// Logger receives the node's log. Nil means slog.Default().
	Logger *slog.Logger
	// FS is the file system. Nil means the operating system's.
	FS vfs.FS
	// DialFunc connects to other nodes and to the object store. Nil means TCP.
	DialFunc func(ctx context.Context, network, address string) (net.Conn, error)
	// ListenFunc opens each Kafka listener. Nil means TCP.
	ListenFunc func(ctx context.Context, network, address string) (net.Listener, error)
}
