package swap

// This file is what a leader tells about its partitions.

import (
	"cmp"
	"context"
	"fmt"

	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/replica"
)

const (
	readBytes = 1 << 20
	// readBatches keeps the headers of one read below relay.MaxRequestBytes.
	readBatches = 4096
	// sampledOffsets is how many of a partition's last records show its partitioner.
	sampledOffsets = 200
)

func (s *service) survey(ctx context.Context, req request) (response, error) {
	resp := response{Votes: votes{}}
	for _, n := range req.Partitions {
		leader, err := s.Replicas.TableLeader(req.Topic, n)
		if err != nil {
			return resp, err
		}
		at, err := leader.Offsets()
		open, openErr := leader.HasOpenTransaction()
		if err := cmp.Or(err, openErr); err != nil {
			return resp, err
		}
		state := partitionState{
			Index: n, Epoch: at.Epoch, Start: at.LogStart, Stable: at.LastStable, End: at.LogEnd, Open: open,
		}
		resp.Partitions = append(resp.Partitions, state)
		if swap := req.Swap.state(s.Image()); req.Op == opSample && swap != nil {
			if err := resp.Votes.sample(ctx, leader, state, swap.Partitions); err != nil {
				return resp, err
			}
		}
	}
	return resp, nil
}

func (s *service) check(req request, swap *topicrestore.Swap) error {
	for _, n := range req.Partitions {
		leader, err := s.Replicas.TableLeader(req.Topic, n)
		if err != nil {
			return err
		}
		if leader.BelowMinISR() {
			return fmt.Errorf("partition %d of the topic with the id %s is below min.insync.replicas", n, req.Topic)
		}
	}
	if swap.Merge && req.Topic == req.Swap.Topic && s.Logs.PausesMirrors() {
		return s.errNoSpace()
	}
	return nil
}

func (s *service) errNoSpace() error {
	return fmt.Errorf("the merge waits for free disk space on broker %d, because it leaves up to five times "+
		"ottla.disk.free.min.bytes free", s.ID)
}

func (v votes) sample(ctx context.Context, leader *replica.TableLeader, p partitionState, partitions int) error {
	var decodeErr error
	from := max(p.Start, p.Stable-sampledOffsets)
	err := leader.Scan(ctx, from, p.Stable, func(_ batch.Header, whole []byte, visible bool) bool {
		if visible {
			decodeErr = batch.Visit(whole, batch.MaxDecompressed, func(r *batch.Record) bool {
				v.add(r.Key, p.Index, partitions)
				return true
			})
		}
		return decodeErr == nil
	})
	return cmp.Or(err, decodeErr)
}

// read leaves out markers, aborted batches and what the partition has deleted.
func (s *service) read(ctx context.Context, req request, swap *topicrestore.Swap) (resp response, _ error) {
	leader, err := s.Replicas.TableLeader(req.Topic, req.Partitions[0])
	if err != nil {
		return resp, err
	}
	at, err := leader.Offsets()
	if err != nil {
		return resp, err
	}
	resp.Next = req.To
	resp.From = max(req.From, at.LogStart)
	var batches []sourceBatch
	err = leader.Scan(ctx, resp.From, req.To, func(h batch.Header, whole []byte, visible bool) bool {
		if visible && h.Count > 0 {
			resp.Batches, batches = append(resp.Batches, whole...), append(batches, sourceBatch{Header: h})
		}
		if len(resp.Batches) < readBytes && len(batches) < readBatches {
			return true
		}
		resp.Next = h.NextOffset()
		return false
	})
	if err != nil {
		return resp, err
	}
	rest := resp.Batches
	for i := range batches {
		size := batches[i].Size()
		batches[i].whole, rest = rest[:size], rest[size:]
	}
	resp.Verdicts, err = s.judge(ctx, leader, req, swap, batches)
	return resp, err
}

func (s *service) stubs(ctx context.Context, req request) (resp response, _ error) {
	leader, err := s.Replicas.TableLeader(req.Topic, req.Partitions[0])
	if err == nil {
		resp.Stubs, err = leader.ProducerStubs(ctx)
	}
	return resp, err
}
