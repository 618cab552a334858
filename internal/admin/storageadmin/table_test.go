package storageadmin

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

// tableOnTwoBrokers returns a table that is up to date. Node 1 commits it, and each node leads one partition.
func tableOnTwoBrokers() (*storageLayout, []storageAnswer) {
	layout := &storageLayout{modes: map[string]string{"t": "schema"}, tabled: map[protocol.TopicPartition]leadership{}}
	var answers []storageAnswer
	for i := range int32(2) {
		layout.tabled[protocol.TopicPartition{Topic: "t", Partition: i}] = leadership{node: i + 1}
		b := &status.Broker{InUse: true, TablePartitions: []status.TablePartition{{Topic: "t", Partition: i}}}
		answers = append(answers, storageAnswer{Response: status.Response{Broker: b}, node: i + 1})
	}
	answers[0].Broker.Tables = []status.Table{{Name: "t", Topic: "t", Mode: "schema", Loaded: true}}
	return layout, answers
}

func TestATablesLagAddsUpItsPartitions(t *testing.T) {
	layout, answers := tableOnTwoBrokers()
	for _, a := range answers {
		p := &a.Broker.TablePartitions[0]
		p.LagRecords, p.LagMs = 5, 1000/int64(a.node)
	}
	tables, missing := describeTables(layout, answers)
	if got := tables[0]; len(missing) > 0 || got.State != tableOK || *got.LagRecords != 10 || *got.LagMs != 1000 {
		t.Errorf("got %+v, without %q", got, missing)
	}
}

func TestATableIsUnknownUnlessItsCommitterAndAllLeadersAnswer(t *testing.T) {
	second := protocol.TopicPartition{Topic: "t", Partition: 1}
	for name, change := range map[string]func(*storageLayout, []storageAnswer){
		"silent leader":  func(_ *storageLayout, a []storageAnswer) { a[1].Broker = nil },
		"deposed leader": func(l *storageLayout, _ []storageAnswer) { l.tabled[second] = leadership{node: 1} },
		"no leader":      func(l *storageLayout, _ []storageAnswer) { l.tabled[second] = leadership{node: -1} },
		"no committer":   func(_ *storageLayout, a []storageAnswer) { a[0].Broker.Tables = nil },
	} {
		layout, answers := tableOnTwoBrokers()
		change(layout, answers)
		tables, missing := describeTables(layout, answers)
		if len(tables) != 1 || len(missing) != 1 || tables[0].State != tableUnknown ||
			(tables[0].LagRecords != nil) != (name == "no committer") {
			t.Errorf("%s: got %+v, without %q", name, tables, missing)
		}
	}
}

func TestAFlushNeedsAnAnswerForEachTable(t *testing.T) {
	f := tableFlush{"a": {Retry: true}, "b": {Retry: true}}
	answer := func(t status.FlushedTable) storageAnswer {
		return storageAnswer{Response: status.Response{FlushedTables: []status.FlushedTable{t}}}
	}
	f.absorb("", []storageAnswer{
		answer(status.FlushedTable{Topic: "a", Rows: 3}),
		answer(status.FlushedTable{Topic: "a", Error: "no longer the committer", Retry: true}),
		{node: 3, err: errors.New("no answer")},
	}, false)
	const want = "table b: no broker has answered for the table; node 3: no answer"
	if tables, problems := f.results(); tables[0].Rows != 3 || strings.Join(problems, "\n") != want {
		t.Errorf("got %+v and %q", tables, problems)
	}
	backfill := []storageAnswer{answer(status.FlushedTable{Topic: "b", Rows: 9, Error: "time limit", Retry: true})}
	if first, again := f.absorb("b", backfill, false), f.absorb("b", backfill, false); !first || again {
		t.Errorf("new rows count as progress: %v; the same rows: %v", first, again)
	}
	if f.absorb("b", []storageAnswer{answer(status.FlushedTable{Topic: "b"})}, false); len(f.pending()) > 0 {
		t.Errorf("%q are pending after their flush", f.pending())
	}
}
