package send

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Log is a partition that this broker leads. Its methods are those of replica.Partition, unless noted.
type Log interface {
	// Append appends a batch as Produce does with acks=all, but does not wait for the high watermark. It
	// calls build just before each attempt.
	Append(ctx context.Context, build func() []byte) (base protocol.Offset, err error)
	// Read is replica.Leadership.Read.
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	Offsets() log.Offsets
	OffsetForTimestamp(ms int64, isolation int8) (log.TimestampOffset, error)
	Waiters() *purgatory.List
}

var (
	errLeaderChanged = protocol.Errorf(kerr.RequestTimedOut,
		"the partition's leader changed before the message was acknowledged; it may still be delivered")
	errUnacknowledged = protocol.Errorf(kerr.RequestTimedOut,
		"the in-sync replicas have not acknowledged the message in time; it may still be delivered")
)

// write is the leader's side of a request. It sets the outcome of each message.
func (s *Sender) write(ctx context.Context, r *request) {
	l, err := s.o.Leader(r.to)
	if diskless, ok := l.(DisklessLog); ok && err == nil {
		l, err = upload(ctx, diskless, r.messages)
	}
	if err != nil {
		fail(r.messages, err)
		return
	}
	since := l.Offsets().Since
	switch {
	case since == protocol.NoLeaderEpoch:
		err = kerr.NotLeaderForPartition
	case slices.ContainsFunc(r.messages, (*message).deduplicated):
		err = s.windows.with(ctx, r.to, func(w *window) error {
			if err := w.complete(ctx, l, since); err != nil {
				return err
			}
			appendValid(r.messages, func(some []*message) error { return w.appendNew(ctx, l, some) })
			return nil
		})
	default:
		appendValid(r.messages, func(some []*message) error { return appendAll(ctx, l, some) })
	}
	if err != nil {
		fail(r.messages, err)
		return
	}
	s.confirm(ctx, l, since, r.messages)
}

// appendValid appends the messages together or, if the log refuses their content, one by one. After any other
// error it stops, so that no message overtakes one that will be sent again.
func appendValid(messages []*message, try func([]*message) error) {
	err := try(messages)
	if err == nil {
		return
	}
	if !blamesContent(err) || len(messages) == 1 {
		fail(messages, err)
		return
	}
	for i := range messages {
		if err := try(messages[i : i+1]); blamesContent(err) {
			fail(messages[i:i+1], err)
		} else if err != nil {
			fail(messages[i:], err)
			return
		}
	}
}

func blamesContent(err error) bool {
	return errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.MessageTooLarge) ||
		errors.Is(err, kerr.RecordListTooLarge)
}

// appendAll appends the messages as one batch, and sets their offsets.
func appendAll(ctx context.Context, l Log, messages []*message) error {
	if len(messages) == 0 {
		return nil
	}
	base, err := appendBatch(ctx, l, messages)
	if err != nil {
		return err
	}
	for i, m := range messages {
		m.Offset = base + protocol.Offset(i)
	}
	return nil
}

// appendNew is appendAll for the messages that are no duplicates. The others get their original's offset and
// id. After an error the window is unchanged.
func (w *window) appendNew(ctx context.Context, l Log, messages []*message) error {
	var fresh []*message
	originals, duplicates := map[fingerprint]*message{}, map[*message]fingerprint{}
	nowMs := time.Now().UnixMilli()
	for _, m := range messages {
		if f, ok := parseFingerprint(m.header(fingerprintHeader)); ok {
			if _, known := w.find(f, nowMs); known || originals[f] != nil {
				duplicates[m] = f
				continue
			}
			originals[f] = m
		}
		fresh = append(fresh, m)
	}
	if !w.reserve(len(originals)) {
		return errTooManyIDs
	}
	if err := appendAll(ctx, l, fresh); err != nil {
		w.ids.release(len(originals))
		return err
	}
	sentMs := max(nowMs, time.Now().UnixMilli())
	for f, m := range originals {
		w.add(f, original{id: parseMessageID(m.header(api.IDHeader)), offset: m.Offset, sentMs: sentMs})
	}
	for m, f := range duplicates {
		o, _ := w.find(f, nowMs)
		m.Offset, m.OriginalID = o.offset, o.id.String()
	}
	return nil
}

// confirm waits until the messages that have an offset are committed, and fails them otherwise.
func (s *Sender) confirm(ctx context.Context, l Log, since protocol.LeaderEpoch, messages []*message) {
	last := protocol.NoOffset
	for _, m := range messages {
		last = max(last, m.Offset)
	}
	if last == protocol.NoOffset {
		return
	}
	if err := s.awaitCommit(ctx, l, since, last); err != nil {
		fail(slices.DeleteFunc(slices.Clone(messages), func(m *message) bool { return m.Err != nil }), err)
	}
}

type signal chan struct{}

func (s signal) Wake() { close(s) }

func (s *Sender) awaitCommit(ctx context.Context, l Log, since protocol.LeaderEpoch, offset protocol.Offset) error {
	var waiter purgatory.Waiter
	woken := make(signal)
	s.waits.Start(&waiter, woken, time.Time{})
	waiter.Offset(l.Waiters(), offset+1)
	// In another leadership the offset may be another record's. A change from here on fails the waiter.
	if l.Offsets().Since != since {
		waiter.Finish()
		return errLeaderChanged
	}
	waiter.Ready(0)
	select {
	case <-woken:
	case <-ctx.Done():
	}
	waiter.Finish()
	switch waiter.Outcome(0) {
	case purgatory.Reached:
		return nil
	case purgatory.Failed:
		return errLeaderChanged
	}
	return errUnacknowledged
}
