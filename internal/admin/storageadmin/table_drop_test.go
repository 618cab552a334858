package storageadmin

import (
	"strings"
	"testing"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

func TestADropNamesWhatTheTopicCannotRebuild(t *testing.T) {
	const returns = "deleted or outdated rows back"
	for name, c := range map[string]struct {
		table        status.Table
		starts       []int64 // the table has 100 offsets of each partition, and the topic has gone on
		compacted    bool
		want, absent string
	}{
		"whole":            {status.Table{Rows: 100}, []int64{0}, false, "still has", "gone"},
		"trimmed":          {status.Table{Rows: 98, Rejected: 2}, []int64{90}, false, "at least 90 of these 100", returns},
		"beyond the table": {status.Table{Rows: 100}, []int64{150}, false, "at least 100 of these 100", returns},
		"expired rows":     {status.Table{Rows: 5}, []int64{90}, false, "first 90 offsets", "at least"},
		"compacted":        {status.Table{Rows: 200}, []int64{0, 0}, true, "all but the latest", returns},
		"rewound":          {status.Table{Rows: 50, Rewound: 3}, []int64{0}, false, "has lost 3 offsets", "still has"},
		"one partition":    {status.Table{Rows: 5, Upsert: true}, []int64{0}, true, "Debezium", returns},
		"whole upsert":     {status.Table{Rows: 5, Upsert: true}, []int64{0}, false, "still has", returns},
		"once compacted":   {status.Table{Rows: 5, Upsert: true}, []int64{0, 0}, false, returns, "gone for good"},
		"compacted upsert": {status.Table{Rows: 5, Upsert: true}, []int64{0, 0}, true, returns, "still has"},
		"trimmed upsert":   {status.Table{Rows: 5, Upsert: true}, []int64{0, 1}, false, returns, "still has"},
	} {
		v := &TableView{TableStatus: TableStatus{Table: c.table}, Content: &status.TableContent{Topic: "t"}}
		spans := map[int32]admin.Span{}
		for partition, start := range c.starts {
			v.Content.Positions, spans[int32(partition)] = append(v.Content.Positions, 100), admin.Span{Next: start, End: 500}
		}
		got := strings.Join(describeLosses(v, spans, c.compacted), "\n")
		if !strings.Contains(got, c.want) || strings.Contains(got, c.absent) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
