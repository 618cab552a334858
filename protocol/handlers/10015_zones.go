package handlers

// Zones (key 10015), version 0: a zone replica asks the leader of diskless partitions on behalf of a client. It is
// relayed (10009_relay.go), so a call that waits holds up no other. A broker that does not lead answers
// NOT_LEADER_OR_FOLLOWER and never passes a query on, so there are no loops.
//
// A request is leaderQuery values back to back, big-endian, and the response has a leaderAnswer for each.

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// parallelQueries is how many queries of one call may wait at the same time.
const parallelQueries = 128

// leaderQuery is one partition of a client's request.
type leaderQuery struct {
	API          kmsg.Key
	Partition    protocol.TopicIDPartition
	CurrentEpoch protocol.LeaderEpoch
	Epoch        protocol.LeaderEpoch // OffsetForLeaderEpoch; the last fetched epoch of a Fetch
	Offset       protocol.Offset      // Fetch, DeleteRecords
	Timestamp    int64                // ListOffsets
	Isolation    int8                 // ListOffsets
	Marker       log.TransactionEnd   // WriteTxnMarkers
	Batch        batch.Identity       // Produce
}

type leaderAnswer struct {
	Code int16
	log.TimestampOffset
}

// AnswerZoneReplica answers another broker's Options.AskLeader.
func (h *Handlers) AnswerZoneReplica(ctx context.Context, request []byte) ([]byte, error) {
	queries := make([]leaderQuery, len(request)/binary.Size(leaderQuery{}))
	if n, err := binary.Decode(request, binary.BigEndian, queries); err != nil || n != len(request) {
		return nil, protocol.Errorf(kerr.InvalidRequest, "a zone replica's request of %d bytes is malformed", len(request))
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-forwardTime))
	defer cancel()
	answers, slots := make([]leaderAnswer, len(queries)), make(chan struct{}, parallelQueries)
	var running sync.WaitGroup
	for i := range queries {
		slots <- struct{}{}
		running.Go(func() {
			found, err := h.answerQuery(ctx, &queries[i])
			answers[i] = leaderAnswer{protocol.ErrorCode(ingest.DeletedMeanwhile(err)), found}
			<-slots
		})
	}
	running.Wait()
	return binary.Append(nil, binary.BigEndian, answers)
}

func (h *Handlers) answerQuery(ctx context.Context, q *leaderQuery) (found log.TimestampOffset, err error) {
	find := h.Partitions.Leader
	if q.API == kmsg.DeleteRecords {
		find = h.Partitions.Deletable
	}
	part, err := find(q.Partition.ID, q.Partition.Partition)
	if err != nil {
		return found, err
	}
	switch q.API {
	case kmsg.Produce:
		err = h.router().CheckNoAttempt(part, q.Partition, q.CurrentEpoch, q.Batch)
	case kmsg.Fetch:
		return h.checkPosition(part, q)
	case kmsg.ListOffsets:
		return awaitLookup(ctx, part, q)
	case kmsg.OffsetForLeaderEpoch:
		term := leadership{q.Partition.ID, q.Partition.Partition, part.Offsets().Epoch}
		found.LeaderEpoch, found.Offset, err = part.EpochEnd(q.CurrentEpoch, q.Epoch)
		if isUnknownEpoch(q.Epoch, found, err) && !(h.catchUp() && h.stillHas(term)) {
			err = kerr.NotLeaderForPartition
		}
	case kmsg.DeleteRecords:
		found.Offset, err = part.DeleteRecordsWith(q.Offset, protocol.DeleteOverrides{})
		if behind, ok := errors.AsType[*protocol.TableBehindError](err); ok {
			found.Offset = behind.Before
			h.deleteWhenSaved(ctx, q.Partition.ID, []*pendingDeletion{{part: part, before: behind.Before}},
				func(_ *pendingDeletion, outcome error) { err = outcome })
		}
		if err == nil {
			err = awaitCallback(ctx, func(done func(error)) { part.AwaitDeleted(found.Offset, done) })
		}
	case kmsg.WriteTxnMarkers:
		err = awaitCallback(ctx, func(done func(error)) { h.writeForwardedMarker(q, done) })
	default:
		err = kerr.UnsupportedVersion
	}
	return found, err
}

// checkPosition returns where a consumer diverges from the leader's log, or OFFSET_OUT_OF_RANGE. If neither is the
// case, the zone replica lacks committed records and cannot be in the ISR, so the consumer must look for another.
func (h *Handlers) checkPosition(leader Partition, q *leaderQuery) (log.TimestampOffset, error) {
	var out log.ReadResult
	err := leader.Read(log.ReadOptions{From: q.Offset, CurrentEpoch: q.CurrentEpoch, LastFetchedEpoch: q.Epoch}, &out)
	if out.Range.Source != nil {
		out.Range.Source.Release()
	}
	if !out.Diverging.Found && !errors.Is(err, kerr.OffsetOutOfRange) {
		err = kerr.NotLeaderForPartition
	}
	term := leadership{q.Partition.ID, q.Partition.Partition, out.Offsets.Epoch}
	if isAheadOfLog(q.Offset, out.Offsets, err) && !(h.catchUp() && h.stillHas(term)) {
		err = kerr.NotLeaderForPartition
	}
	return log.TimestampOffset{Offset: out.Diverging.EndOffset, LeaderEpoch: out.Diverging.Epoch}, err
}

func awaitLookup(ctx context.Context, leader Partition, q *leaderQuery) (log.TimestampOffset, error) {
	query := &offsetQuery{CurrentLeaderEpoch: int32(q.CurrentEpoch), Timestamp: q.Timestamp}
	for {
		found, err := lookUp(leader, q.Isolation, query)
		ready := pendingUntil(err)
		if ready == nil {
			return found, err
		}
		select {
		case <-ready:
		case <-ctx.Done():
			return found, kerr.RequestTimedOut
		}
	}
}

func (h *Handlers) writeForwardedMarker(q *leaderQuery, done func(error)) {
	out := &kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: q.Partition.Partition}
	w := &markerWait{done: func() { done(kerr.ErrorForCode(out.ErrorCode)) }}
	h.Purgatory.Start(&w.waiter, w, time.Now().Add(markersTimeout))
	h.writeMarker(w, h.Controller.Image().TopicByID(q.Partition.ID), out, q.Marker)
	w.waiter.Arm(0)
}

func awaitCallback(ctx context.Context, start func(done func(error))) error {
	result, err := async.Await(ctx, start)
	if err != nil {
		return kerr.RequestTimedOut
	}
	return result
}
