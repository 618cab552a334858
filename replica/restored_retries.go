package replica

// This file tells a producer's retry from a new batch with the same sequences. librdkafka counts from 0 again in a
// partition that had vanished, so in a restored topic the sequences alone do not say which it is.

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// storedBatchTimeout bounds how long a Produce request waits for one header from tiered storage.
const storedBatchTimeout = 10 * time.Second

// isRetryOf compares the timestamps of two batches with the same sequences. LogAppendTime leaves the base timestamp
// alone. An empty batch has only one, which in a stub is the original's base timestamp.
func isRetryOf(stored, h *batch.Header) bool {
	return stored.MaxTimestamp == h.MaxTimestamp || createdMs(stored) == h.BaseTimestamp
}

func createdMs(h *batch.Header) int64 {
	if h.Count == 0 {
		return h.MaxTimestamp
	}
	return h.BaseTimestamp
}

// findBatch is log.Log.FindBatch, but reads from tiered storage what the local log no longer has.
func (t *TableLeader) findBatch(ctx context.Context, id batch.Identity) (stored batch.Header, found bool, _ error) {
	stored, found, isLocal, err := t.partition.log.FindBatch(id)
	last := stored.LastOffset()
	if !found || isLocal || last < t.partition.log.LogStartOffset() {
		return stored, found, cmp.Or(err, t.check())
	}
	err = t.Scan(ctx, last, last+1, func(h batch.Header, _ []byte, _ bool) bool {
		stored = h
		return false
	})
	return stored, true, err
}

// findLookalike returns log.AppendOptions.Lookalike for a client's batch.
func (p *Partition) findLookalike(epoch protocol.LeaderEpoch, records []byte) (none producer.Lookalike, _ error) {
	var h batch.Header
	isValid := batch.ParseHeader(records, &h) == nil // the log refuses any other
	if !isValid || h.BaseSequence != 0 || !p.log.HasBatch(h.Identity()) {
		return none, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storedBatchTimeout)
	defer cancel()
	stored, found, err := (&TableLeader{partition: p, epoch: epoch}).findBatch(ctx, h.Identity())
	if err != nil {
		return none, protocol.Errorf(kerr.NotLeaderForPartition,
			"cannot tell yet whether %s has this batch of producer %d: %v", p.log.TopicPartition(), h.ProducerID, err)
	}
	if !found || isRetryOf(&stored, &h) {
		return none, nil
	}
	isEarlier := stored.Count == 0 || stored.BaseTimestamp < p.log.Config().RestoredMs
	return producer.Lookalike{NextOffset: stored.NextOffset(), PredatesRestore: isEarlier}, nil
}

// StoresBatch reports whether a batch of another log is among the latest of its producer here. It may wait for tiered
// storage.
func (t *TableLeader) StoresBatch(ctx context.Context, h *batch.Header) (bool, error) {
	stored, found, err := t.findBatch(ctx, h.Identity())
	if err != nil || !found || stored.LastOffset() < t.partition.log.LogStartOffset() {
		return false, err
	}
	isRetry := isRetryOf(&stored, h)
	// Some clients give a retry new timestamps. Equal records alone could be a producer's new start with its usual ones,
	// but a log with fewer offsets than the sequence has not seen that start.
	if !isRetry && protocol.Offset(h.BaseSequence) > h.BaseOffset {
		last := stored.LastOffset()
		err = t.Scan(ctx, last, last+1, func(_ batch.Header, whole []byte, _ bool) bool {
			isRetry = batch.SameRecords(whole, h)
			return false
		})
	}
	return isRetry, err
}

// ProducerStubs is log.Log.ProducerStubs. The stub of a batch that may still be retried gets the timestamp by which
// isRetryOf knows that retry. Clients are waiting, so tiered storage is not asked.
func (t *TableLeader) ProducerStubs(ctx context.Context) ([]batch.Header, error) {
	stubs, err := t.partition.log.ProducerStubs()
	if err != nil {
		return nil, err
	}
	for i := range stubs {
		if stubs[i].BaseOffset < t.partition.log.LocalStartOffset() {
			continue
		}
		stored, found, err := t.findBatch(ctx, stubs[i].Identity())
		if err != nil {
			return nil, err
		}
		if found {
			stubs[i].MaxTimestamp = createdMs(&stored)
		}
	}
	return stubs, t.check()
}
