package state

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/protocol"
)

// operationKind numbers are sent between brokers.
type operationKind int8

const (
	opInitialize operationKind = iota + 1
	opRead
	opWrite
	opSummarize
	opDelete
	opRewind
	opList
	opRestore // from level 9 of ottla.metadata
)

// maxWriteRanges bounds the ranges of one operation, and so of one update record.
const maxWriteRanges = 1024

// operation is one request about one share partition. For opList, see list.go.
type operation struct {
	kind operationKind
	key  Key
	// epochs are the new ones for opInitialize. opRead has only Leader, or NoLeaderEpoch to read
	// without fencing.
	epochs Epochs
	// Update is what opWrite stores. StartOffset is also the first start offset for opInitialize,
	// where the window starts for opRead, and the first offset that opRewind forgets.
	Update
}

// result answers an operation. opRead and opSummarize fill in more than err.
type result struct {
	err      error
	epochs   Epochs
	start    protocol.Offset
	finished int64
	window   []byte
	next     protocol.Offset // where the next window starts; for opSummarize, the first unfinished offset

	writtenIn protocol.LeaderEpoch
}

// noState is the summary of a share partition that is not initialized.
var noState = result{epochs: Epochs{Leader: protocol.NoLeaderEpoch}, start: protocol.NoOffset, finished: -1}

// validate checks what does not depend on the state.
func (op *operation) validate() error {
	switch {
	case op.kind == opList && op.StartOffset >= 0 && op.StartOffset <= math.MaxInt32:
		return nil
	case op.kind < opInitialize || op.kind > opRestore || op.kind == opList:
		return protocol.Errorf(kerr.InvalidRequest, "unknown share state operation %d", op.kind)
	case op.key.Group == "" || len(op.key.Group) > math.MaxInt16:
		return protocol.Errorf(kerr.InvalidRequest, "a share group id must have 1 to %d bytes", math.MaxInt16)
	case op.key.Partition < 0:
		return protocol.Errorf(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case op.StartOffset < protocol.NoOffset || op.StartOffset >= endOfOffsets:
		return protocol.Errorf(kerr.InvalidRequest, "invalid start offset %d", op.StartOffset)
	case len(op.Ranges) > maxWriteRanges:
		return protocol.Errorf(kerr.InvalidRequest, "a share state write has more than %d ranges", maxWriteRanges)
	}
	for _, r := range op.Ranges {
		if !r.valid() {
			return protocol.Errorf(kerr.InvalidRequest, "invalid share state range %+v", r)
		}
	}
	return nil
}

// decide runs a valid operation. Every answer waits for the records before it, because it may rest
// on them.
func (s *shard) decide(op *operation, now time.Time, done func(result)) runtime.Effects {
	if op.kind == opList {
		page := s.list(op)
		return runtime.Effects{
			Ordered: true, Failed: func(err error) { done(result{err: err}) }, Committed: func() { done(page) },
		}
	}
	p, exists := s.partitions.Get(op.key)
	records, err := s.records(op, p, exists, now)
	return runtime.Effects{
		Records: records, Ordered: true,
		Failed: func(err error) { done(result{err: err}) },
		Committed: func() {
			switch {
			case err != nil, op.kind != opRead && op.kind != opSummarize:
				done(result{err: err})
			case !exists:
				done(noState)
			default:
				s.flushCommitted()
				done(p.describe(op))
			}
		},
	}
}

// finishedCount is Summary.Finished.
func (p partition) finishedCount() int64 {
	if p.progress.start == protocol.NoOffset {
		return -1
	}
	return p.progress.finished.Len()
}

func (p partition) describe(op *operation) result {
	r := result{epochs: p.epochs, start: p.progress.start, finished: p.finishedCount(), writtenIn: p.writtenIn}
	if op.kind == opRead {
		r.window, r.next = p.progress.encodeWindow(nil, max(op.StartOffset, 0))
	} else {
		r.next = p.progress.finished.NextAbsent(max(r.start, 0))
	}
	return r
}

// records checks an operation against the state, and returns what it has to write.
func (s *shard) records(op *operation, p partition, exists bool, now time.Time) ([]runtime.Record, error) {
	switch {
	case op.kind == opDelete && exists:
		return []runtime.Record{tombstone(op.key)}, nil
	case op.kind == opDelete:
		return nil, nil
	case !s.cluster.HasPartition(op.key.TopicID, op.key.Partition):
		return nil, kerr.UnknownTopicOrPartition
	case op.kind == opSummarize:
		return nil, nil
	case !s.cluster.Enabled(): // the caller's metadata is ahead of this broker's
		return nil, protocol.Errorf(kerr.CoordinatorNotAvailable, "share.version is not finalized on the coordinator")
	case op.kind == opInitialize:
		return s.initialize(op, p, exists, now)
	case !exists:
		return nil, errNotInitialized
	case op.kind == opRestore:
		return p.restore(op, now), nil
	case op.kind == opRead && op.epochs.Leader == protocol.NoLeaderEpoch:
		return nil, nil
	case op.epochs.Leader < p.epochs.Leader:
		return nil, kerr.FencedLeaderEpoch
	}
	u := update{snapshotEpoch: p.snapshotEpoch, leaderEpoch: op.epochs.Leader, Update: op.Update}
	if op.kind == opRead {
		u.Update = Update{StartOffset: protocol.NoOffset}
	} else if op.epochs.State != p.epochs.State || op.epochs.Incarnation != p.epochs.Incarnation {
		return nil, kerr.FencedStateEpoch
	} else if op.kind == opRewind {
		return []runtime.Record{p.rewind(op, now)}, nil
	}
	if u.leaderEpoch == p.epochs.Leader && u.StartOffset == protocol.NoOffset && len(u.Ranges) == 0 {
		return nil, nil
	}
	return []runtime.Record{u.record(op.key)}, nil
}

var errNotInitialized = protocol.Errorf(kerr.InvalidRequest, "the share partition is not initialized")

// initialize does nothing for a repeated request, which would otherwise undo confirmed writes.
func (s *shard) initialize(op *operation, p partition, exists bool, now time.Time) ([]runtime.Record, error) {
	v := snapshot{Update: Update{StartOffset: op.StartOffset}, writtenMs: now.UnixMilli()}
	v.epochs = Epochs{State: op.epochs.State, Incarnation: op.epochs.Incarnation}
	v.initialStart, v.createdMs, v.writtenIn = op.StartOffset, now.UnixMilli(), protocol.NoLeaderEpoch
	if op.StartOffset == protocol.NoOffset {
		v.finished = -1
	} else {
		v.writtenIn = s.cluster.LeaderEpoch(op.key.TopicID, op.key.Partition)
	}
	if exists {
		sameStart := op.StartOffset == protocol.NoOffset || op.StartOffset == p.initialStart
		switch {
		case op.epochs.State < p.epochs.State:
			return nil, kerr.FencedStateEpoch
		case op.epochs.State == p.epochs.State && sameStart:
			return nil, nil
		}
		v.snapshotEpoch, v.epochs.Leader = p.snapshotEpoch+1, p.epochs.Leader
	}
	return []runtime.Record{v.record(op.key)}, nil
}
