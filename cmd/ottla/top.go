package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/term"

	"ottla/internal/admin/usageadmin"
	"ottla/internal/base/retry"
)

const (
	topInterval = 2 * time.Second
	// topTopics is how many topics the default view shows below the clients.
	topTopics = 5
)

type topOptions struct {
	out   output
	by    string
	topic string
	limit int
	once  bool
}

func newTop() *cobra.Command {
	var to connection
	var o topOptions
	groupings := append(slices.Clone(usageadmin.Groupings), "topic", "partition", "key")
	c := &cobra.Command{
		Use:   "top",
		Short: "Show which clients, topics, partitions and keys load the cluster",
		Long: `Show which clients and topics load the cluster, as rates over the last 10 to 15 seconds.

A client is a user, a client id and an address. Those that lead in any column come first, and
notes name what is unusual. Clients that have left stay for a minute. A client id that ends
in * stands for many similar ones.

--by partition measures the writes to each partition for 2 seconds. --by key estimates the
heaviest keys of --topic from a sample of its recent committed records, so it needs Read on it.

At a terminal the table is renewed every 2 seconds until Ctrl-C. In a pipe, as JSON and with
--by key it is printed once.`,
		Example: `  ottla top
  ottla top --by topic
  ottla top --by partition
  ottla top --by key --topic orders
  ottla top --by user --output json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !slices.Contains(groupings, o.by) {
				return usageErrorf(c, "invalid --by %q: use one of %s", o.by, strings.Join(groupings, ", "))
			}
			if o.limit < 0 {
				return usageErrorf(c, "invalid --limit %d: use a number of rows, or 0 for all", o.limit)
			}
			switch {
			case o.by == "key" && o.topic == "":
				return usageErrorf(c, "--by key needs --topic")
			case o.by == "key":
				return to.use(c, func(cl *kgo.Client) error { return o.printKeys(c, cl) })
			case o.by != "partition" && c.Flags().Changed("topic"):
				return usageErrorf(c, "--topic needs --by partition or --by key")
			}
			return to.use(c, func(cl *kgo.Client) error { return o.run(c, cl) })
		},
	}
	to.flag(c)
	o.out.flag(c)
	c.Flags().StringVar(&o.by, "by", groupings[0], "one row for each `KIND`: "+strings.Join(groupings, ", "))
	c.Flags().StringVar(&o.topic, "topic", "", "the `TOPIC` whose partitions or keys are shown")
	c.Flags().IntVar(&o.limit, "limit", 20, "show at most `N` rows; 0 shows all")
	c.Flags().BoolVar(&o.once, "once", false, "print once, also at a terminal")
	return c
}

// topView is one reading, and the JSON of the command.
type topView struct {
	Clients    []usageadmin.Row       `json:"clients"`
	Topics     []usageadmin.Row       `json:"topics"`
	Partitions []usageadmin.Partition `json:"partitions,omitzero"` // only with --by partition
	Omitted    int                    `json:"omitted"`             // rows beyond --limit
	Notes      []string               `json:"notes"`
	Gaps       []string               `json:"gaps"`
}

func (o *topOptions) run(c *cobra.Command, cl *kgo.Client) error {
	if terminal, ok := c.OutOrStdout().(*terminalWriter); ok && !o.once && !o.out.json() {
		return o.watch(c.Context(), cl, terminal.file)
	}
	v, err := o.read(c.Context(), cl)
	if err != nil {
		return err
	}
	if o.out.json() {
		err = o.out.value(c, v)
	} else {
		_, err = fmt.Fprint(c.OutOrStdout(), o.text(v))
	}
	if err == nil && len(v.Gaps) > 0 {
		err = fmt.Errorf("the output is incomplete: %s", strings.Join(v.Gaps, " "))
	}
	return err
}

func (o *topOptions) read(ctx context.Context, cl *kgo.Client) (topView, error) {
	v := topView{Clients: []usageadmin.Row{}, Topics: []usageadmin.Row{}, Notes: []string{}, Gaps: []string{}}
	if o.by == "partition" {
		var topics []string
		if o.topic != "" {
			topics = append(topics, o.topic)
		}
		p, err := usageadmin.ReadPartitions(ctx, cl, topics...)
		v.Partitions, v.Omitted = firstRows(p.Rows, o.limit)
		v.Notes, v.Gaps = append(v.Notes, p.Notes...), append(v.Gaps, p.Gaps...)
		return v, err
	}
	u, err := usageadmin.Read(ctx, cl)
	if err != nil {
		return topView{}, err
	}
	var hot []string
	if o.by == "topic" || o.by == "client" {
		u.ReadSizes(ctx, cl)
		v.Topics, hot = u.Topics(), u.HotPartitions(ctx, cl)
	}
	main := &v.Topics
	if o.by != "topic" {
		v.Clients, v.Topics = u.Clients(o.by), v.Topics[:min(len(v.Topics), topTopics)]
		main = &v.Clients
	}
	*main, v.Omitted = firstRows(*main, o.limit)
	v.Notes, v.Gaps = append(append(v.Notes, u.Notes()...), hot...), append(v.Gaps, u.Gaps...)
	return v, nil
}

// firstRows applies --limit.
func firstRows[T any](rows []T, limit int) (shown []T, omitted int) {
	if limit == 0 || len(rows) <= limit {
		return rows, 0
	}
	return rows[:limit], len(rows) - limit
}

func omittedLine(rows int) string {
	if rows == 0 {
		return ""
	}
	return fmt.Sprintf("and %d more; --limit 0 shows all\n", rows)
}

// watch redraws the screen until ctx ends. Only the first reading must succeed: the command is most useful
// while a cluster is in trouble.
func (o *topOptions) watch(ctx context.Context, cl *kgo.Client, terminal *os.File) error {
	for first := true; ; first = false {
		next := time.Now().Add(topInterval)
		v, err := o.read(ctx, cl)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && first {
			return err
		}
		text := time.Now().Format(time.TimeOnly) + "  Rates per second. Ctrl-C ends.\n"
		if err != nil {
			text += err.Error() + "\n"
		} else {
			text += strings.Join(append(v.Gaps, o.text(v)), "\n")
		}
		width, height, err := term.GetSize(int(terminal.Fd()))
		if err != nil {
			return fmt.Errorf("cannot read the size of the terminal: %w; use --once", err)
		}
		escaped, _ := escapeControls([]byte(text)) // nothing is left, because the text ends with a newline
		const clearScreen = "\x1b[H\x1b[2J"
		if _, err := fmt.Fprint(terminal, clearScreen+fitScreen(string(escaped), width, height)); err != nil {
			return err
		}
		if !retry.Sleep(ctx, time.Until(next)) {
			return nil
		}
	}
}

// fitScreen wraps sentences, cuts the rows of tables, and drops the lines that would make a screen scroll. A size of
// 0 is unknown.
func fitScreen(text string, width, height int) string {
	var lines []string
	for line := range strings.Lines(text) {
		rest := []rune(strings.TrimSuffix(line, "\n"))
		for width > 0 && len(rest) > width {
			if strings.Contains(line, "  ") { // the gap between two columns
				rest = rest[:width]
			} else {
				lines, rest = append(lines, string(rest[:width])), rest[width:]
			}
		}
		lines = append(lines, string(rest))
	}
	if height > 1 {
		lines = lines[:min(len(lines), height-1)]
	}
	return strings.Join(lines, "\n") + "\n"
}

func (o *topOptions) text(v topView) string {
	var parts []string
	if len(v.Notes) > 0 {
		parts = append(parts, strings.Join(v.Notes, "\n")+"\n")
	}
	main := topTable(v.Topics, usageadmin.TopicColumns)
	if o.by == "partition" {
		main = partitionTable(v.Partitions)
	} else if o.by != "topic" {
		main = topTable(v.Clients, usageadmin.ClientColumns)
	}
	parts = append(parts, main+omittedLine(v.Omitted))
	if o.by != "topic" && len(v.Topics) > 0 {
		parts = append(parts, topTable(v.Topics, usageadmin.TopicColumns))
	}
	return strings.Join(parts, "\n")
}

func partitionTable(rows []usageadmin.Partition) string {
	t := table{columns: []string{"topic", "partition", "leader", "records in/s", "of topic", "growth/s", "size"}}
	bytes := func(n *float64) any {
		if n == nil {
			return nil
		}
		return usageadmin.FormatBytes(*n)
	}
	for _, p := range rows {
		t.rows = append(t.rows, []any{p.Topic, p.Partition, p.Leader, usageadmin.FormatRate(p.Records),
			usageadmin.FormatShare(p.Share), bytes(p.Growth), bytes(p.Size)})
	}
	return t.String()
}

func topTable(rows []usageadmin.Row, columns []usageadmin.Column) string {
	t := table{rows: make([][]any, len(rows))}
	for _, column := range usageadmin.InUse(columns, rows) {
		t.columns = append(t.columns, column.Title)
		for i := range rows {
			text := column.Text(&rows[i])
			t.rows[i] = append(t.rows[i], knownIf(text != "", text))
		}
	}
	return t.String()
}
