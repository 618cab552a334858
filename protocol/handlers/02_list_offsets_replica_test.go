package handlers

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// openReplica gives some of the fake partitions one log.
func (b *broker) openReplica(t *testing.T, config log.Config, partitions ...int32) *log.Log {
	store, err := log.OpenStore(log.StoreOptions{
		FS: vfs.NewMem(), Dirs: []string{"data"}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	l, err := store.Open(protocol.TopicPartition{Topic: "t"}, idOf("t"), config, log.NopObserver{})
	if err != nil {
		t.Fatal(err)
	}
	with(func() { b.partitions.replica, b.partitions.replicated = l, partitions })
	return l
}

// ReplicaLog answers in leader epoch 5.
func (ps *fakePartitions) ReplicaLog(_ protocol.TopicID, partition int32) (*log.Log, protocol.LeaderEpoch, error) {
	fakes.Lock()
	defer fakes.Unlock()
	if !slices.Contains(ps.replicated, partition) {
		return nil, 0, kerr.NotLeaderForPartition
	}
	return ps.replica, 5, nil
}

func TestTheDebuggingReplicaKnowsOfTieredStorage(t *testing.T) {
	const led, followed = 0, 2
	b, config := newBroker(t), log.DefaultConfig()
	config.Tiering.Enabled = true
	l := b.openReplica(t, config, led, followed)
	epochs := []checkpoint.Epoch{{Epoch: 1, Start: 3}, {Epoch: 2, Start: 8}}
	err := errors.Join(l.RestartAt(log.Restart{LogStart: 3, Offset: 10, Epochs: epochs}),
		l.SetTierState(log.TierState{End: 10}))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		partition int32
		timestamp int64
		offset    protocol.Offset
		err       error
	}{
		{followed, earliestTimestamp, 3, nil},
		{followed, earliestLocalTimestamp, 10, nil},
		{followed, latestTieredTimestamp, 9, nil},
		{followed, earliestPendingUpload, 10, nil},
		{followed, 500, -1, kerr.NotLeaderForPartition},
		{followed, maxTimestamp, -1, kerr.NotLeaderForPartition},
		{led, 500, 7, nil},
		{led, maxTimestamp, 7, nil},
	} {
		q := offsetQuery{Partition: tt.partition, Timestamp: tt.timestamp, CurrentLeaderEpoch: -1}
		got, err := lookUpReplica(b.partitions, idOf("t"), &q)
		if got.Offset != tt.offset || !errors.Is(err, tt.err) {
			t.Errorf("partition %d, timestamp %d: %+v, error %v", tt.partition, tt.timestamp, got, err)
		}
	}
}
