package node

import (
	"context"
	"math/rand/v2"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/storage/diskless/write"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
)

const (
	// pointerCallTime is long enough for the relay to give up a dead connection.
	pointerCallTime = 6 * time.Second
	// writerDrainTime bounds how long a stopping broker waits for its diskless batches. It leaves most of the
	// default --drain to the handover of leaderships.
	writerDrainTime = 4 * time.Second
)

// writerMemory is the budget of the diskless batches that are not committed yet. memoryLimit is 0 without one.
func writerMemory(memoryLimit int64) int64 {
	const most = 256 << 20
	if memoryLimit <= 0 {
		return most
	}
	return min(memoryLimit/8, most)
}

// openWriter opens the write path of diskless topics, which starts with the cluster's first one.
func (n *Node) openWriter() (w *write.Writer) {
	t, replicas, coordinators := n.storage, n.replicas, transactions{n.transactions}
	peers := n.openRelay("pointers", relay.Options{
		Key: peer.KeyPointers, CallTime: pointerCallTime,
		Handle: func(_ context.Context, message []byte) ([]byte, error) { return nil, w.Serve(message) },
	})
	w = write.New(write.Options{
		Broker: n.id, Bucket: t.store.Bucket, Owner: t.store, Image: n.metadata.Image, Settings: n.configs.values,
		MemoryBytes: writerMemory(n.budgets.Memory.Limit), FirstSerial: rand.Uint64(), Cache: t.shared.Add,
		Leader: func(id protocol.TopicID, index int32) (write.Partition, error) { return replicas.Leader(id, index) },
		Enlist: func(e write.Enlistment, done func([]error)) { coordinators.Enlist(handlers.Enlistment(e), done) },
		Call: func(ctx context.Context, to protocol.BrokerID, message []byte) error {
			_, err := peers.Call(ctx, to, message)
			return err
		},
		Logger: n.Logger,
	})
	w.RegisterMetrics(n.metrics.registry)
	task := newOptionalTask("diskless writer", n.failure, w.Run)
	task.allow()
	n.addCoordinator(func(context.Context) error { return task.stop() })
	n.metadata.Subscribe(func(img *image.Image, _ *image.Delta) {
		if img.StorageEpoch() > 0 {
			task.want()
		}
	})
	return w
}

// drainWriter runs while the broker still leads, and before its last journal upload.
func (n *Node) drainWriter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writerDrainTime)
	defer cancel()
	if err := n.storage.writer.Drain(ctx); err != nil {
		n.Logger.Warn("stopping before all diskless batches are acknowledged; producers must retry them", "error", err)
	}
	return nil
}
