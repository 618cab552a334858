package main

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol/handlers"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// lagOf makes a group without members that reads partitions of "t".
func lagOf(partitions ...kadm.GroupMemberLag) *kadm.DescribedGroupLag {
	l := &kadm.DescribedGroupLag{Group: "g", State: "Empty", Lag: kadm.GroupLag{"t": {}}}
	for i, p := range partitions {
		p.Topic, p.Partition = "t", int32(i)
		l.Lag["t"][p.Partition] = p
	}
	return l
}

func TestLagTable(t *testing.T) {
	behind := func(committed, end int64) kadm.GroupMemberLag {
		return kadm.GroupMemberLag{Commit: kadm.Offset{At: committed}, End: kadm.ListedOffset{Offset: end}, Lag: end - max(committed, 0)}
	}
	l := lagOf(behind(7, 7), behind(3, 9), behind(-1, 4), kadm.GroupMemberLag{Lag: -1, End: kadm.ListedOffset{Err: kerr.UnknownTopicOrPartition}, Commit: kadm.Offset{At: 5}})
	first := groupadmin.UnreadTimes{{Topic: "t", Partition: 1}: noon.Add(-90 * time.Second)}
	var got [][]any
	for _, p := range l.Lag.Sorted() {
		got = append(got, []any{p.Partition, optional(first.LagSeconds(&p, noon))})
	}
	if want := [][]any{{int32(0), 0.0}, {int32(1), 90.0}, {int32(2), nil}, {int32(3), nil}}; !reflect.DeepEqual(got, want) {
		t.Errorf("seconds %v, want %v", got, want)
	}
	got = nil
	for _, row := range lagTable([]kadm.DescribedGroupLag{*l}, nil).rows {
		got = append(got, row[3:6])
	}
	if want := [][]any{{int64(7), int64(7), int64(0)}, {int64(3), int64(9), int64(6)}, {nil, int64(4), int64(4)}, {int64(5), nil, nil}}; !reflect.DeepEqual(got, want) {
		t.Errorf("rows %v, want %v", got, want)
	}
	s := groupadmin.NewGroupReport(l, first, noon)
	if s.Lag != 10 || *s.LagSeconds != 90 || *s.FurthestBehind != (groupadmin.PartitionLag{Topic: "t", Partition: 1, Lag: 6}) {
		t.Errorf("%+v", s)
	}
	ahead := groupadmin.UnreadTimes{{Topic: "t"}: noon.Add(time.Hour)}
	if got := *ahead.LagSeconds(&kadm.GroupMemberLag{Topic: "t", Lag: 1}, noon); got != 0.0 {
		t.Errorf("a record from the future: %v seconds", got)
	}
	for _, wrong := range []time.Time{time.UnixMilli(noon.UnixMicro()), time.UnixMilli(noon.Unix())} {
		unread := groupadmin.UnreadTimes{{Topic: "t"}: wrong}
		if got := unread.LagSeconds(&kadm.GroupMemberLag{Topic: "t", Lag: 1}, noon); got != nil {
			t.Errorf("a record dated %s: %v seconds", wrong, *got)
		}
	}
}

func TestExplainInWords(t *testing.T) {
	instance, seconds := "i1", 75.0
	inside := func(change func(*handlers.GroupExplanation)) *handlers.GroupExplanation {
		e := &handlers.GroupExplanation{Group: "g", State: "Stable", Since: noon.Add(-time.Minute), Generation: 4,
			Members: []handlers.ExplainedMember{
				{ID: "m1", ClientID: "app", Host: "/10.0.0.1", Joined: noon.Add(-3 * time.Hour)},
				{ID: "m2", ClientID: "app", Host: "/10.0.0.2", InstanceID: &instance},
			},
			Rebalance: &handlers.ExplainedRebalance{Reason: "member m3 left", Began: noon.Add(-65 * time.Second), Ended: noon.Add(-time.Minute)}}
		change(e)
		return e
	}
	for name, c := range map[string]struct {
		report groupadmin.GroupReport
		want   string
	}{
		"stable": {groupadmin.GroupReport{Group: "g", State: "Stable", Members: 2,
			Coordinator: inside(func(*handlers.GroupExplanation) {})},
			`Group g has been Stable since 2026-01-02T11:59:00Z (1m0s ago), with 2 members. Every member has its assignment.

Members in generation 4:
  m1, client "app" at 10.0.0.1, joined 2026-01-02T09:00:00Z (3h0m ago)
  m2, client "app" at 10.0.0.2, instance "i1"

The last rebalance started at 2026-01-02T11:58:55Z (1m5s ago) and took 5s. Reason: member m3 left.

The group has no lag.
`},
		"waiting": {groupadmin.GroupReport{Group: "g", State: "PreparingRebalance", Members: 2, Lag: 1,
			LagSeconds: &seconds, FurthestBehind: &groupadmin.PartitionLag{Topic: "t", Partition: 3, Lag: 1},
			Coordinator: inside(func(e *handlers.GroupExplanation) {
				e.State, e.Members[1].Awaited = "PreparingRebalance", true
				e.Rebalance = &handlers.ExplainedRebalance{Reason: "member m1 joined", Began: noon.Add(-time.Minute), Deadline: noon.Add(4 * time.Minute)}
			})},
			`Group g has been PreparingRebalance since 2026-01-02T11:59:00Z (1m0s ago), with 2 members. The coordinator is waiting for the members to join.

The rebalance is waiting for 1 of 2 members:
  m2, client "app" at 10.0.0.2, instance "i1"
Members that have not responded by 2026-01-02T12:04:00Z (in 4m0s) are removed from the group.
A static member stays until its session times out.

The current rebalance started at 2026-01-02T11:59:00Z (1m0s ago). Reason: member m1 joined.

The lag is 1 record, or 1m15s in time. Partition t-3 is furthest behind, by 1 record.
`},
		"beginning": {groupadmin.GroupReport{Group: "g", State: "PreparingRebalance", Members: 1,
			Coordinator: inside(func(e *handlers.GroupExplanation) {
				e.State, e.Members, e.Generation = "PreparingRebalance", e.Members[:1], 0
				e.Rebalance = &handlers.ExplainedRebalance{Reason: "m1 came", Began: noon.Add(-time.Minute), Deadline: noon.Add(2 * time.Second)}
			})},
			`Group g has been PreparingRebalance since 2026-01-02T11:59:00Z (1m0s ago), with 1 member. The coordinator is waiting for the members to join.

Members in generation 0:
  m1, client "app" at 10.0.0.1, joined 2026-01-02T09:00:00Z (3h0m ago)
All have joined. The coordinator waits for more members until at least 2026-01-02T12:00:02Z (in 2s).

The current rebalance started at 2026-01-02T11:59:00Z (1m0s ago). Reason: m1 came.

The group has no lag.
`},
		// The last member went, and nobody had to be waited for: it took no time, and is over.
		"left": {groupadmin.GroupReport{Group: "g", State: "Empty", Coordinator: inside(func(e *handlers.GroupExplanation) {
			e.State, e.Members = "Empty", nil
			e.Rebalance = &handlers.ExplainedRebalance{Reason: "removing member m1 on heartbeat expiration.", Began: noon.Add(-time.Minute), Ended: noon.Add(-time.Minute)}
		})},
			`Group g has had no members since 2026-01-02T11:59:00Z (1m0s ago). No consumer is running.

The last rebalance started at 2026-01-02T11:59:00Z (1m0s ago) and took 0s. Reason: removing member m1 on heartbeat expiration.

The group has no lag.
`},
		"outside": {groupadmin.GroupReport{Group: "g", State: "Empty", Lag: 5,
			FurthestBehind: &groupadmin.PartitionLag{Topic: "t", Partition: 0, Lag: 5}},
			"Group g has no members. No consumer is running.\n\nThe lag is 5 records. Partition t-0 is furthest behind, by 5 records.\n"},
	} {
		if got := formatGroup(&c.report, noon); got != c.want {
			t.Errorf("%s:\n%s\nwant:\n%s", name, got, c.want)
		}
	}
}

func TestLength(t *testing.T) {
	for d, want := range map[time.Duration]string{-time.Second: "0s", 1234 * time.Millisecond: "1.234s", 90*time.Second + 400*time.Millisecond: "1m30s", 26 * time.Hour: "26h0m", 50*time.Hour + time.Minute: "2d2h"} {
		if got := length(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

func TestResetTable(t *testing.T) {
	var before kadm.OffsetResponses
	before.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: 1, At: 5}})
	after := kadm.Offsets{}
	after.Add(kadm.Offset{Topic: "t", Partition: 1, At: 0})
	after.Add(kadm.Offset{Topic: "t", Partition: 0, At: 9})
	want := [][]any{{"t", int32(0), nil, int64(9)}, {"t", int32(1), int64(5), int64(0)}}
	plan := groupadmin.ResetPlan{Before: before, After: after}
	if got := resetTable(plan, false).rows; !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestAResetsJSONHasTheOldMetadata(t *testing.T) {
	before := kadm.OffsetResponses{"t": {0: {Offset: kadm.Offset{Topic: "t", At: 5, Metadata: "old"}}}}
	got := resetTable(groupadmin.ResetPlan{Before: before, After: kadm.Offsets{"t": {0: {Topic: "t"}}}}, true)
	if got.columns[4] != "before metadata" || got.rows[0][4] != "old" {
		t.Error(got)
	}
}
