package swap

// This file finds the batches that a producer has sent to two topics, because the deletion of the first cut off the
// response.

import (
	"context"
	"math"

	"ottla/internal/meta/lookalike"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

// restartSearchBytes bounds the search for a producer's first batch. A retry follows the deletion far sooner.
const restartSearchBytes = 64 << 20

// maxInFlight is how many batches of a producer can be unanswered.
const maxInFlight = 5

// verdict is what a merge does with a batch.
type verdict int8

const (
	isNew      verdict = iota
	isDoubtful         // it is copied, and the outcome says that it may be a retry
	isRetry            // it is left out
)

// sourceBatch is a batch that the leader of a source has read.
type sourceBatch struct {
	batch.Header
	whole []byte
}

// judge compares batches of a source with the same partition of each topic that has had the name before.
func (s *service) judge(
	ctx context.Context, leader *replica.TableLeader, req request, swap *topicrestore.Swap, batches []sourceBatch,
) ([]verdict, error) {
	verdicts := make([]verdict, len(batches))
	ask := request{Op: opOriginals, Swap: req.Swap, Phase: req.Phase}
	var asked []int // the indexes of ask.Headers in batches
	seen := map[batch.Identity]int{}
	for i, b := range batches {
		of := batch.Identity{ProducerID: b.ProducerID, ProducerEpoch: b.ProducerEpoch}
		seen[of]++
		if b.HasProducer() && seen[of] <= maxInFlight { // retries precede a producer's new batches
			ask.Headers, asked = append(ask.Headers, b.Header), append(asked, i)
		}
	}
	if len(asked) == 0 {
		return verdicts, nil
	}
	earlier := topicsBefore(req.Topic, req.Swap.Topic, swap)
	for n, id := range earlier {
		if s.Image().Partition(id, req.Partitions[0]) == nil {
			continue
		}
		resp, err := s.callLeader(ctx, protocol.TopicIDPartition{ID: id, Partition: req.Partitions[0]}, ask)
		if err != nil {
			return nil, err
		}
		for at, originals := range resp.Originals {
			i := asked[at]
			v, err := batches[i].verdict(ctx, leader, originals, n == len(earlier)-1)
			if err != nil {
				return nil, err
			}
			verdicts[i] = max(verdicts[i], v)
		}
	}
	return verdicts, nil
}

// topicsBefore returns the topics that have had the name before a source, oldest first.
func topicsBefore(source, restored protocol.TopicID, swap *topicrestore.Swap) []protocol.TopicID {
	ids := []protocol.TopicID{restored}
	for _, s := range swap.Sources {
		if s.ID == source {
			break
		}
		ids = append(ids, s.ID)
	}
	return ids
}

// verdict compares the batch with its possible originals in one topic. Unless that topic is the source's predecessor,
// the producer may have begun its sequence again in between.
func (b *sourceBatch) verdict(
	ctx context.Context, leader *replica.TableLeader, originals []lookalike.Print, inPredecessor bool,
) (verdict, error) {
	likeness, err := lookalike.Closest(originals, &b.Header, b.whole)
	switch {
	case likeness == lookalike.Unrelated:
		return isNew, err
	case likeness == lookalike.Identical:
		return isRetry, nil
	case likeness == lookalike.Possible || !inPredecessor:
		return isDoubtful, nil
	}
	continues, err := b.continuesSequence(ctx, leader)
	if !continues {
		return isDoubtful, err
	}
	return isRetry, err
}

// continuesSequence reports whether the source proves that the producer has not counted from 0 in it.
func (b *sourceBatch) continuesSequence(ctx context.Context, leader *replica.TableLeader) (bool, error) {
	if protocol.Offset(b.BaseSequence) > b.BaseOffset {
		return true, nil
	}
	at, err := leader.Offsets()
	if err != nil || b.BaseSequence == 0 || at.LogStart > 0 {
		return false, err
	}
	next, read := protocol.Offset(0), 0
	err = leader.Scan(ctx, 0, b.BaseOffset, func(h batch.Header, _ []byte, _ bool) bool {
		restarts := h.ProducerID == b.ProducerID && h.BaseSequence == 0
		if restarts || h.BaseOffset != next || read > restartSearchBytes { // a gap may have had that batch
			return false
		}
		next, read = h.NextOffset(), read+h.Size()
		return true
	})
	return next == b.BaseOffset, err
}

// originals answers opOriginals. In the restored topic it leaves out what the swap has appended.
func (s *service) originals(ctx context.Context, req request) (resp response, _ error) {
	n := req.Partitions[0]
	leader, err := s.Replicas.TableLeader(req.Topic, n)
	if err != nil {
		return resp, err
	}
	below := protocol.Offset(math.MaxInt64)
	if starts := s.Image().Return(req.Topic).Starts; int(n) < len(starts) {
		below = starts[n]
	}
	resp.Originals = map[int][]lookalike.Print{}
	for i := range req.Headers {
		found, err := leader.Originals(ctx, &req.Headers[i], below)
		if err != nil {
			return resp, err
		}
		if len(found) > 0 {
			resp.Originals[i] = found
		}
	}
	return resp, nil
}

// hasOriginal reports whether a stub stands for a retry of the target's own batch. The stub would replace the later
// batches in the producer's window, whose retries may still come.
func (t *target) hasOriginal(ctx context.Context, stub *batch.Header, start protocol.Offset) (bool, error) {
	originals, err := t.reader.Originals(ctx, stub, start)
	if err != nil {
		return false, err
	}
	likeness, err := lookalike.Closest(originals, stub, nil)
	return likeness == lookalike.Identical, err
}
