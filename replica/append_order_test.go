package replica

import (
	"testing"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAnUnknownProducerBeginsWithItsOldestUnansweredBatch(t *testing.T) {
	type step struct {
		sequence                protocol.Sequence
		followsRefused, isTaken bool
	}
	for name, c := range map[string]struct {
		leaderEpoch int32
		steps       []step
	}{
		"the first leader takes any sequence": {0, []step{{5, false, true}, {6, false, true}}},
		"the first batch waits at another leader": {
			1, []step{{1, false, false}, {2, false, false}, {0, false, true}, {1, false, true}, {2, false, true}},
		},
		"the producer has expired": {1, []step{{5, false, false}, {6, false, false}, {5, false, true}, {6, false, true}}},
		"the first batch is refused twice": {
			0, []step{{1, true, false}, {1, true, false}, {0, false, true}, {1, true, true}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			id, only := topicID("t"), []int32{int32(me)}
			b := boot(t, vfs.NewMem(), topic("t", 0)[0], record.Of(&record.Partition{
				TopicId: id[:], Replicas: only, Isr: only, Leader: int32(me), LeaderEpoch: c.leaderEpoch,
				Directories: make([]byte, 16),
			}))
			for i, s := range c.steps {
				builder := batch.NewBuilder()
				builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence = 7, 0, s.sequence
				builder.Add(1, nil, []byte("v"))
				o, want := log.AppendOptions{Origin: log.Client, FollowsRefused: s.followsRefused}, log.ErrMayOvertake
				if s.isTaken {
					want = nil
				}
				if err := b.leader(t, "t", 0).Append(builder.Build(nil), 1, o, new(log.AppendInfo)); err != want {
					t.Fatalf("step %d, sequence %d: %v, want %v", i, s.sequence, err, want)
				}
			}
		})
	}
}
