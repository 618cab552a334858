package handlers

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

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
	err := p.withChecker(topic.Name, try)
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

var errSourceSilent = protocol.Errorf(kerr.RequestTimedOut, "The mirror's source has not answered in time.")
