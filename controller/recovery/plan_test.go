package recovery

import (
	"fmt"
	"slices"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

func TestWhatTheSurvivorHasDecidesWhoMayLead(t *testing.T) {
	topic, own := protocol.NewID(), protocol.DirectoryID{0: 1}
	dirs := func(ids ...byte) (b []byte) {
		for _, id := range ids {
			b = append(b, id, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)
		}
		return b
	}
	list := func(ids ...int32) *record.BrokerList { return &record.BrokerList{Ids: ids} }
	type disk int
	const found, neverWritten, missing, notGiven disk = 0, 1, 2, 3
	for name, c := range map[string]struct {
		isr, elr    []int32
		unconfirmed *record.PartitionChange
		disk        disk
		want        string // state, replicas, ELR, and how many replicas min.insync.replicas counts
	}{
		"in the ISR":    {isr: []int32{1, 2, 3}, want: "in_sync [1 2 3] [1] 1"},
		"in the ELR":    {isr: []int32{2}, elr: []int32{1}, want: "in_sync [1 2 3] [1] 1"},
		"never written": {isr: []int32{1, 2}, disk: neverWritten, want: "in_sync [1 2 3] [1] 1"},
		"behind":        {isr: []int32{3, 2}, want: "out_of_sync [1 2 3] [2 3] 3"},
		"files gone":    {isr: []int32{1, 2}, disk: missing, want: "files_missing [1 2 3] [2] 3"},
		"another disk":  {isr: []int32{1, 2}, disk: notGiven, want: "files_missing [1 2 3] [1 2] 3"},
		"unconfirmed shutdown": {
			isr: []int32{1, 2, 3}, unconfirmed: &record.PartitionChange{Isr: list(2, 3)}, want: "was_in_sync [1 2 3] [1] 1",
		},
		"unconfirmed removal": {
			isr:         []int32{1, 2, 3},
			unconfirmed: &record.PartitionChange{Isr: list(2, 3), Replicas: list(2, 3), Directories: dirs(2, 3)},
			want:        "out_of_sync [2 3 1] [2 3] 3",
		},
		"given up as corrupt": {
			isr:         []int32{1, 2, 3},
			unconfirmed: &record.PartitionChange{Isr: list(2, 3), Directories: slices.Concat(image.Lost[:], dirs(2, 3))},
			want:        "out_of_sync [1 2 3] [2 3] 2",
		},
		"being moved away": {
			isr: []int32{1, 2}, unconfirmed: &record.PartitionChange{Adding: list(3), Removing: list(1)},
			want: "in_sync [1 2] [1] 1",
		},
	} {
		committed, _ := image.Empty().Apply(1, 1, []*record.Record{
			record.Of(&record.Topic{Name: "t", Id: topic[:]}),
			record.Of(&record.Partition{
				TopicId: topic[:], Replicas: []int32{1, 2, 3}, Directories: dirs(1, 2, 3), Isr: c.isr, Elr: c.elr, Leader: 2,
			}),
		})
		h := &history{images: []*image.Image{committed}}
		if c.unconfirmed != nil {
			c.unconfirmed.TopicId = topic[:]
			last, _ := committed.Apply(2, 1, []*record.Record{record.Of(c.unconfirmed)})
			h.images = append(h.images, last)
		}
		key := keyOf("t-0", topic)
		p := planner{self: 1, home: own, history: h, report: &Report{}, disk: &replicas{
			online: map[protocol.DirectoryID]bool{own: c.disk != notGiven}, missing: map[replicaKey]bool{key: c.disk == missing},
		}}
		if c.disk == found {
			p.disk.found = map[replicaKey]protocol.DirectoryID{key: own}
		}
		recovered, _ := image.Empty().Apply(3, 1, slices.Collect(p.records("new")))
		state, after := InSync, recovered.Partition(topic, 0)
		if len(p.report.AtRisk) > 0 {
			state = p.report.AtRisk[0].State
		}
		got := fmt.Sprintf("%s %v %v %d", state, after.Replicas, after.ELR, after.MinISR(3))
		if got != c.want || after.Leader != protocol.NoBroker || len(after.ISR) > 0 || after.Reassignment != nil {
			t.Errorf("%s: %s, want %s: %+v", name, got, c.want, after)
		}
	}
}
