package handlers

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/mirror/produce"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/wire"
)

// forwardedBatch is a batch that a mirror has taken.
type forwardedBatch struct {
	result   produce.Result // set before done is closed and finished advances
	done     chan struct{}
	finished purgatory.List
	from, to int // the bytes of the reply that its answer replaces
}

func (f *forwardedBatch) finish(r produce.Result) {
	f.result = r
	close(f.done)
	f.finished.Advance(1, 0)
}

// offerToMirror takes a batch for a topic that a mirror has created, and waits while the topic is being promoted.
// It returns nil, nil if the batch is to be appended here.
func (p *produceCall) offerToMirror(topic *image.Topic, index int32, records []byte) (*forwardedBatch, error) {
	if batch.ParseHeader(records, &p.header) == nil {
		if err := p.img.CheckProducerID(topic.ID, p.header.ProducerID); err != nil {
			return nil, err
		}
	}
	if p.h.ProduceMirrored == nil || !p.img.MirroredTopic(topic.ID).Mirrored() {
		return nil, nil
	}
	f := &forwardedBatch{done: make(chan struct{})}
	pinned := 0
	if p.scanner.Acks == acksNone && len(p.waits) == 0 {
		pinned = len(p.c.Body) // by awaitUnacknowledged
	}
	try := func(c batch.Checker) error {
		return p.h.ProduceMirrored(produce.Request{
			Partition: protocol.TopicIDPartition{ID: topic.ID, Partition: index}, Records: records, Checker: c,
			Deadline: p.mirrorDeadline(), Connection: p.c.Conn, Unacknowledged: p.scanner.Acks == acksNone,
			Await: p.holdConnection, FrameBytes: len(p.c.Body), PinnedBytes: pinned, Done: f.finish,
		})
	}
	var err error
	if p.checksRecords(topic.Name) {
		err = p.checker().Append(topic.Name, p.img.Config(config.Topic, topic.Name), try, p.holdConnection)
	} else {
		err = try(nil)
	}
	if rejected, ok := errors.AsType[*batch.RecordErrors](err); ok {
		p.info.RecordErrors = append(p.info.RecordErrors, rejected.Records...)
	}
	switch err {
	case nil:
		return f, nil
	case produce.ErrPromoted:
		return nil, nil
	}
	return nil, deletedMeanwhile(err)
}

// mayFollowFailedForward reports whether a local append was out of order so soon after the promotion that the
// producer may have yet to retry its forwarded batches.
func (p *produceCall) mayFollowFailedForward(topic *image.Topic, err error) bool {
	t := p.h.Controller.Image().MirroredTopic(topic.ID) // which may show the promotion later than the log
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) && !p.transactional && t != nil &&
		(t.Mirrored() || time.Since(time.UnixMilli(t.SinceMs)).Abs() < defaultTimeout)
}

// mirrorDeadline comes a little before the request's, so that the producer is told the reason.
func (p *produceCall) mirrorDeadline() time.Time {
	if p.scanner.Acks == acksNone {
		return time.Now().Add(defaultTimeout)
	}
	return p.c.Received.Add(min(p.timeout(), defaultTimeout) * 9 / 10)
}

// awaitForwarded writes a provisional answer, and registers the batch to wait for.
func (p *produceCall) awaitForwarded(w wire.ProduceWriter, b []byte, id protocol.TopicIDPartition,
	f *forwardedBatch,
) []byte {
	f.from = len(b)
	b, _ = w.Partition(b, &wire.ProduceResult{Index: id.Partition})
	f.to = len(b)
	if p.scanner.Acks != acksNone {
		p.startWaiting()
		p.waiter.Offset(&f.finished, 1)
	}
	p.waits = append(p.waits, produceWait{partition: id, forwarded: f})
	return b
}

// awaitUnacknowledged holds up the connection until the source has the forwarded batches of a request with acks=0.
// Nothing else slows such a producer down, and only Dispatch can close its connection after an error.
func (p *produceCall) awaitUnacknowledged() {
	for _, w := range p.waits {
		err := p.holdConnection(w.forwarded.done)
		if err == nil {
			err = w.forwarded.result.Err
		}
		if p.failed == nil {
			p.failed = err
		}
	}
}

// answerForwarded replaces a provisional answer. What follows it in the reply moves.
func (p *produceCall) answerForwarded(w wire.ProduceWriter, wait *produceWait, outcome purgatory.Reason) {
	f, result := wait.forwarded, produce.Failed(errSourceSilent)
	if outcome == purgatory.Reached {
		result = f.result
	}
	r := wire.ProduceResult{
		Index: wait.partition.Partition, BaseOffset: result.BaseOffset, LogAppendTime: result.LogAppendTime,
		LogStart: result.LogStart,
	}
	if result.Err != nil {
		p.info.RecordErrors = p.info.RecordErrors[:0]
		p.fail(&r, p.h.Controller.Image().TopicByID(wait.partition.ID), result.Err)
	}
	answer, _ := w.Partition(nil, &r)
	p.c.Reply.SetBuf(slices.Replace(p.c.Reply.Buf(), f.from, f.to, answer...))
}

var errSourceSilent = protocol.Errorf(kerr.RequestTimedOut, "The mirror's source has not answered in time.")
