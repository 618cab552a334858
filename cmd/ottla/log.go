package main

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"ottla/log"
	"ottla/log/vfs"
)

func newLog() *cobra.Command {
	c := &cobra.Command{
		Use:   "log",
		Short: "Check data directories offline",
	}
	c.AddCommand(newLogVerify())
	return c
}

func newLogVerify() *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "verify DIR",
		Short: "Check a data directory or one partition directory for corruption",
		Long: `Check the files that a node relies on at startup: batches (CRC, order of offsets and leader
epochs), indexes, leader epoch files, producer snapshots, the list of partition directories and
the checkpoints. The command changes nothing. Stop the node first.

Each finding has one of these severities:

  note     for information only
  rebuilt  the node rebuilds the file from the records at its next start
  tail     the end of a log was never flushed; the node truncates it at its next start
  damage   data that was durable is corrupt or missing

The command exits with 1 if any finding has the severity "damage".`,
		Example: `  ottla log verify ottla-data
  ottla log verify ottla-data/numbers-0 --output json`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			dir, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			v, err := log.Verify(vfs.OS{}, filepath.ToSlash(dir))
			if errors.Is(err, vfs.ErrLocked) {
				return fmt.Errorf("%w: stop the node first", err)
			}
			if err == nil && len(v.Partitions)+len(v.All()) == 0 {
				return fmt.Errorf("nothing to verify: %s has no partitions and no log files", args[0])
			}
			if err == nil {
				err = printVerification(c, &out, v)
			}
			if err == nil && v.Damaged() > 0 {
				err = fmt.Errorf(`%s is corrupt: %s of severity "damage"`, args[0], count(int64(v.Damaged()), "finding"))
			}
			return err
		},
	}
	out.flag(c)
	return c
}

// printVerification prints one JSON object, or a table of the partitions and one of what was found.
func printVerification(c *cobra.Command, out *output, v *log.Verification) error {
	if out.json() {
		return out.value(c, v)
	}
	partitions := table{columns: []string{"partition", "segments", "batches", "bytes", "start", "end", "state"}}
	for _, p := range v.Partitions {
		partitions.rows = append(partitions.rows, []any{p.Partition, p.Segments, p.Batches, p.Bytes, p.Start, p.End, p.State()})
	}
	if err := out.print(c, partitions); err != nil {
		return err
	}
	all := v.All()
	if len(all) == 0 {
		return nil
	}
	found := table{columns: []string{"found", "file", "position", "offset", "problem"}}
	for _, f := range all {
		found.rows = append(found.rows, []any{f.Severity, f.File, unless(f.Position, -1), unless(int64(f.Offset), -1), f.Problem})
	}
	fmt.Fprintln(c.OutOrStdout())
	return out.print(c, found)
}

// unless is n as a table shows it, nothing if it is none.
func unless(n, none int64) string {
	if n == none {
		return ""
	}
	return fmt.Sprint(n)
}
