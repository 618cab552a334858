package handlers

// This file is the part of Fetch for versions 0 to 3, whose clients cannot read record batches. It converts the batches
// to messages of format 0 (v0, v1) or 1 (v2, v3), as Kafka 3.9 does. Messages have no headers. Transaction markers are
// left out, and aborted records are sent, as with read_uncommitted. A zstd batch gets UNSUPPORTED_COMPRESSION_TYPE.
//
// Differs from Apache Kafka 3.9:
//   - A read passes over any number of batches that yield no message, and waits if none follows. Kafka answers at once
//     with a message that looks too large, and the consumer stays where it is.
//   - A compressed batch loses its records below the fetch offset, like an uncompressed one, and may end early.
//   - Before v3, a batch that exceeds partition_max_bytes yields the messages that fit. Kafka sends none.
//   - Before v3, some batches are sent uncompressed: see messageCodec.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// The first versions of Fetch that get messages of format 1, a first message beyond their limit, and record batches.
const (
	timestampsSince = 2
	softLimitSince  = 3
	batchesSince    = 4
)

// In bytes. Those of messages are counted before compression.
const (
	// holdStep is how much memory for messages a fetch reserves at once.
	holdStep = 32 << 10
	// wholeBatch is how far a first batch may exceed the fetch's limit by being converted.
	wholeBatch = 1 << 20
	// conversionCost is about what a conversion needs beside its batch and its messages. The package batch accounts
	// for batches that decompress to more.
	conversionCost = 2 << 20
	// maxConverting bounds Handlers.converting, and one message.
	maxConverting = 64 << 20
)

func convertingLimit() int64 { return mem.Share(16, maxConverting) }

// messageMemory is the bytes of messages that a fetch may have. They are reserved in the budget of responses.
type messageMemory struct {
	held  int
	used  int  // by the current pass
	short bool // the current pass has run out, so it would decompress further batches in vain
}

// conversion is one partition's messages.
type conversion struct {
	f        *fetchCall
	messages []byte
	from     protocol.Offset // of the next record
	asked    int             // partition_max_bytes
	room     int             // bytes of messages that the limits still allow
	mustSend bool            // the next message may exceed room
	stopped  bool            // before a batch or a record that is left to the next fetch
	lacking  int             // the size of the message for which there was no memory
}

// readMessages is readFromSource that replaces f.out.Range by messages in r.inline. It leaves a range that is being
// prefetched alone, because another pass follows.
func (f *fetchCall) readMessages(r *fetchRead, o log.ReadOptions) (answered bool, err error) {
	// These clients do not reorder their partitions, so a large batch cannot wait until its partition is the first.
	o.AtLeastOne = o.AtLeastOne || (f.c.Version < softLimitSince && f.found.bytes < f.maxBytes)
	if f.memory.short {
		o.MaxBytes, o.AtLeastOne = 0, false
	}
	for wasUrgent := f.found.urgent; ; f.found.urgent = wasUrgent {
		f.out, r.fromStore = log.ReadResult{}, false
		answered, err = f.readFromSource(r, o)
		if answered || err != nil || f.out.Range.Source == nil || f.out.Prefetched != nil {
			return answered, err
		}
		c := conversion{f: f, from: o.From, asked: int(r.asked.MaxBytes), room: o.MaxBytes, mustSend: o.AtLeastOne}
		err = c.convertRange(f.out.Range)
		f.out.Range.Source.Release()
		r.inline, f.out.Range, f.out.Omitted = c.messages, log.Range{Next: c.from}, nil
		f.out.Partial, f.memory.short = f.out.Partial || c.stopped, f.memory.short || c.lacking > 0
		switch {
		case len(c.messages) > 0:
			return false, nil // the next fetch begins at the batch that has failed, if any
		case err != nil:
			return false, err
		case int64(c.lacking) > convertingLimit():
			f.memory.short = false
			return false, kerr.MessageTooLarge
		case c.lacking > 0 && o.Prefetch && f.found.bytes == 0:
			// Memory is short, and the consumer gets one message at a time. Only the first pass may wait for that.
			if err := f.c.AwaitReplyMemory(c.lacking); err != nil {
				return false, err
			}
			f.memory.held += c.lacking
			wasUrgent = true
		case c.stopped || c.from == o.From:
			return false, nil
		}
		o.From, r.asked.FetchOffset = c.from, c.from // a later pass goes on from here too
	}
}

func (c *conversion) convertRange(batches log.Range) error {
	var h batch.Header
	head := make([]byte, batch.HeaderSize)
	end := batches.Position + int64(batches.Size)
	for at := batches.Position; at < end && !c.stopped; at += int64(h.Size()) {
		if n, err := batches.Source.ReadAt(head, at); n < len(head) {
			return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
		}
		if err := batch.ParseHeader(head, &h); err != nil || at+int64(h.Size()) > end {
			return kerr.KafkaStorageError
		}
		if h.Attributes.Control() || h.IsOmitted() {
			c.from = max(c.from, h.NextOffset())
		} else if err := c.convertBatch(batches, at, &h); err != nil {
			c.stopped = true
			return err
		}
	}
	return nil
}

func (c *conversion) convertBatch(batches log.Range, at int64, h *batch.Header) error {
	call, converting := c.f.c, &c.f.h.converting
	if h.Attributes.Codec() == batch.Zstd {
		call.Conn.Account().Unsupported(call.Received, call.Key, call.Version)
		return kerr.UnsupportedCompressionType
	}
	cost := int64(h.Size() + conversionCost)
	converting.AcquireUnless(cost, nil, nil)
	defer converting.Release(cost)
	stored := make([]byte, h.Size())
	if n, err := batches.Source.ReadAt(stored, at); n < len(stored) {
		return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	if !batch.CheckCRC(stored) { // the messages get new CRCs, so the client could not tell
		return kerr.KafkaStorageError
	}

	isFirst := len(c.messages) == 0
	isTooLarge := isFirst && call.Version < softLimitSince && h.Size() > c.asked
	extra := 0
	if c.mustSend && !isTooLarge {
		extra = max(0, wholeBatch-c.room)
	}
	o := batch.Downconversion{Codec: messageCodec(h, call.Version), From: c.from, Admit: c.admit}
	if call.Version >= timestampsSince {
		o.Magic = 1
	}
	c.room += extra
	messages, next, err := batch.ToMessages(c.messages, stored, o)
	if err != nil {
		return err
	}
	c.messages, c.from, c.room = messages, max(c.from, next), c.room-extra
	if isTooLarge && len(c.messages) > max(c.asked, 0) {
		// A part of a message tells these clients to raise their limit.
		c.messages, c.stopped = c.messages[:max(c.asked, 1)], true
	}
	return nil
}

// messageCodec is the batch's codec, unless kafka-node, which sends versions 0 to 2, would silently misread it. It
// takes an LZ4 wrapper for a record, and numbers the messages of any wrapper as if their offsets had no gaps.
func messageCodec(h *batch.Header, version int16) batch.Codec {
	hasGaps := h.Count <= h.LastOffsetDelta
	if version < softLimitSince && (h.Attributes.Codec() == batch.LZ4 || hasGaps) {
		return batch.None
	}
	return h.Attributes.Codec()
}

// admit takes a message's size from the limits and from the memory budget.
func (c *conversion) admit(size int) bool {
	if size > c.room && !c.mustSend {
		c.stopped = true
		return false
	}
	m := &c.f.memory
	if need := m.used + size - m.held - holdStep; need > 0 { // the first step is free
		need = max(need, holdStep)
		if int64(size) > convertingLimit() || !c.f.c.HoldForReply(need) {
			c.stopped, c.lacking = true, size
			return false
		}
		m.held += need
	}
	m.used, c.room, c.mustSend = m.used+size, c.room-size, false
	return true
}
