package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
)

// byteSize is a number of bytes in JSON, and has a unit in a table.
type byteSize int64

func (b byteSize) String() string {
	if b < 1024 {
		return fmt.Sprintf("%d B", int64(b))
	}
	value, units := float64(b)/1024, "KMGTP"
	for value >= 1024 && len(units) > 1 {
		value, units = value/1024, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, units[0])
}

// tieredSizeCells returns the local and the remote size of p, which may be nil.
func tieredSizeCells(p *storageadmin.TieredPartition) (local, remote any) {
	if p == nil {
		return nil, nil
	}
	if p.LocalBytes != nil {
		local = byteSize(*p.LocalBytes)
	}
	return local, knownIf(p.Claimed, byteSize(p.RemoteBytes))
}

func newStorageStatus(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "status [TOPIC]",
		Short: "Show the sizes and lag of tiered topics and Iceberg tables, and the use of the store",
		Long: `Show each tiered partition as its leader saw it within the last second or two: the offsets, the
size on the leader's disk and in the store, what is not uploaded yet (LAG), and what the upload waits
for. Then show each broker's journal, the objects that wait for deletion (GARBAGE), its requests
since it started, and an estimate of what a month would cost on S3. For each topic that has been written,
estimate the cost with and without diskless.enable. That estimate needs no store. Once a directory is
configured or used as the store, only the JSON output has the estimates.

For each Iceberg table, show its rows, the records in its side table (REJECTED), and the offsets that
it lacks, with the longest wait (LAG). A dash means unknown. The JSON output has each partition.

The exit code is 1 if the output is incomplete. To test for problems, use "ottla cluster health --check".
The command needs Describe on the cluster, and DescribeConfigs on the topics.`,
		Example:           "  ottla storage status\n  ottla storage status orders --output json",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, topic string) error {
			s, err := storageadmin.DescribeStorage(c.Context(), cl, topic)
			if err != nil {
				return err
			}
			err = printStorageStatus(c, &out, s)
			warnEach(c, s.Warnings)
			return errors.Join(err, storageFailure("the output is incomplete", s.Missing))
		}),
	}
	out.flag(c)
	return c
}

func printStorageStatus(c *cobra.Command, out *output, s *storageadmin.StorageStatus) error {
	if out.json() {
		return out.value(c, s)
	}
	w := c.OutOrStdout()
	if len(s.Unused) > 0 {
		fmt.Fprintln(w, strings.Join(s.Unused, "\n"))
		return printStorageCosts(c, out, s)
	}
	partitions := table{columns: []string{"topic", "partition", "leader", "start", "local start", "tiered end", "end",
		"local size", "remote size", "objects", "lag", "waits for"}}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		local, remote := tieredSizeCells(p)
		lag := byteSize(p.LagBytes).String()
		if p.LagBytes > 0 {
			lag += ", " + wholeSeconds(p.LagMs).String()
		}
		wait := cmp.Or(p.Wait, "-")
		if p.Overdue {
			wait += " (overdue)"
		}
		// A new leader reports zeros until it has looked at its log.
		seen := !p.Held && (p.HighWatermark > 0 || p.Claimed && p.TieredEnd == 0)
		partitions.rows = append(partitions.rows, []any{p.Topic, p.Partition.Partition, p.Leader,
			knownIf(seen, p.LogStart), knownIf(seen, p.LocalStart), knownIf(p.Claimed, p.TieredEnd),
			knownIf(seen, p.HighWatermark), local, remote, knownIf(p.Claimed, p.Objects), knownIf(seen, lag), wait})
	}
	if len(partitions.rows) > 0 {
		if err := out.print(c, partitions); err != nil {
			return err
		}
		fmt.Fprintln(w)
	} else if len(s.Missing)+len(s.Tables) == 0 {
		fmt.Fprint(w, "no topic is tiered or has a table\n\n")
	}
	fmt.Fprint(w, sharedObjectsNote(s))
	printTables(w, s.Tables)
	brokers := table{columns: []string{
		"node", "store", "state", "journal age", "garbage", "puts", "gets", "lists", "deletes", "written", "read", "uptime",
	}}
	for _, b := range s.Brokers {
		state, n := "ok", b.Store.Requests
		if b.Store.Error != "" {
			state = "failing"
		} else if !b.InUse {
			state = "not in use"
		} else if b.Journal.Damage != "" {
			state = "journal damaged"
		}
		brokers.rows = append(brokers.rows, []any{b.Node, b.URL, state, wholeSeconds(b.Journal.AgeMs), b.Garbage.Objects,
			n["put"], n["get"], n["list"], n["delete"], byteSize(b.Store.BytesWritten), byteSize(b.Store.BytesRead),
			wholeSeconds(b.Store.ElapsedMs)})
	}
	if err := out.print(c, brokers); err != nil {
		return err
	}
	return printStorageCosts(c, out, s)
}

func sharedObjectsNote(s *storageadmin.StorageStatus) string {
	const lag = "LAG includes diskless records, which are already in the store's shared objects"
	switch {
	case s.SharedBytes > 0:
		return fmt.Sprintf("%s: %s at the latest sweep\n\n", lag, byteSize(s.SharedBytes))
	case slices.ContainsFunc(s.Partitions, func(p storageadmin.TieredPartition) bool { return p.Diskless }):
		return lag + "; REMOTE SIZE does not\n\n"
	}
	return ""
}

func wholeSeconds(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}
