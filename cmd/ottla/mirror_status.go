package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
)

func newMirrorList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the mirrors with their sources and lag",
		Example: "  ottla mirror list",
		Args:    cobra.NoArgs,
		RunE: to.withMirrorClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			resp, err := mirroradmin.AskMirror(c.Context(), cl, api.Request{Op: api.Describe})
			if err != nil {
				return err
			}
			t := table{columns: []string{"name", "source", "state", "topics", "lag", "lag seconds", "problems"}}
			for _, m := range resp.Mirrors {
				records, seconds := lagCells(m.State, m.Lag)
				t.rows = append(t.rows, []any{m.Name, strings.Join(m.Source, ","), m.State, len(m.Topics),
					records, seconds, len(mirroradmin.MirrorProblems(&m))})
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

type mirrorStatusFlags struct {
	wait            time.Duration
	all, partitions bool
	out             output
}

func newMirrorStatus(to *connection) *cobra.Command {
	var f mirrorStatusFlags
	c := &cobra.Command{
		Use:   "status NAME [TOPIC...]",
		Short: "Show each topic's state and lag, and the next step or what blocks it",
		Long: `Compare the mirror with its source, and show each topic's state and lag, the groups, the users to
create, and the next step or what blocks it. After a forced promotion, also show what each partition
may lack. A long list is cut to the entries that most need attention. What is unknown is a dash, and
-1 in JSON.

The exit code is 0 whenever the mirror could be examined. With --wait it is 0 only once the records
and group offsets that the source has are here, and the mirror has no problem. A stopped partition
ends the wait at once.`,
		Example: `  ottla mirror status old
  ottla mirror status old --wait 10m
  ottla mirror status old orders --partitions`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeMirrors,
		RunE:              to.withMirrorClient(f.run),
	}
	c.Flags().DurationVar(&f.wait, "wait", 0, "wait for up to this `duration` until the mirror has caught up")
	c.Flags().BoolVar(&f.all, "all", false, "do not cut long lists")
	c.Flags().BoolVar(&f.partitions, "partitions", false, "also show the offsets of every partition that is being copied")
	f.out.flag(c)
	return c
}

func (f *mirrorStatusFlags) run(c *cobra.Command, cl *kgo.Client, args []string) error {
	m, failure := f.read(c, cl, api.Request{Mirror: args[0], Topics: args[1:], Partitions: f.partitions, Fresh: true})
	if m == nil {
		return failure
	}
	if f.out.json() {
		return errors.Join(f.out.value(c, m), failure)
	}
	text := mirrorText{mirror: m, named: args[1:], all: f.all}
	text.writeStatus()
	_, err := io.WriteString(c.OutOrStdout(), text.String())
	return errors.Join(err, failure)
}

func (f *mirrorStatusFlags) read(c *cobra.Command, cl *kgo.Client, r api.Request) (*api.Mirror, error) {
	if !c.Flags().Changed("wait") {
		return mirroradmin.DescribeMirror(c.Context(), cl, r)
	}
	watch := watchOf(c.Context())
	watch.persistIfHealthy()
	interval := 15 * time.Second // for a log
	if isTerminal(c.ErrOrStderr()) {
		interval = 3 * time.Second
	}
	var last string
	var printed time.Time
	return mirroradmin.AwaitMirror(c.Context(), &stickyBroker{client: cl}, r, f.wait, func(line string) {
		if line != last && time.Since(printed) >= interval {
			last, printed = line, time.Now()
			fmt.Fprintln(watch.stderr, "waiting:", line)
		}
	})
}
