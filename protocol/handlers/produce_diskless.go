package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// preparer is a Partition of a broker with Options.Diskless; see log.Log.Prepare.
type preparer interface {
	Prepare(records []byte, h *batch.Header, c batch.Checker, info *log.AppendInfo) ([]byte, error)
	KnowsProducer(protocol.ProducerID) bool
	HasBatch(batch.Identity) bool
}

// writePath is the way that a topic's batches take.
type writePath uint8

const (
	toLog           writePath = iota
	toLogAfterStore           // the topic was diskless, and earlier batches may still be on their way
	toStore
)

func (p *produceCall) pathOf(topic *image.Topic) writePath {
	switch {
	case topic == nil || p.h.Diskless == nil || !p.img.HasPointers(topic.Name):
		return toLog
	case config.Diskless(p.img.Config(config.Topic, topic.Name)):
		return toStore
	}
	return toLogAfterStore
}

// receiver returns the replica that takes a batch: the leader, or a follower in the client's zone.
func (p *produceCall) receiver(topic *image.Topic, index int32) (Partition, error) {
	if p.path == toStore && !p.img.MirroredTopic(topic.ID).Mirrored() {
		if follower, ok := p.h.zoneReplica(p.c, p.img, topic, index); ok {
			return follower, nil
		}
	}
	return p.h.leader(topic, true, index)
}

// intakeBatch describes the batch whose header is p.header.
func (p *produceCall) intakeBatch(topic *image.Topic, index int32) intake.Batch {
	b := intake.Batch{
		Connection: p.c.Conn.ID(), Partition: protocol.TopicIDPartition{ID: topic.ID, Partition: index},
		Header: p.header,
	}
	b.Header.LeaderEpoch = topic.Partitions[index].LeaderEpoch
	if b.Header.Attributes.Transactional() {
		b.TransactionalID, b.AddsPartition = string(p.scanner.TransactionalID), p.c.Version >= addsSince
	}
	return b
}

// store validates a batch and hands it to the writer. With acks=0 there is nothing to wait for, and f is nil.
func (p *produceCall) store(topic *image.Topic, index int32, part Partition, records []byte,
) (f *forwardedBatch, err error) {
	var prepared []byte
	err = p.withChecker(topic.Name, func(c batch.Checker) (err error) {
		prepared, err = part.(preparer).Prepare(records, &p.header, c, &p.info)
		return err
	})
	if err != nil {
		return nil, err
	}
	b := p.intakeBatch(topic, index)
	b.Records, b.Unacknowledged = prepared, p.scanner.Acks == acksNone
	if conn := p.c.Conn; b.Unacknowledged {
		b.Done = func(r produce.Result) {
			if r.Err != nil {
				conn.Abort(r.Err)
			}
		}
	} else {
		f = &forwardedBatch{diskless: true}
		b.Done = f.finish
	}
	if err := p.offer(p.h.Diskless.Submit, part, b); err != nil {
		return nil, err
	}
	return f, nil
}

// park lets many requests with one diskless batch wait at once. librdkafka sends a request for each partition, and
// would otherwise get only 64 batches into each upload.
func (p *produceCall) park() {
	if p.path == toStore && p.scanner.AllPartitions == 1 {
		p.c.ParkLight(p)
	} else {
		p.c.Park(p)
	}
}

// awaitStored returns when a batch can be appended without overtaking the diskless ones of its connection.
func (p *produceCall) awaitStored(topic *image.Topic, index int32, part Partition, records []byte) error {
	if batch.ParseHeader(records, &p.header) != nil {
		return nil // the log refuses it
	}
	return p.offer(p.h.Diskless.Bypass, part, p.intakeBatch(topic, index))
}

// offer calls a method of intake.Writer until that has decided.
func (p *produceCall) offer(method func(intake.Batch) (<-chan struct{}, error), part Partition, b intake.Batch) error {
	continues := b.Header.HasProducer() && b.Header.BaseSequence > 0 && p.scanner.Acks != acksNone
	for {
		b.UnknownProducer = continues && !part.(preparer).KnowsProducer(b.Header.ProducerID)
		wait, err := method(b)
		if wait == nil {
			return err
		}
		if p.holdConnection(wait) != nil {
			return kerr.NotLeaderForPartition // the client has gone, or the broker is stopping
		}
	}
}

// noteRefused keeps a producer's later batches from overtaking one that it will retry.
func (p *produceCall) noteRefused(topic *image.Topic, index int32, records []byte, err error) {
	if checkVisible(topic, true, index) == nil && batch.ParseHeader(records, &p.header) == nil {
		p.h.Diskless.Refused(p.intakeBatch(topic, index), err)
	}
}

// asAppended turns a leader's refusal of a pointer into that of an ordinary append. topic may be nil.
func (p *produceCall) asAppended(topic *image.Topic, r produce.Result) produce.Result {
	if r.Err = deletedMeanwhile(r.Err); p.transactional {
		r.Err = producersError(r.Err, p.c.Version)
	}
	if topic != nil && topic.FromMirror && p.mayFollowFailedForward(topic, r.Err) {
		r.Err = produce.ErrEarlierBatch
	}
	if !tellsLogStart(r.Err) {
		r.LogStart = protocol.NoOffset
	}
	return r
}

var errNotStoredYet = protocol.Errorf(kerr.RequestTimedOut,
	"The batch was not uploaded to the object store and committed within the request's timeout.")
