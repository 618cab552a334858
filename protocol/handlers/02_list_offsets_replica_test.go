package handlers

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// oneReplica returns its log for every partition, in leader epoch 5.
type oneReplica struct{ *log.Log }

func (r oneReplica) ReplicaLog(protocol.TopicID, int32) (*log.Log, protocol.LeaderEpoch, error) {
	return r.Log, 5, nil
}

func TestTheDebuggingReplicaKnowsOfTieredStorage(t *testing.T) {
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
	config := log.DefaultConfig()
	config.Tiering.Enabled = true
	l, err := store.Open(protocol.TopicPartition{Topic: "t"}, idOf("t"), config, nil)
	if err == nil {
		epochs := []checkpoint.Epoch{{Epoch: 1, Start: 3}, {Epoch: 2, Start: 8}}
		err = errors.Join(l.RestartAt(log.Restart{LogStart: 3, Offset: 10, Epochs: epochs}),
			l.SetTierState(log.TierState{End: 10}))
	}
	if err != nil {
		t.Fatal(err)
	}
	const led, followed = 0, 2
	b := newBroker(t)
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
		got, err := lookUpReplica(oneReplica{l}, b.partitions, idOf("t"), &q)
		if got.Offset != tt.offset || !errors.Is(err, tt.err) {
			t.Errorf("partition %d, timestamp %d: %+v, error %v", tt.partition, tt.timestamp, got, err)
		}
	}
}
