package journal

// This file has the formats of tails: the committed batches of diskless partitions that are not tiered yet.

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

const (
	tailsPrefix = "journal/tails/"
	tailFormat  = tailsPrefix + "%d-%d-%x-%012d-%d.tail"
)

// tailsPrefix begins the keys of the session's tail objects.
func (s sessionID) tailsPrefix() string {
	return fmt.Sprintf("%s%d-%d-%x-", tailsPrefix, s.generation, s.broker, s.incarnation[:])
}

// tail is the part of a mark that only partitions with pointers have.
type tail struct {
	tiered   protocol.Offset    // the leader's tiered end, which the journaled catalog may not have reached
	from, to protocol.Offset    // the leadership has journaled these offsets without a gap
	epochs   []checkpoint.Epoch // the latest of the leader's log

	// These are not stored.
	inlineBytes int // of the records that the writer has met since tiered has moved
	backlog     backlog
	lost        bool // an object with its batches is missing or corrupt
}

func (t *tail) equal(other *tail) bool {
	return other != nil && !other.lost && t.tiered == other.tiered && t.from == other.from && t.to == other.to &&
		slices.Equal(t.epochs, other.epochs)
}

func encodeTail(e *frame.Encoder, t *tail) {
	if e.Flag(t != nil); t == nil {
		return
	}
	e.Ints(int64(t.tiered), int64(t.from), int64(t.to), int64(len(t.epochs)))
	for _, epoch := range t.epochs {
		e.Ints(int64(epoch.Epoch), int64(epoch.Start))
	}
}

func decodeTail(d *frame.Decoder) *tail {
	if !d.Flag() {
		return nil
	}
	t := &tail{tiered: d.Offset(), from: d.Offset(), to: d.Offset()}
	d.List(func() {
		t.epochs = append(t.epochs, checkpoint.Epoch{Epoch: protocol.LeaderEpoch(d.Int32()), Start: d.Offset()})
	})
	return t
}

// run describes consecutive batches of one partition and one leader epoch in a tail object.
type run struct {
	partition      protocol.TopicIDPartition
	since          protocol.LeaderEpoch // in which the leadership began that has journaled them
	epoch          protocol.LeaderEpoch // of the batches
	from, next     protocol.Offset
	position, size int64  // in the bytes after the index
	crc            uint32 // a batch's own omits its offset and leader epoch
}

// matchedEnd returns the offset below which the marked log has the batches of r. Two logs that have the same leader
// epoch at an offset are equal up to there, so it does not matter which leader has journaled r.
func (k mark) matchedEnd(r run) protocol.Offset {
	end := k.end
	for _, e := range slices.Backward(k.tail.epochs) {
		if e.Epoch == r.epoch {
			return min(end, r.next)
		}
		end = min(end, e.Start)
	}
	return 0
}

// tailIndex begins a tail object, in the frame of every object. The batches follow that frame.
type tailIndex struct {
	writtenMs      int64
	metadataOffset protocol.Offset // of an image that knows the partitions
	runs           []run
}

// encode returns the key and the framed index of an object. The key has the size of the batches, which tells a
// reader of the listing where the index ends.
func (x *tailIndex) encode(s sessionID, sequence int64, batchBytes int) (key string, framed []byte) {
	key = fmt.Sprintf(tailFormat, s.generation, s.broker, s.incarnation[:], sequence, batchBytes)
	e := frame.New(key)
	e.Ints(x.writtenMs, int64(x.metadataOffset))
	for _, r := range x.runs {
		e.Bytes(r.partition.ID[:])
		e.Ints(int64(r.partition.Partition), int64(r.since), int64(r.epoch), int64(r.from), int64(r.next), r.size,
			int64(r.crc))
	}
	return key, e.Finish()
}

func decodeTailIndex(d *frame.Decoder, batchBytes int64) (tailIndex, error) {
	x := tailIndex{writtenMs: d.Int(), metadataOffset: protocol.Offset(d.Int())}
	for position := int64(0); d.More(); {
		r := run{
			partition: protocol.TopicIDPartition{ID: d.ID(), Partition: d.Int32()},
			since:     protocol.LeaderEpoch(d.Int32()), epoch: protocol.LeaderEpoch(d.Int32()),
			from: d.Offset(), next: d.Offset(), position: position, size: d.Int(), crc: uint32(d.Int()),
		}
		if r.size < 0 || r.size > batchBytes-position {
			d.Fail()
		}
		x.runs, position = append(x.runs, r), position+r.size
	}
	if err := d.Err(); err != nil {
		return tailIndex{}, err
	}
	return x, nil
}

// tailObject is a listed object. Its index is empty until readIndex has succeeded.
type tailObject struct {
	key                    string
	generation             prefix.Generation
	indexBytes, batchBytes int64
	tailIndex
}

func listTails(ctx context.Context, b bucket.Bucket) (all []*tailObject, err error) {
	err = bucket.Each(ctx, b, tailsPrefix, func(info bucket.Info) {
		o := &tailObject{key: info.Key}
		_, err := fmt.Sscanf(o.key+"\x00", tailFormat+"\x00", // the NUL anchors the end
			&o.generation, new(int32), new([]byte), new(int64), &o.batchBytes)
		if err == nil && o.batchBytes >= 0 && o.batchBytes <= frame.MaxBytes {
			o.indexBytes = max(info.Size-o.batchBytes, 0)
			all = append(all, o)
		}
	})
	return all, err
}

func (o *tailObject) readIndex(ctx context.Context, b bucket.Bucket) error {
	d, err := frame.Read(ctx, b, bucket.Info{Key: o.key, Size: o.indexBytes})
	if err == nil {
		o.tailIndex, err = decodeTailIndex(d, o.batchBytes)
	}
	return err
}
