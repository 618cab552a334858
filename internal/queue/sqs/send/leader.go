package send

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/protocol"
)

// Log is a partition that this broker leads.
type Log interface {
	Writer
	Reader
}

// Writer is an ingest.Partition.
type Writer interface {
	Upload(ctx context.Context, build func() []byte) (pointer []byte, err error)
	Append(ctx context.Context, pointer []byte, build func() []byte) (base protocol.Offset, err error)
	Await(ctx context.Context, since protocol.LeaderEpoch, offset protocol.Offset) error
}

// Reader has the methods of replica.Partition, unless noted.
type Reader interface {
	// Read is replica.LeaderLog.Read.
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	Offsets() log.Offsets
	OffsetForTimestamp(ms int64, isolation int8) (log.TimestampOffset, error)
	OffsetForArrival(ms int64) (protocol.Offset, error)
}

// uploadedLog is a partition with the pointer to all messages of a request, if its topic is diskless.
type uploadedLog struct {
	Log
	pointer  []byte
	messages int
}

// open uploads before the window is locked, so that concurrent sends share an object. If some of the messages then
// prove to be duplicates or invalid, the others are appended as an ordinary batch.
func (s *Sender) open(ctx context.Context, r *request) (uploadedLog, error) {
	l, err := s.o.Leader(r.to)
	if err != nil {
		return uploadedLog{}, err
	}
	pointer, err := l.Upload(ctx, func() []byte { return batchOf(r.messages, time.Now().UnixMilli()) })
	if blamesContent(err) {
		return uploadedLog{Log: l}, nil
	}
	return uploadedLog{l, pointer, len(r.messages)}, err
}

// write is the leader's side of a request. It sets the outcome of each message.
func (s *Sender) write(ctx context.Context, r *request) {
	l, err := s.open(ctx, r)
	if err != nil {
		fail(r.messages, err)
		return
	}
	since := l.Offsets().FirstEpoch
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
	confirm(ctx, l, since, r.messages)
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
func appendAll(ctx context.Context, l uploadedLog, messages []*message) error {
	if len(messages) == 0 {
		return nil
	}
	if len(messages) != l.messages {
		l.pointer = nil
	}
	base, err := l.Append(ctx, l.pointer, func() []byte { return batchOf(messages, time.Now().UnixMilli()) })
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
func (w *window) appendNew(ctx context.Context, l uploadedLog, messages []*message) error {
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
		w.ids.Add(-int64(len(originals)))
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
func confirm(ctx context.Context, l Log, since protocol.LeaderEpoch, messages []*message) {
	last := protocol.NoOffset
	for _, m := range messages {
		last = max(last, m.Offset)
	}
	if last == protocol.NoOffset {
		return
	}
	if err := l.Await(ctx, since, last); err != nil {
		fail(slices.DeleteFunc(slices.Clone(messages), func(m *message) bool { return m.Err != nil }), err)
	}
}
