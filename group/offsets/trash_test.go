package offsets

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// renamedTopics has the present name of each topic.
type renamedTopics map[protocol.TopicID]string

func (renamedTopics) HiddenName(id protocol.TopicID) string { return id.String() }
func (renamedTopics) LastTrashed(string) protocol.TopicID   { return protocol.TopicID{} }

func (renamedTopics) MergeStart(protocol.TopicID, int32) protocol.Offset { return protocol.NoOffset }

func (r renamedTopics) Locate(id protocol.TopicID) (string, int32, bool) {
	return r[id], 1, r[id] == r.HiddenName(id)
}

func (r renamedTopics) id(name string) protocol.TopicID {
	for id := range r {
		if r[id] == name {
			return id
		}
	}
	return protocol.TopicID{}
}

// renamingHistory is a store that gets no notification of renames, and a model of its group "g".
type renamingHistory struct {
	t             *testing.T
	store         *Store
	topics        renamedTopics
	end           protocol.Offset
	want, pending map[protocol.TopicID]int64
}

func (h *renamingHistory) apply(records []runtime.Record, pending bool) {
	for _, r := range records {
		var err error
		if pending {
			_, err = h.store.ApplyPending(h.end, 1, r.Key, r.Value)
		} else {
			_, err = h.store.Apply(h.end, r.Key, r.Value)
		}
		if err != nil {
			h.t.Fatal(err)
		}
		h.end++
	}
}

func (h *renamingHistory) commit(id protocol.TopicID, pending bool) {
	req := &kmsg.OffsetCommitRequest{Group: "g", RetentionTimeMillis: noRetention}
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(h.end)}}
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: h.topics[id], TopicID: id, Partitions: partitions}}
	if pending {
		h.pending[id] = int64(h.end)
	} else {
		h.want[id] = int64(h.end)
		delete(h.pending, id)
	}
	records, _ := h.store.Decide(time.Unix(1, 0), req, 100)
	h.apply(records, pending)
}

func (h *renamingHistory) step(r *rand.Rand, name string) {
	switch id, action := h.topics.id(name), r.IntN(8); {
	case id.IsZero():
		h.topics[protocol.TopicID{byte(1 + r.IntN(4))}] = name
	case action < 2:
		h.topics[id] = h.topics.HiddenName(id)
	case action < 5:
		h.commit(id, action == 2)
	case action == 5:
		h.apply(h.store.Rekey(), false)
	default:
		h.store.ApplyEnd(1, action == 6)
		if action == 6 {
			maps.Copy(h.want, h.pending)
		}
		clear(h.pending)
	}
	h.end++
	h.store.timeline.Mark(int64(h.end))
}

func TestOffsetsFollowTheirTopicThroughRenamesThatTheStoreMisses(t *testing.T) {
	names := []string{"a", "b"}
	for seed := range uint64(200) {
		h := &renamingHistory{t: t, store: New(timeline.New()), topics: renamedTopics{}}
		h.want, h.pending = map[protocol.TopicID]int64{}, map[protocol.TopicID]int64{}
		h.store.FollowTrash(func() kind.Trash { return h.topics })
		r := rand.New(rand.NewPCG(seed, 0))
		for step := range 100 {
			h.step(r, names[r.IntN(len(names))])
			for _, name := range names {
				id := h.topics.id(name)
				want, ok := h.want[id]
				if !ok {
					want = -1
				}
				topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: name, TopicID: id, Partitions: []int32{0}}}
				resp := h.store.Fetch(h.end, kmsg.OffsetFetchRequestGroup{Group: "g", Topics: topics}, false)
				if got := resp.Topics[0].Partitions[0].Offset; got != want {
					t.Fatalf("seed %d, step %d: %s is at %d, want %d", seed, step, name, got, want)
				}
			}
		}
		h.store.ApplyEnd(1, false)
		for id := range h.topics {
			h.topics[id] = h.topics.HiddenName(id)
		}
		h.apply(h.store.Rekey(), false)
		clear(h.topics)
		h.apply(h.store.Rekey(), false)
		if h.store.Has("g") {
			t.Fatalf("seed %d: offsets of purged topics remain", seed)
		}
	}
}

func TestStoreKnowsWhichRenamesConcernIt(t *testing.T) {
	committed, pending, other := protocol.TopicID{1}, protocol.TopicID{2}, protocol.TopicID{3}
	h := &renamingHistory{t: t, store: New(timeline.New()), topics: renamedTopics{committed: "a", pending: "b", {}: "c"}}
	h.want, h.pending = map[protocol.TopicID]int64{}, map[protocol.TopicID]int64{}
	h.commit(committed, false)
	h.commit(pending, true)
	for id, want := range map[protocol.TopicID]bool{committed: true, pending: true, other: false} {
		if got := h.store.MayHaveTopic(id); got != want {
			t.Errorf("MayHaveTopic(%v) = %t, want %t", id, got, want)
		}
	}
	h.commit(protocol.TopicID{}, false)
	if !h.store.MayHaveTopic(other) {
		t.Error("an offset without a topic id was ruled out")
	}
}
