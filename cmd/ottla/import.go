package main

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"ottla"
	"ottla/internal/admin"
)

const importHelp = `Create a data directory for "ottla serve" from the directories of one stopped Apache Kafka node
in KRaft mode. Name every directory of log.dirs, and metadata.log.dir if it is separate. The new
one-node cluster has the same topics, topic ids, configs, records, committed offsets, ACLs, SCRAM
users, delegation tokens and quotas. Kafka's directories are not changed.

Pass Kafka's server.properties with --config. It holds the retention and other topic defaults,
which the import stores in the new cluster, and the listeners and security settings, which it
writes to server.properties in the data directory. Without it the node listens on loopback only.

The import is refused if it would lose data: a replica that is missing, out of sync or corrupt, a
topic with tiered storage, or a node that crashed. --force imports what is there and lists what
is missing.`

func newImport() *cobra.Command {
	var o ottla.ImportOptions
	var file string
	c := &cobra.Command{
		Use:     "import KAFKA_LOG_DIR...",
		Short:   "Create a data directory from the log directories of a stopped Apache Kafka node",
		Args:    cobra.MinimumNArgs(1),
		Long:    importHelp,
		Example: "  ottla import /var/lib/kafka/data --config /etc/kafka/server.properties --data /var/lib/ottla",
		RunE: func(c *cobra.Command, args []string) (err error) {
			o.From = args
			o.Logger = slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			if c.Flags().Changed("config") {
				if o.Properties, err = readPropertiesFile(file); err != nil {
					return fmt.Errorf("--config %s: %w", file, err)
				}
			}
			done, err := ottla.Import(c.Context(), o)
			if err != nil {
				return err
			}
			printImportNotes(c.ErrOrStderr(), done)
			printImportResult(c.OutOrStdout(), o, done)
			return nil
		},
	}
	c.Flags().StringVar(&o.Data, "data", "ottla-data",
		"the data `DIR` to create; it must be empty or not exist")
	c.Flags().StringVar(&file, "config", "",
		"Kafka's server.properties `FILE`; its topic defaults, listeners and security are carried over")
	c.Flags().BoolVar(&o.Link, "link", false, "hard-link closed segments instead of copying them")
	c.Flags().BoolVar(&o.Force, "force", false,
		"import even if data would be lost or Kafka crashed, and list what is missing")
	return c
}

// printImportNotes prints what was not imported, the gravest last.
func printImportNotes(w io.Writer, done *ottla.Imported) {
	for _, text := range done.Ignored {
		fmt.Fprintln(w, "left out:", text)
	}
	for _, name := range slices.Sorted(maps.Keys(done.NotImported)) {
		fmt.Fprintf(w, "left out: %s (%d)\n", name, done.NotImported[name])
	}
	for _, text := range done.Warnings {
		fmt.Fprintln(w, "warning:", text)
	}
	for _, text := range done.Missing {
		fmt.Fprintln(w, "missing:", text)
	}
}

// printImportResult ends with a command that deletes no record that Kafka kept, and that listens no more
// widely than Kafka did.
func printImportResult(w io.Writer, o ottla.ImportOptions, done *ottla.Imported) {
	fmt.Fprintf(w, "imported %d topics with %d partitions, %d bytes, of cluster %s, node %d\n",
		done.Topics, done.Partitions, done.Bytes, done.ClusterID, done.NodeID)
	for _, name := range slices.Sorted(maps.Keys(done.Access)) {
		fmt.Fprintf(w, "imported %s (%d)\n", name, done.Access[name])
	}
	for _, name := range slices.Sorted(maps.Keys(done.Defaults)) {
		fmt.Fprintf(w, "stored as cluster default: %s=%s\n", name, done.Defaults[name])
	}
	command := "ottla serve --data " + admin.ShellQuote(o.Data)
	if done.ConfigFile != "" {
		fmt.Fprintf(w, "Kafka's listeners and security settings are in %s; use it at every start\n", done.ConfigFile)
		command += " --config " + admin.ShellQuote(done.ConfigFile)
	} else {
		fmt.Fprintln(w, "the command below listens on loopback only, because Kafka's listeners are not known")
		command += " --listen " + admin.ShellQuote(done.Listen)
	}
	if done.Properties["log.retention.ms"] == "-1" && o.Properties == nil {
		fmt.Fprintln(w, "the command below turns off the default retention; keep its --set options at every start "+
			"until you have set the retention that you want")
	} else if len(done.Properties) > 0 {
		fmt.Fprintln(w, "the --set options below are not stored in the cluster; keep them at every start")
	}
	for _, name := range slices.Sorted(maps.Keys(done.Properties)) {
		command += " --set " + admin.ShellQuote(name+"="+done.Properties[name])
	}
	fmt.Fprintln(w, "start the node with:", command)
}
