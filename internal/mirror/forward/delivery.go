package forward

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

const minBackoff, maxBackoff = 20 * time.Millisecond, 500 * time.Millisecond

// producerExpiry is the default of producer.id.expiration.ms.
const producerExpiry = 24 * time.Hour

// maxKeptStreams bounds the streams without batches. A producer beyond it gets a sequence error, and starts a new epoch.
const maxKeptStreams = 50_000

type streamKey struct {
	partition  protocol.TopicIDPartition
	producer   protocol.ProducerID
	connection any // only without a producer id
}

// stream is the unfinished batches of one producer for one partition.
type stream struct {
	key        streamKey
	unfinished int       // guarded by Forwarder.mu
	last       *delivery // likewise; nil if all have been sent
	// keepUntil, likewise, is set if the source has deleted a batch before it was copied. The local log then does
	// not know the producer's next sequence, so the stream outlives its batches.
	keepUntil time.Time
	// accepted is the furthest batch that the source has, or nil. It belongs to the delivery that is sending.
	accepted *batch.Header
}

func (s *stream) unused() bool { return s.unfinished == 0 && time.Now().After(s.keepUntil) }

// reaches reports whether the source has accepted all that comes before h. Sequences wrap around.
func (s *stream) reaches(h *batch.Header) bool {
	return s.accepted != nil && s.accepted.ProducerEpoch == h.ProducerEpoch &&
		(s.accepted.LastSequence()+1-h.BaseSequence)&math.MaxInt32 < math.MaxInt32/2
}

func (s *stream) accept(h batch.Header) {
	if !s.reaches(&h) || h.BaseSequence == (s.accepted.LastSequence()+1)&math.MaxInt32 {
		s.accepted = &h
	}
}

// delivery is one batch on its way to the source and back.
type delivery struct {
	f              *Forwarder
	log            Log
	id             protocol.TopicIDPartition
	header         batch.Header
	records        []byte
	reserved       int // bytes of the budget
	unacknowledged bool

	storedAt protocol.Offset // where the local log has the batch from an earlier attempt, or NoOffset
	logEnd   protocol.Offset // of the local log before the batch was sent

	partition *partition
	stream    *stream
	previous  *delivery     // in the stream, until it has been sent
	sent      chan struct{} // closed after the last attempt
	sendErr   error         // set before that
}

func (d *delivery) run(deadline time.Time, done func(produce.Result)) {
	ctx, cancel := context.WithDeadline(d.f.ctx, deadline)
	defer cancel()
	result := d.sendInOrder(ctx)
	result.Err = d.f.gaps.judge(d, result.Err)
	d.finishSending(result.Err)
	if d.unacknowledged {
		done(result)
	}
	if result.Err == nil {
		result = d.confirm(ctx, result)
	}
	d.finish()
	if !d.unacknowledged {
		done(result)
	}
}

func (d *delivery) sendInOrder(ctx context.Context) produce.Result {
	if previous := d.previous; previous != nil {
		<-previous.sent
		if !d.header.HasProducer() && kerr.IsRetriable(previous.sendErr) {
			return produce.Failed(retryLater("Mirror %s could not forward an earlier batch.", d.f.mirror))
		}
	}
	d.logEnd = d.log.Offsets().LogEnd
	result := d.send(ctx)
	if result.Err == nil {
		d.stream.accept(d.header)
	}
	return result
}

// send makes attempts until the source has decided, or another attempt would be unsafe or late.
func (d *delivery) send(ctx context.Context) produce.Result {
	floor, uncertain := d.beginInLedger(), false
	var o outcome
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	for {
		o = d.attempt(ctx)
		uncertain = uncertain || o.uncertain
		if !o.temporary || uncertain && !d.header.HasProducer() || !backoff.Wait(ctx) {
			break
		}
		if !uncertain { // the old floor would hide other producers meanwhile
			d.finishInLedger(floor, o.Result)
			floor = d.beginInLedger()
		}
	}
	d.finishInLedger(floor, o.Result)
	if uncertain && kerr.IsRetriable(o.Err) {
		o.Err = protocol.Errorf(kerr.RequestTimedOut, "%v The source may have the batch.", o.Err)
	}
	return o.Result
}

func (d *delivery) attempt(ctx context.Context) outcome {
	var err error
	if d.storedAt < 0 {
		d.storedAt, err = d.log.Expect(&d.header)
	}
	t, _ := d.f.topic(d.id.ID)
	switch {
	case d.storedAt >= 0:
		return outcome{Result: produce.Result{BaseOffset: d.storedAt, LogAppendTime: protocol.NoTimestamp}}
	case !t.Mirrored() || t.Forced || t.Stopped[d.id.Partition] != "":
		err = retryLater("Mirror %s does not forward to this partition any more.", d.f.mirror)
	case err == nil, errors.Is(err, kerr.OutOfOrderSequenceNumber) && d.stream.reaches(&d.header):
		return d.f.source.send(ctx, t, d.id.Partition, d.records)
	}
	return outcome{Result: produce.Failed(err)}
}

// confirm waits until the batch is committed here, at the offset that the source has named.
func (d *delivery) confirm(ctx context.Context, r produce.Result) produce.Result {
	copied, err := d.readBack(ctx, d.spanAt(r.BaseOffset))
	if err != nil {
		if ctx.Err() != nil {
			err = protocol.Errorf(kerr.RequestTimedOut, "The source has the batch, but mirror %[1]s has not "+
				"copied it back yet. See `ottla mirror status %[1]s`.", d.f.mirror)
		}
		return produce.Failed(err)
	}
	stored, found := copied.Header, copied.Found
	if !d.cameBack(r, &stored, found) {
		return produce.Failed(protocol.Errorf(kerr.RequestTimedOut, "The source gave the batch offset %d, where "+
			"mirror %[2]s has other records. See `ottla mirror status %[2]s`.", r.BaseOffset, d.f.mirror))
	}
	if !found && d.storedAt < 0 && d.header.HasProducer() {
		d.keepStream()
	}
	if found && stored.Attributes.LogAppendTime() {
		r.LogAppendTime = stored.MaxTimestamp
	}
	r.LogStart = copied.LogStart
	d.f.budget.noteProgress()
	return r
}

func (d *delivery) keepStream() {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	if len(d.f.streams) <= maxKeptStreams {
		d.stream.keepUntil = time.Now().Add(producerExpiry)
	}
}

// cameBack reports whether what the local log has at the source's offset is this batch.
func (d *delivery) cameBack(r produce.Result, stored *batch.Header, found bool) bool {
	h, newOffset := &d.header, r.BaseOffset >= d.logEnd
	switch {
	case d.storedAt >= 0:
		return true
	case !found: // already deleted or compacted, as on the source
		return newOffset
	case stored.BaseOffset != r.BaseOffset, stored.LastOffsetDelta != h.LastOffsetDelta, stored.ProducerID != h.ProducerID:
		return false
	case h.HasProducer():
		return stored.ProducerEpoch == h.ProducerEpoch && stored.BaseSequence == h.BaseSequence
	case !newOffset:
		return false
	case stored.Attributes.LogAppendTime(): // the source has rewritten the batch, so its CRC differs
		return stored.MaxTimestamp == r.LogAppendTime
	case stored.Attributes.Codec() != h.Attributes.Codec(): // likewise
		return stored.MaxTimestamp == h.MaxTimestamp
	}
	return stored.CRC == h.CRC
}

func (d *delivery) spanAt(base protocol.Offset) span {
	return span{base, base + protocol.Offset(d.header.LastOffsetDelta) + 1}
}

func (d *delivery) beginInLedger() (floor protocol.Offset) {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.partition.ledger.observe(d.logEnd)
	return d.partition.ledger.begin()
}

func (d *delivery) finishInLedger(floor protocol.Offset, r produce.Result) {
	var got span
	if r.Err == nil {
		got = d.spanAt(r.BaseOffset)
	}
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.partition.ledger.finish(floor, got)
}

// finishSending lets the stream's next batch go.
func (d *delivery) finishSending(err error) {
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.partition.sending--
	if d.stream.last == d {
		d.stream.last = nil
	}
	d.records, d.previous, d.sendErr = nil, nil, err
	close(d.sent)
}

func (d *delivery) finish() {
	d.f.budget.release(d.reserved)
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	if d.stream.unfinished--; d.stream.unused() {
		delete(d.f.streams, d.stream.key)
	}
}
