package deadletter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/internal/base/mem"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

// OmittedHeader is on a letter that should be a copy and holds only the record's position. Its value
// says why.
const OmittedHeader = queueheader.CopyOmitted

const (
	omittedRemoved     = "The record was removed from the topic."
	omittedTooLarge    = "The record is too large for the dead-letter topic."
	omittedUndecodable = "The record cannot be decoded."
)

const (
	// maxBatchBytes ends a batch of several letters, if the topic's limit does not end it earlier.
	maxBatchBytes = 1 << 20
	// maxExcessBytes is how far a copy may exceed the topic's limit before it is compressed.
	maxExcessBytes = 16 << 20
	// Upper bounds of what a record and a header take besides their keys and values.
	recordOverhead = 32
	headerOverhead = 10
)

// job is the letters that remain to be written for some requests.
type job struct {
	key  state.Key
	rest []state.Range // ascending, without overlap
	// The topic's leader has the last word on sizes, because it may recompress a batch or have another
	// limit. When it refuses one, letters go one by one; when it refuses a single copy, that is omitted.
	oneByOne, omitNext bool
	maxBytes           int // the topic's limit, for which those two hold
}

// writeBatch writes the first letters of a job, or notes that they have to be smaller.
func (w *Writer) writeBatch(ctx context.Context, j *job, to destination, logger *slog.Logger) error {
	if j.maxBytes != to.maxBytes {
		j.maxBytes, j.oneByOne, j.omitNext = to.maxBytes, false, false
	}
	c := composer{
		job: j, to: to, source: w.sourceName(j.key), nowMs: time.Now().UnixMilli(), builder: batch.NewBuilder(),
		rest: j.rest, next: j.rest[0].First, writer: w,
	}
	defer func() {
		if c.isLarge {
			w.releaseLarge()
		}
	}()
	// Letters that are ready do not wait for tiered storage, whose cache might drop their records meanwhile.
	if err := c.fill(w.o.Logs); err != nil && (pendingUntil(err) == nil || c.builder.Count()+c.cycled == 0) {
		return fmt.Errorf("read offset %d of %s-%d for its dead letter: %w", c.next, c.source, j.key.Partition, err)
	}
	if c.busy != nil {
		return &log.PendingError{Ready: c.busy}
	}
	if err := c.checkLastCopies(); err != nil {
		return err
	}
	// Only a single letter is this large. If it came compressed, no request or consumer may be able to take it whole.
	if size := c.builder.Size(); size > to.maxBytes {
		c.builder.Codec = batch.Gzip
	} else if size > maxBatchBytes {
		c.builder.Codec = c.copiedCodec
	}
	if c.builder.Count() == 0 { // all its records have come full circle
		w.finishBatch(&c, logger)
		return nil
	}
	var err error
	if b := c.builder.Build(nil); len(b) > to.maxBytes {
		err = protocol.Errorf(kerr.MessageTooLarge,
			"the letter has %d bytes: raise the topic's max.message.bytes", len(b))
	} else {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		err = w.o.Logs.Produce(ctx, to.TopicPartition, b)
	}
	switch tooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge); {
	case tooLarge && c.builder.Count() > 1:
		j.oneByOne = true
	case tooLarge && to.copies && c.omitted == 0:
		j.omitNext = true
	case err != nil:
		return fmt.Errorf("write to dead-letter partition %s: %w", to.TopicPartition, err)
	default:
		w.finishBatch(&c, logger)
	}
	return nil
}

// finishBatch reports a batch that has been written, and takes its letters off the job.
func (w *Writer) finishBatch(c *composer, logger *slog.Logger) {
	j := c.job
	w.o.Metrics.written.Add(float64(c.builder.Count()))
	if c.omitted > 0 {
		w.o.Metrics.omitted.Add(float64(c.omitted))
		logger.Warn("wrote dead letters without a copy of their records", slog.Int("letters", c.omitted),
			slog.Int64("from_offset", int64(j.rest[0].First)), slog.String("reason", c.omittedWhy))
	}
	if c.cycled > 0 {
		w.o.Metrics.cycles.Add(float64(c.cycled))
		logger.Warn("dead-letter topics form a cycle: records that the next one has held before stay in this topic, "+
			"without another letter", slog.Int("records", c.cycled),
			slog.Int64("from_offset", int64(j.rest[0].First)), slog.String("dead_letter_topic", c.to.Topic))
	}
	if j.rest, j.omitNext = c.rest, false; len(j.rest) > 0 {
		j.rest[0].First = c.next
	}
}

// composer builds one batch. It leaves its job unchanged, because the write may fail.
type composer struct {
	writer  *Writer
	job     *job
	to      destination
	source  string
	nowMs   int64
	builder *batch.Builder
	headers []batch.RecordHeader

	rest []state.Range   // those with letters that are not in the batch
	next protocol.Offset // the first of those letters, in rest[0]
	full bool

	isLarge bool            // it has claimed the writer's one large letter
	busy    <-chan struct{} // it has failed to

	omitted    int
	omittedWhy string
	cycled     int // records that get no letter; see pathOf

	epoch       protocol.LeaderEpoch // of the source batch that is being read
	copiedCodec batch.Codec          // of the source batch of the first letter
}

// wants reports whether the batch takes another letter, for an offset up to last.
func (c *composer) wants(last protocol.Offset) bool {
	return !c.full && len(c.rest) > 0 && c.next <= last
}

func (c *composer) fill(logs Logs) error {
	source := protocol.TopicIDPartition{ID: c.job.key.TopicID, Partition: c.job.key.Partition}
	for !c.full && len(c.rest) > 0 {
		if !c.to.copies && !c.to.origins && !c.to.chained {
			c.add(nil, "")
			continue
		}
		b, err := logs.ReadBatch(source, c.next)
		if err == nil {
			err = c.copyFrom(b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copyFrom adds the letters up to the end of a source batch. Offsets that the log lacks were removed
// by retention or compaction.
func (c *composer) copyFrom(b []byte) error {
	if len(b) == 0 {
		c.omitUpTo(c.rest[0].Last, omittedRemoved)
		return nil
	}
	var h batch.Header
	if batch.ParseHeader(b, &h) != nil || !batch.CheckCRC(b) || h.LastOffset() < c.next {
		return protocol.Errorf(kerr.CorruptMessage, "its batch is corrupt")
	}
	c.epoch = h.LeaderEpoch
	if c.builder.Count() == 0 {
		c.copiedCodec = h.Attributes.Codec()
	}
	err := batch.Visit(b, batch.MaxDecompressed, func(r *batch.Record) bool {
		if c.omitUpTo(r.Offset-1, omittedRemoved); c.wants(r.Offset) {
			c.add(r, "")
		}
		return c.wants(h.LastOffset())
	})
	if errors.Is(err, mem.ErrTooLarge) { // the letters wait for a broker with more memory
		return err
	}
	if err != nil { // the CRC is right, so another attempt would fail too
		c.omitUpTo(h.LastOffset(), omittedUndecodable)
	}
	c.omitUpTo(h.LastOffset(), omittedRemoved)
	return nil
}

func (c *composer) omitUpTo(last protocol.Offset, why string) {
	for c.wants(last) {
		c.add(nil, why)
	}
}

// add adds the next letter, or finds the batch full. The first letter always fits. original is nil if
// the record was not read; omittedWhy then says why, if it should have been.
func (c *composer) add(original *batch.Record, omittedWhy string) {
	path, cycle := c.pathOf(original)
	if cycle {
		c.cycled++
		c.advance()
		return
	}
	var key, value []byte
	c.setPosition(path)
	copied := false
	switch {
	case !c.to.copies:
		omittedWhy = ""
	case original == nil:
	case !c.job.omitNext && c.copyHeaders(original):
		key, value, copied = original.Key, original.Value, true
	default:
		c.setPosition(path)
		omittedWhy = omittedTooLarge
	}
	if c.to.origins && !copied {
		epoch := protocol.NoLeaderEpoch // matches no record
		if original != nil {
			epoch = c.epoch
		}
		origin := queueheader.Origin(c.job.key.TopicID, int32(epoch))
		c.headers = append(c.headers, batch.RecordHeader{Key: queueheader.DeadLetterOrigin, Value: []byte(origin)})
	}
	if omittedWhy != "" {
		c.headers = append(c.headers, batch.RecordHeader{Key: OmittedHeader, Value: []byte(omittedWhy)})
	}
	size := recordOverhead + len(key) + len(value)
	for _, h := range c.headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if c.builder.Count() > 0 && c.builder.Size()+size > min(c.to.maxBytes, maxBatchBytes) {
		c.full = true
		return
	}
	if size > largeBytes { // so it is the first letter
		c.busy = c.writer.claimLarge()
		if c.busy != nil {
			c.full = true
			return
		}
		c.isLarge = true
	}
	c.builder.Add(c.nowMs, key, value, c.headers...)
	if omittedWhy != "" {
		// A removed record must not hide one that is still there from checkLastCopies.
		if c.omitted++; c.omitted == 1 || omittedWhy != omittedRemoved {
			c.omittedWhy = omittedWhy
		}
	}
	c.full = c.job.oneByOne || c.job.omitNext
	c.advance()
}

// advance moves on to the next offset that needs a letter.
func (c *composer) advance() {
	if c.next++; c.next > c.rest[0].Last {
		if c.rest = c.rest[1:]; len(c.rest) > 0 {
			c.next = c.rest[0].First
		}
	}
}

// setPosition starts the headers of the next letter with Kafka's six, and its path if it has one.
func (c *composer) setPosition(path []string) {
	r := c.rest[0]
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	c.headers = append(c.headers[:0],
		batch.RecordHeader{Key: queueheader.DeadLetterTopic, Value: []byte(c.source)},
		batch.RecordHeader{Key: queueheader.DeadLetterPartition, Value: number(int64(c.job.key.Partition))},
		batch.RecordHeader{Key: queueheader.DeadLetterOffset, Value: number(int64(c.next))},
		batch.RecordHeader{Key: queueheader.DeadLetterGroup, Value: []byte(c.job.key.Group)},
		batch.RecordHeader{Key: queueheader.DeadLetterDeliveryCount, Value: number(int64(r.DeliveryCount))},
		batch.RecordHeader{Key: queueheader.DeadLetterMessage, Value: []byte(message(r, c.to.deliveryLimit))},
	)
	if len(path) > 0 {
		c.headers = append(c.headers,
			batch.RecordHeader{Key: queueheader.DeadLetterPath, Value: []byte(strings.Join(path, ","))})
	}
}

// copyHeaders adds a record's headers, without those of timing and of an earlier dead letter. It
// returns false if the copy would be too large to try.
func (c *composer) copyHeaders(r *batch.Record) bool {
	room := c.to.maxBytes + maxExcessBytes - len(r.Key) - len(r.Value)
	for key, value := range r.Headers.All() {
		if room -= headerOverhead + len(key) + len(value); room < 0 {
			break
		}
		name := string(key)
		ofLetter := strings.HasPrefix(name, queueheader.DeadLetterPrefix) || name == OmittedHeader
		if !ofLetter && !queueheader.IsTiming(name) {
			c.headers = append(c.headers, batch.RecordHeader{Key: name, Value: value})
		}
	}
	return room >= 0
}

// message returns the text of a cause. Applications match on it, and all but the TTL's are Kafka's.
// Kafka stores no cause, and infers it from the delivery count.
func message(r state.Range, deliveryLimit int16) string {
	switch {
	case r.Cause == state.DeliveryLimit, r.Cause == state.NoCause && r.DeliveryCount >= deliveryLimit:
		return "Offset delivery count exceeded the threshold."
	case r.Cause == state.Expired:
		return "Offset TTL expired."
	}
	return "Offset rejected by client."
}
