package state

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/runtime"
	"ottla/protocol"
)

// The record types of Topic. The first two are Kafka's.
const (
	snapshotRecord int16 = 0
	updateRecord   int16 = 1
	windowRecord   int16 = 10_000
)

// The tagged fields of a snapshot, and those of a state batch. Kafka skips the ones from 10,000 on.
const (
	finishedCountTag = 0
	originTag        = 10_000
	partialTag       = 10_001
	writtenInTag     = 10_002
	rewindTag        = 10_003

	retryAtTag = 10_000
	causeTag   = 10_001
	leaseTag   = 10_002
)

// header is what a share partition has besides its progress.
type header struct {
	snapshotEpoch int32
	epochs        Epochs
	initialStart  protocol.Offset // the start offset that it was initialized with
	createdMs     int64
	writtenIn     protocol.LeaderEpoch // see Stored.WrittenIn
}

// snapshot is Kafka's ShareSnapshotValue.
type snapshot struct {
	header
	Update
	writtenMs int64
	finished  int64 // -1 if unknown
	// partial says that the ranges did not fit. They follow in window records, and the snapshot adds
	// to the state that precedes it instead of replacing it.
	partial bool
	// rewindTo, if set, removes the offsets from it on from the state that precedes a partial snapshot.
	rewindTo *protocol.Offset
}

// update is Kafka's ShareUpdateValue.
type update struct {
	snapshotEpoch int32
	leaderEpoch   protocol.LeaderEpoch
	Update
}

func appendKey(b []byte, k Key) []byte {
	return kbin.AppendInt32(kbin.AppendUuid(kbin.AppendString(b, k.Group), k.TopicID), k.Partition)
}

func readKey(r *kbin.Reader) Key {
	return Key{Group: r.String(), TopicID: r.Uuid(), Partition: r.Int32()}
}

// newRecord returns a record whose value holds only its version, with room for some ranges.
func newRecord(recordType int16, k Key, ranges int) runtime.Record {
	b := make([]byte, 0, len(k.Group)+48+20*ranges)
	b = appendKey(kbin.AppendInt16(b, recordType), k)
	return runtime.Record{Key: b[:len(b):len(b)], Value: kbin.AppendInt16(b[len(b):], 0)}
}

func tombstone(k Key) runtime.Record {
	return runtime.Record{Key: newRecord(snapshotRecord, k, 0).Key}
}

func (s *snapshot) record(k Key) runtime.Record {
	r := newRecord(snapshotRecord, k, len(s.Ranges))
	b := kbin.AppendInt32(kbin.AppendInt32(r.Value, s.snapshotEpoch), s.epochs.State)
	b = kbin.AppendInt64(kbin.AppendInt32(b, int32(s.epochs.Leader)), int64(s.StartOffset))
	b = appendBatches(kbin.AppendInt64(kbin.AppendInt64(b, s.createdMs), s.writtenMs), s.Ranges)
	var tags []taggedField
	if s.finished >= 0 {
		tags = append(tags, taggedField{finishedCountTag, kbin.AppendInt32(nil, int32(min(s.finished, math.MaxInt32)))})
	}
	origin := kbin.AppendInt64(kbin.AppendInt64(nil, s.epochs.Incarnation), int64(s.initialStart))
	tags = append(tags, taggedField{originTag, origin})
	if s.partial {
		tags = append(tags, taggedField{partialTag, nil})
	}
	tags = append(tags, taggedField{writtenInTag, kbin.AppendInt32(nil, int32(s.writtenIn))})
	if s.rewindTo != nil {
		tags = append(tags, taggedField{rewindTag, kbin.AppendInt64(nil, int64(*s.rewindTo))})
	}
	r.Value = appendTags(b, tags)
	return r
}

func decodeSnapshot(r *kbin.Reader) (s snapshot, err error) {
	s.snapshotEpoch, s.epochs.State, s.epochs.Leader = r.Int32(), r.Int32(), protocol.LeaderEpoch(r.Int32())
	s.StartOffset, s.createdMs, s.writtenMs = protocol.Offset(r.Int64()), r.Int64(), r.Int64()
	if s.Ranges, err = readBatches(r); err != nil {
		return s, err
	}
	s.initialStart, s.finished, s.writtenIn = protocol.NoOffset, -1, protocol.NoLeaderEpoch
	return s, readTags(r, func(tag uint32, field *kbin.Reader) {
		switch tag {
		case finishedCountTag:
			s.finished = int64(field.Int32())
		case originTag:
			s.epochs.Incarnation, s.initialStart = field.Int64(), protocol.Offset(field.Int64())
		case partialTag:
			s.partial = true
		case writtenInTag:
			s.writtenIn = protocol.LeaderEpoch(field.Int32())
		case rewindTag:
			s.rewindTo = new(protocol.Offset(field.Int64()))
		}
	})
}

func (u *update) record(k Key) runtime.Record {
	r := newRecord(updateRecord, k, len(u.Ranges))
	b := kbin.AppendInt32(kbin.AppendInt32(r.Value, u.snapshotEpoch), int32(u.leaderEpoch))
	r.Value = appendTags(appendBatches(kbin.AppendInt64(b, int64(u.StartOffset)), u.Ranges), nil)
	return r
}

func decodeUpdate(r *kbin.Reader) (u update, err error) {
	u.snapshotEpoch, u.leaderEpoch = r.Int32(), protocol.LeaderEpoch(r.Int32())
	u.StartOffset = protocol.Offset(r.Int64())
	if u.Ranges, err = readBatches(r); err != nil {
		return u, err
	}
	return u, readTags(r, func(uint32, *kbin.Reader) {})
}

// appendBatches writes ranges as Kafka's state batches.
func appendBatches(b []byte, ranges []Range) []byte {
	b = kbin.AppendCompactArrayLen(b, len(ranges))
	for _, r := range ranges {
		b = kbin.AppendInt64(kbin.AppendInt64(b, int64(r.First)), int64(r.Last))
		b = kbin.AppendInt16(kbin.AppendInt8(b, int8(r.State)), r.DeliveryCount)
		tags := make([]taggedField, 0, 2)
		if r.RetryAtMs != 0 {
			tags = append(tags, taggedField{retryAtTag, kbin.AppendInt64(make([]byte, 0, 8), r.RetryAtMs)})
		}
		if r.Cause != NoCause {
			tags = append(tags, taggedField{causeTag, []byte{byte(r.Cause)}})
		}
		if r.Revision != 0 {
			tags = append(tags, taggedField{leaseTag, appendLease(nil, r, Range{})})
		}
		b = appendTags(b, tags)
	}
	return b
}

func readBatches(r *kbin.Reader) (ranges []Range, err error) {
	for n := r.CompactArrayLen(); n > 0; n-- {
		b := Range{First: protocol.Offset(r.Int64()), Last: protocol.Offset(r.Int64())}
		b.State, b.DeliveryCount = DeliveryState(r.Int8()), r.Int16()
		err := readTags(r, func(tag uint32, field *kbin.Reader) {
			switch tag {
			case retryAtTag:
				b.RetryAtMs = field.Int64()
			case causeTag:
				b.Cause = Cause(field.Int8())
			case leaseTag:
				readLease(field, &b, Range{})
			}
		})
		if err != nil {
			return nil, err
		}
		if !b.valid() {
			return nil, fmt.Errorf("%w: state batch %+v", errMalformed, b)
		}
		ranges = append(ranges, b)
	}
	return ranges, nil
}

type taggedField struct {
	tag   uint32
	value []byte
}

func appendTags(b []byte, tags []taggedField) []byte {
	b = kbin.AppendUvarint(b, uint32(len(tags)))
	for _, t := range tags {
		b = append(kbin.AppendUvarint(kbin.AppendUvarint(b, t.tag), uint32(len(t.value))), t.value...)
	}
	return b
}

// readTags reads the tagged fields that end a struct, and reports any earlier error of r as well.
func readTags(r *kbin.Reader, read func(tag uint32, field *kbin.Reader)) error {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		field := kbin.Reader{Src: r.Span(int(r.Uvarint()))}
		if read(tag, &field); !field.Ok() {
			return errMalformed
		}
	}
	if !r.Ok() {
		return errMalformed
	}
	return nil
}
