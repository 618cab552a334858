package ottla

import (
	"context"
	"fmt"
	"log/slog"

	"ottla/controller/importer"
	"ottla/internal/node"
	"ottla/protocol"
)

// ImportOptions says what Import takes and where it puts it.
type ImportOptions struct {
	// From are the log directories of one stopped Apache Kafka node, and its metadata.log.dir if
	// that is another directory. Nothing in them is changed.
	From []string
	// Data is the directory of the new node. It must be absent or empty; lost+found may be in it.
	Data string
	// Link shares closed segments with Kafka's directories by hard links instead of copying them.
	// It needs one file system and a clean shutdown.
	Link bool
	// Unclean accepts directories that Kafka did not close. Every log is recovered at its first use.
	Unclean bool
	Logger  *slog.Logger // nil: slog.Default()
	// Properties are the contents of Kafka's server.properties; nil if the file is not at hand. Its
	// topic defaults are stored in the new cluster.
	Properties map[string]string
	// Force imports although records are lost, and lists the losses in
	// Imported.Missing. Without it they are an error.
	Force bool
}

// Imported tells what Import has done. No text in it holds a password.
type Imported struct {
	ClusterID          string
	NodeID             protocol.BrokerID
	Topics, Partitions int
	Bytes              int64 // of the files copied or linked
	// Ignored are the dynamic configs, quotas and credentials that were left out, each with the reason.
	Ignored []string
	// NotImported counts, by name, the records of Kafka's metadata that cannot be decoded.
	NotImported map[string]int
	// Missing lists the losses that Force or Unclean accepted.
	Missing []string
	// Warnings are what the operator should know before the node starts, such as the topics that
	// would lose records to the default retention.
	Warnings []string
	// Defaults are the topic defaults stored in the new cluster, under the names of broker configs.
	Defaults map[string]string
	// Properties are the broker configs to start the node with: settings of Kafka's file that a
	// cluster cannot store or, without the file, those that keep retention from deleting records.
	Properties map[string]string
	// Secured is true if Kafka restricted access. The new node does so only if it is started with
	// the settings in ConfigFile and Properties.
	Secured bool
	// Access counts the imported "ACLs", "SCRAM credentials", "delegation tokens" and "client quotas".
	Access map[string]int
	// ConfigFile is a properties file in the data directory with Kafka's listeners and their security
	// settings, including passwords. It is empty if the listeners are not known.
	ConfigFile string
	// Listen is a loopback address for the node to listen on if there is no ConfigFile.
	Listen string
}

// Import makes a node's data directory out of Apache Kafka's log directories: cluster id, node id,
// topics with their ids and configs, records, offsets, leader epochs, producer state, committed
// offsets, transactions, ACLs, SCRAM credentials, delegation tokens and quotas. Each partition is left
// with this one replica. See docs/start/importing.md.
//
// Import reads the header of every batch before it writes anything, and names in its error all that
// would be lost. If it fails, it removes what it has written. If its process is killed, Start refuses
// the directory.
func Import(ctx context.Context, o ImportOptions) (*Imported, error) {
	report, err := importer.Run(ctx, importer.Options(o), node.QuorumDir)
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	return (*Imported)(report), nil
}
