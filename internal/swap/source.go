package swap

// This file is what a leader tells about its partitions.

import (
	"cmp"
	"context"
	"fmt"

	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
)

const readBytes = 1 << 20

func (s *service) survey(req request) (resp response, _ error) {
	for _, n := range req.Partitions {
		leader, err := s.Replicas.Reader(req.Topic, n)
		if err != nil {
			return resp, err
		}
		at, err := leader.Offsets()
		open, openErr := leader.HasOpenTransaction()
		if err := cmp.Or(err, openErr); err != nil {
			return resp, err
		}
		resp.Partitions = append(resp.Partitions, partitionState{
			Index: n, Epoch: at.Epoch, Start: at.LogStart, Stable: at.LastStable, End: at.LogEnd, Open: open,
		})
	}
	return resp, nil
}

func (s *service) check(req request, swap *topicrestore.Swap) error {
	for _, n := range req.Partitions {
		leader, err := s.Replicas.Reader(req.Topic, n)
		if err != nil {
			return err
		}
		if leader.BelowMinISR() {
			return fmt.Errorf("partition %d of the topic with the id %s is below min.insync.replicas", n, req.Topic)
		}
	}
	if swap.Merge && req.Topic == req.Swap.Topic && s.Logs.PausesCopies() {
		return s.errNoSpace()
	}
	return nil
}

func (s *service) errNoSpace() error {
	return fmt.Errorf("the copy waits for free disk space on broker %d, because it leaves up to five times "+
		"ottla.disk.free.min.bytes free", s.ID)
}

// fetch returns batches without their transactions and markers. An aborted one keeps only its sequences.
func (s *service) fetch(ctx context.Context, req request) (resp response, _ error) {
	leader, err := s.Replicas.Reader(req.Topic, req.Partitions[0])
	if err != nil {
		return resp, err
	}
	at, err := leader.Offsets()
	if err != nil {
		return resp, err
	}
	resp.Next = req.To
	limit := cmp.Or(req.Bytes, readBytes)
	var filterErr error
	err = leader.Scan(ctx, max(req.From, at.LogStart), req.To, func(h batch.Header, whole []byte, visible bool) bool {
		start := len(resp.Batches)
		switch {
		case h.Attributes.Control():
			return true
		case !visible:
			resp.Batches = batch.AppendEmpty(resp.Batches, &h)
		case h.BaseOffset < at.LogStart:
			resp.Batches, filterErr = appendFrom(resp.Batches, whole, at.LogStart)
		default:
			resp.Batches = append(resp.Batches, whole...)
		}
		if filterErr == nil && h.Attributes.Transactional() {
			batch.ClearTransactional(resp.Batches[start:])
		}
		if len(resp.Batches) >= limit {
			resp.Next = h.NextOffset()
		}
		return filterErr == nil && len(resp.Batches) < limit
	})
	return resp, cmp.Or(err, filterErr)
}

// appendFrom appends a batch without its records below an offset.
func appendFrom(dst, whole []byte, from protocol.Offset) ([]byte, error) {
	o := batch.FilterOptions{KeepEmpty: true, MaxDecompressed: batch.MaxDecompressed}
	dst, _, err := batch.Filter(dst, whole, o, func(r *batch.Record) batch.Verdict {
		if r.Offset < from {
			return batch.Drop
		}
		return batch.Keep
	})
	return dst, err
}

// read answers opRead.
func (s *service) read(ctx context.Context, req request) (response, error) {
	leader, err := s.Replicas.Reader(req.Topic, req.Partitions[0])
	if err != nil {
		return response{}, err
	}
	resp, err := s.fetch(ctx, req)
	if err != nil {
		return resp, err
	}
	at, err := leader.Offsets() // fails if the fetch has met another leadership
	if err != nil {
		return resp, err
	}
	resp.Epoch = at.Epoch
	if req.Epoch != at.Epoch && req.From > at.LogStart {
		_, end, err := leader.EpochEnd(req.Epoch)
		if err != nil {
			return resp, err
		}
		resp.Lost = end != protocol.NoOffset && end < req.From
	}
	var h batch.Header
	for rest := resp.Batches; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return resp, err
		}
		resp.Ages = append(resp.Ages, leader.Age(h.BaseOffset, h.NextOffset()))
	}
	return resp, nil
}
