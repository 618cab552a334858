package main

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ottla"
	"ottla/protocol/config"
)

const importHelp = `Make a data directory for "ottla serve" out of the directories of one stopped Apache Kafka node:
all of log.dirs, and metadata.log.dir if that is another. It gets the same topics, ids, configs,
records, offsets and committed offsets. Kafka's directories are not changed.

Give Kafka's server.properties with --config. It holds the retention and the other defaults of
topics, which are stored in the new cluster.

The import is refused if it would lose something: a replica that is missing, out of sync or corrupt,
a tiered topic, message format v0 or v1, or a crashed node. --force imports what there is and
lists what is missing. ACLs, SASL and TLS are not carried over, and a warning says so.`

func newImport() *cobra.Command {
	var o ottla.ImportOptions
	var file string
	c := &cobra.Command{
		Use: "import KAFKA_LOG_DIR...", Short: "Make a data directory out of Apache Kafka's", Args: cobra.MinimumNArgs(1),
		Long:    importHelp,
		Example: "  ottla import /var/lib/kafka/data --config /etc/kafka/server.properties --data /var/lib/ottla",
		RunE: func(c *cobra.Command, args []string) (err error) {
			o.From = args
			o.Logger = slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			if c.Flags().Changed("config") {
				if o.Properties, err = readKafkaProperties(file); err != nil {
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
	c.Flags().StringVar(&o.Data, "data", "ottla-data", "the directory to make; empty, or not there yet")
	c.Flags().StringVar(&file, "config", "", "Kafka's server.properties; its topic defaults are stored in the new cluster")
	c.Flags().BoolVar(&o.Link, "link", false, "share the files of closed segments by hard links instead of copying them")
	c.Flags().BoolVar(&o.Force, "force", false, "import despite losses or a crash of Kafka, and list what is missing")
	return c
}

func readKafkaProperties(name string) (map[string]string, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() // read only
	return config.ParseProperties(f)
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

// printImportResult ends with a command that deletes no record that Kafka kept, and that does not open
// a secured cluster to the network.
func printImportResult(w io.Writer, o ottla.ImportOptions, done *ottla.Imported) {
	fmt.Fprintf(w, "imported %d topics with %d partitions, %d bytes, of cluster %s, node %d\n",
		done.Topics, done.Partitions, done.Bytes, done.ClusterID, done.NodeID)
	for _, name := range slices.Sorted(maps.Keys(done.Defaults)) {
		fmt.Fprintf(w, "stored as cluster default: %s=%s\n", name, done.Defaults[name])
	}
	command := "ottla serve --data " + shellQuote(o.Data)
	if done.Secured {
		fmt.Fprintln(w, "the command below listens on loopback only, because ottla has no access control")
		command += " --listen 127.0.0.1:9092"
	}
	if len(done.Properties) > 0 && o.Properties == nil {
		fmt.Fprintln(w, "the command below switches off the default retention; use its --set at every start, "+
			"until you have set the retention that you want")
	} else if len(done.Properties) > 0 {
		fmt.Fprintln(w, "the cluster cannot store what the command below gives with --set; use it at every start")
	}
	for _, name := range slices.Sorted(maps.Keys(done.Properties)) {
		command += " --set " + shellQuote(name+"="+done.Properties[name])
	}
	fmt.Fprintln(w, "serve them with:", command)
}

var plainShellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

func shellQuote(word string) string {
	if plainShellWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
