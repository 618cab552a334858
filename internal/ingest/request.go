package ingest

import (
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Request writes the batches of one request, in their order. It is used by one goroutine.
type Request struct {
	Router *Router
	Writer Writer
	Conn   Conn // nil for the broker's own writers
	Acks   int16

	Deadline   time.Time // of a batch that leaves the cluster
	FrameBytes int       // the memory that the request keeps while it is held

	Transactional   bool
	TransactionalID []byte
	AddsPartitions  bool // to their transaction, as in transaction.version 2

	check  Check
	pinned bool // a mirror has counted FrameBytes
}

// Writer is the sender of a Request.
type Writer interface {
	// Hold returns when done is closed. The writer's later batches must not overtake this one meanwhile.
	Hold(done <-chan struct{}) error
	// AskLeader returns the result of the leader's Router.CheckNoAttempt. asked is false if b.Replica is the leader.
	AskLeader(b *Batch) (asked bool, err error)
}

// Conn is a producer's connection. It outlives the Request.
type Conn interface {
	ID() uint64
	Abort(error)
}

// Replica is the local replica that receives a batch; see replica.Partition.
type Replica interface {
	Preparer
	Append(records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error
	Offsets() log.Offsets
	EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error)
}

// Batch is one batch on its way, and can be reused. Reset sets it up, and the caller adds Replica and Options.
type Batch struct {
	Topic     Topic
	Partition int32
	Records   []byte
	Header    batch.Header
	// Parsed says that Header is valid. If not, the log refuses the batch: it checks the CRC first, and so tells
	// corruption from nonsense.
	Parsed  bool
	Replica Replica
	Options log.AppendOptions

	// Write sets these. After an error, Info has the refused records, and the log start offset if that was read.
	Info       log.AppendInfo
	FirstEpoch protocol.LeaderEpoch // the leadership before the append
}

// Reset turns to the next batch of b.Topic, and parses its header for all later steps.
func (b *Batch) Reset(partition int32, records []byte) {
	b.Partition, b.Records, b.Replica = partition, records, nil
	b.Parsed = batch.ParseHeader(records, &b.Header) == nil
	b.Info.RecordErrors, b.Info.LogStartOffset = b.Info.RecordErrors[:0], protocol.NoOffset
}

// ID names the batch's partition.
func (b *Batch) ID() protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: b.Topic.ID, Partition: b.Partition}
}

// Write checks a batch and sends it on its route. Without a Pending or an error, b.Info says where the log has it,
// unless the request has acks=0. The caller passes every error that it answers with to Refused.
func (r *Request) Write(b *Batch) (*Pending, error) {
	if !b.Topic.FromMirror {
		return r.writeHere(b)
	}
	if pending, err := r.offerToMirror(b); pending != nil || err != nil {
		return pending, err
	}
	pending, err := r.writeHere(b)
	return pending, r.afterPromotion(b.Topic.ID, err)
}

func (r *Request) writeHere(b *Batch) (pending *Pending, err error) {
	if b.Topic.route == toLogAfterStore {
		if err := r.awaitStored(b); err != nil {
			return nil, err
		}
	}
	before := b.Replica.Offsets()
	b.FirstEpoch, b.Info.LogStartOffset = before.FirstEpoch, before.LogStart
	if b.Topic.route == toStore {
		pending, err = r.store(b)
	} else {
		err = r.append(b)
	}
	if err != nil && b.Topic.route != toLog {
		err = r.confirmRefusal(b, err)
	}
	return pending, err
}

// append allocates nothing for a topic without checks.
func (r *Request) append(b *Batch) error {
	if !b.Topic.checked && b.Topic.keys == nil {
		return b.Replica.Append(b.Records, r.Acks, b.Options, &b.Info)
	}
	return r.withChecker(&b.Topic, func(c batch.Checker) error {
		o := b.Options
		o.Checker = b.withKeyCheck(c)
		return b.Replica.Append(b.Records, r.Acks, o, &b.Info)
	})
}

// withChecker calls try with the topic's checker or nil, and again after each wait for the registry.
func (r *Request) withChecker(t *Topic, try func(batch.Checker) error) error {
	if !t.checked {
		return try(nil)
	}
	if r.check == nil {
		r.check = r.Router.NewCheck()
	}
	return r.check.Append(t.Name, t.overrides, try, r.Writer.Hold)
}

// Written follows the last Write, so that a waiting request keeps no schemas in memory.
func (r *Request) Written() { r.check = nil }
