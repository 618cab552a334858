package mirror

import (
	"testing"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

func TestLagIsNeverZeroWhenItIsUnknown(t *testing.T) {
	const unknown = api.Unknown
	id := protocol.TopicPartition{Topic: "t"}
	level := api.Partition{ContactMs: 1, Committed: 100, SourceEnd: 100}
	behind := api.Partition{ContactMs: 1, SourceStart: 400, SourceEnd: 1000, LagMs: 9000, RecordsPerSecond: 300}
	losing := behind
	losing.SourceRecordsPerSecond = 400
	for name, c := range map[string]struct {
		leaders progress
		ends    promotion.Ends
		stopped map[int32]string
		want    api.Lag
	}{
		"level":     {leaders: progress{id: level}, want: api.Lag{CaughtUp: true, SourceRecords: 100}},
		"no leader": {want: api.Lag{LagRecords: unknown, LagMs: unknown, RemainingMs: unknown}},
		"stopped": {leaders: progress{id: level}, stopped: map[int32]string{0: "truncated"},
			want: api.Lag{LagRecords: unknown, SourceRecords: 100, RemainingMs: unknown}},
		"the source has just grown": {leaders: progress{id: level}, ends: promotion.Ends{id: 101},
			want: api.Lag{LagRecords: 1, SourceRecords: 101, RemainingMs: unknown}},
		"gaining": {leaders: progress{id: behind},
			want: api.Lag{LagRecords: 600, LagMs: 9000, SourceRecords: 600, RemainingMs: 2000}},
		"losing": {leaders: progress{id: losing},
			want: api.Lag{LagRecords: 600, LagMs: 9000, SourceRecords: 600, RemainingMs: unknown}},
	} {
		var sum lagSum
		if sum.add(assess(&state.Topic{Stopped: c.stopped}, id, c.leaders, c.ends)); sum.lag() != c.want {
			t.Errorf("%s: got %+v, want %+v", name, sum.lag(), c.want)
		}
	}
}
