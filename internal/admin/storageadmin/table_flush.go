package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/health"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

// FlushedTable is the outcome of a flush for one topic's Iceberg table. The counts hold without a Problem.
type FlushedTable struct {
	Topic    string `json:"topic"`
	Rows     int64  `json:"rows"`
	Rejected int64  `json:"rejected"`
	Problem  string `json:"problem,omitempty"`
}

// tableFlush has the latest outcome of each topic's table. Retry marks those that are pending.
type tableFlush map[string]status.FlushedTable

// flushTables asks all brokers, because only they know which of them commits a table. topic is that of the
// layout. It returns an error only for a missing permission.
func flushTables(ctx context.Context, cl *kgo.Client, layout *storageLayout, topic string) (tableFlush, error) {
	return commandTables(ctx, cl, layout, topic, status.FlushTables)
}

// RetryTable has the brokers try the records in a topic's side table again, and flushes the table.
func RetryTable(ctx context.Context, cl *kgo.Client, topic string) (FlushedTable, error) {
	layout, err := readStorageLayout(ctx, cl, topic)
	if errors.Is(err, ErrNotStored) || (err == nil && layout.modes[topic] == "") {
		err = fmt.Errorf("topic %s writes to no table: its %s is disabled", topic, config.IcebergMode)
	}
	if err != nil {
		return FlushedTable{}, err
	}
	f, err := commandTables(ctx, cl, layout, topic, status.RetryTable)
	if err != nil {
		return FlushedTable{}, err
	}
	t := f[topic]
	if t.Error == unfinished {
		err = fmt.Errorf("the retry of table %s has not finished in time", topic)
	} else if t.Error != "" {
		err = fmt.Errorf("the retry of table %s has not finished: %s", topic, t.Error)
	}
	return FlushedTable{topic, t.Rows, t.Rejected, t.Error}, err
}

func commandTables(
	ctx context.Context, cl *kgo.Client, layout *storageLayout, topic string, op status.Op,
) (tableFlush, error) {
	operation := flushOperation
	if op == status.RetryTable {
		operation = "retry the rejected records"
	}
	f := tableFlush{}
	for name := range layout.modes {
		f[name] = status.FlushedTable{Topic: name, Error: unfinished, Retry: true}
	}
	var retries patience
	for asked := []string{topic}; len(f) > 0; asked = f.pending() {
		for _, name := range asked {
			answers := AskBrokers(ctx, cl, layout.live, status.Request{Op: op, Topic: name})
			if err := denial(operation, answers); err != nil {
				return nil, err
			}
			if f.absorb(name, answers, ctx.Err() != nil) {
				retries = patience{}
			}
		}
		if len(f.pending()) == 0 || !retries.wait(ctx) {
			break
		}
		if op == status.RetryTable {
			op = status.ResumeRetry
		}
		// Without a new layout the same brokers are asked again, and their errors are reported.
		if l, err := readStorageLayout(ctx, cl, topic); err == nil {
			layout = l
		}
	}
	return f, nil
}

func (f tableFlush) pending() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(topic string) bool { return !f[topic].Retry })
}

// absorb records the answers about one topic, or about all, and reports whether a table has advanced. late says
// that the caller's deadline has cut the requests short.
func (f tableFlush) absorb(topic string, answers []storageAnswer, late bool) (advanced bool) {
	reported := map[string]bool{}
	for _, a := range answers {
		for _, t := range a.FlushedTables {
			before, known := f[t.Topic]
			if known && !before.Retry && t.Error != "" { // two brokers answer while the committer changes
				continue
			}
			if t.Retry = t.Retry && t.Error != ""; t.Retry {
				t.Rows, t.Rejected = max(t.Rows, before.Rows), max(t.Rejected, before.Rejected)
				t.Version = max(t.Version, before.Version)
			}
			advanced = advanced || !t.Retry || t.Rows+t.Rejected > before.Rows+before.Rejected || t.Version > before.Version
			f[t.Topic], reported[t.Topic] = t, true
		}
	}
	for name, t := range f {
		if t.Retry && !reported[name] && !late && (topic == "" || topic == name) {
			t.Error = committerProblem(answers)
			f[name] = t
		}
	}
	return advanced
}

// committerProblem says why none of the answers is about a table.
func committerProblem(answers []storageAnswer) string {
	var silent admin.Causes[int32]
	for _, a := range answers {
		if a.err != nil {
			silent.Add(health.WithoutObjectKeys(a.err.Error()), a.node)
		}
	}
	const problem = "no broker has answered for the table"
	if len(silent.Order) == 0 {
		return problem + `; see "ottla cluster health"`
	}
	return problem + "; " + strings.Join(silent.Lines(admin.NodeList), "; ")
}

// results returns the outcomes in order, and one line for each cause of failure.
func (f tableFlush) results() (tables []FlushedTable, problems []string) {
	tables = []FlushedTable{}
	var failed admin.Causes[string]
	for _, topic := range slices.Sorted(maps.Keys(f)) {
		t := f[topic]
		if tables = append(tables, FlushedTable{topic, t.Rows, t.Rejected, t.Error}); t.Error != "" {
			failed.Add(health.WithoutObjectKeys(t.Error), topic)
		}
	}
	return tables, failed.Lines(phrase.TableList)
}
