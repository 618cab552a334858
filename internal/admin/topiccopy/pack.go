package topiccopy

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	maxBatchBytes  = 1 << 20  // before compression, unless one record is larger
	maxRoundBytes  = 24 << 20 // of records that a round takes apart
	maxLaneBatches = 32
	// recordOverhead is the most that a record or a header needs beside its bytes.
	recordOverhead = 32
)

// round is the unit of a copy: its progress is stored, and then its batches are written.
type round struct {
	progress
	bytes int64
}

// packer fills the lanes of rounds. It must get the source's partitions in ascending order.
type packer struct {
	round
	c    *copier
	emit func(*round) error
	// replays says that the lanes have their Ends already. The packer keeps to them, and emits nothing.
	replays bool

	open     map[int32]*openBatch // by the target's partition
	unpacked int                  // bytes
	full     bool

	reader  batch.Reader
	headers []batch.RecordHeader
	shown   kgo.Record // to the filter
}

type openBatch struct {
	*batch.Builder
	end place
}

var builders = sync.Pool{New: func() any { return batch.NewBuilder() }}

func (c *copier) newPacker(position progress) *packer {
	return &packer{round: round{progress: position}, c: c, open: map[int32]*openBatch{}}
}

// pack takes the committed records of a span from its Next up to an offset.
func (k *packer) pack(index int, f admin.Fetched, to int64) error {
	partition := k.Spans[index].Partition
	err := f.EachBatch(func(h *batch.Header, b []byte, outcome admin.Outcome) (more bool, err error) {
		from := k.Spans[index].Next
		switch {
		case int64(h.NextOffset()) <= from, from >= to:
			return from < to, nil
		case h.Attributes.Control(), outcome != "":
		case int64(h.BaseOffset) >= from && int64(h.NextOffset()) <= to && k.passesWhole(partition, h):
			err = k.addWhole(partition, h, b)
		default:
			err = k.unpack(index, b, to)
		}
		if err != nil {
			return false, err
		}
		k.Spans[index].Next = min(int64(h.NextOffset()), to)
		return true, k.flushIfFull()
	})
	if err != nil {
		return fmt.Errorf("cannot copy partition %s: %w", admin.PartitionName(k.c.From, partition), err)
	}
	return nil
}

// passesWhole reports whether a batch can go to the target as it is, and is large enough to be worth a request.
func (k *packer) passesWhole(partition int32, h *batch.Header) bool {
	codec, limits := h.Attributes.Codec(), k.c.limits
	large := h.Size() >= maxBatchBytes/4 || (codec != batch.None && (h.Size() >= maxBatchBytes/16 || h.Count >= 500))
	fits := h.Size() <= limits.maxBytes && (limits.compression == "producer" || limits.compression == codec.String())
	asProduced := h.Count == h.LastOffsetDelta+1 && !h.Attributes.LogAppendTime() && !h.Attributes.DeleteHorizon()
	if !large || !fits || !asProduced || k.Spread != 0 || k.c.filter != nil {
		return false
	}
	if !k.replays {
		return true
	}
	// It must be all that one of the stored batches has.
	i, open := k.plannedFor(partition, place{partition, int64(h.BaseOffset) + 1}), k.open[partition]
	endsWithIt := i >= 0 && k.Lanes[partition].Ends[i].Offset == int64(h.NextOffset())
	return endsWithIt && (open == nil || k.plannedFor(partition, open.end) != i)
}

func (k *packer) addWhole(partition int32, h *batch.Header, b []byte) error {
	if err := k.seal(partition); err != nil {
		return err
	}
	if err := k.c.schemas.checkBatch(b); err != nil {
		return err
	}
	if h.Attributes.Transactional() {
		batch.ClearTransactional(b)
	}
	batch.Place(b, 0, -1)
	k.append(partition, b, int(h.Count), place{partition, int64(h.NextOffset())})
	return nil
}

// unpack takes the records of a batch one by one.
func (k *packer) unpack(index int, b []byte, to int64) error {
	partition := k.Spans[index].Partition
	defer k.reader.Close()
	if err := k.reader.Reset(b, admin.MaxInflatedBytes); err != nil {
		return fmt.Errorf("the batch at offset %d cannot be read: %w", k.Spans[index].Next, err)
	}
	var r batch.Record
	for {
		if more, err := k.reader.Next(&r); err != nil {
			return fmt.Errorf("the record at offset %d cannot be read: %w", k.Spans[index].Next, err)
		} else if !more || int64(r.Offset) >= to {
			return nil
		}
		if int64(r.Offset) < k.Spans[index].Next {
			continue
		}
		if err := k.add(partition, &r); err != nil {
			return err
		}
		k.Spans[index].Next = int64(r.Offset) + 1
		if err := k.flushIfFull(); err != nil {
			return err
		}
	}
}

func (k *packer) add(partition int32, r *batch.Record) error {
	size := k.readHeaders(r) + len(r.Key) + len(r.Value) + recordOverhead
	if matches, err := k.matches(partition, r); !matches {
		return err
	}
	if err := k.c.schemas.checkRecord(r); err != nil {
		return err
	}
	target, at := k.route(partition, r.Key), place{partition, int64(r.Offset)}
	open := k.open[target]
	if open != nil && k.endsBefore(target, open, at, size) {
		if err := k.seal(target); err != nil {
			return err
		}
		open = nil
	}
	if open == nil {
		open = &openBatch{Builder: builders.Get().(*batch.Builder)}
		open.Codec = k.reader.Header().Attributes.Codec()
		k.open[target] = open
	}
	open.Add(r.Timestamp, r.Key, r.Value, k.headers...)
	open.end = place{partition, at.Offset + 1}
	k.unpacked += size
	return nil
}

// endsBefore reports whether a record needs another batch than the open one.
func (k *packer) endsBefore(target int32, open *openBatch, at place, size int) bool {
	if k.replays {
		return k.plannedFor(target, open.end) != k.plannedFor(target, place{at.Partition, at.Offset + 1})
	}
	limit := min(k.c.limits.maxBytes, maxBatchBytes)
	return open.Size()+size > limit-limit/32 // compression can add a few bytes
}

// plannedFor returns the index of the stored batch that has the record which ends at a place, or -1.
func (k *packer) plannedFor(target int32, end place) int {
	if l := k.Lanes[target]; l != nil {
		return slices.IndexFunc(l.Ends, func(planned place) bool { return !planned.before(end) })
	}
	return -1
}

// readHeaders fills k.headers and returns their size. It allocates only if a key differs from the last record's.
func (k *packer) readHeaders(r *batch.Record) (size int) {
	k.headers = slices.Grow(k.headers[:0], r.Headers.Len())[:r.Headers.Len()]
	i := 0
	for key, value := range r.Headers.All() {
		if k.headers[i].Key != string(key) {
			k.headers[i].Key = string(key)
		}
		k.headers[i].Value = value
		size += len(key) + len(value) + recordOverhead
		i++
	}
	return size
}

func (k *packer) matches(partition int32, r *batch.Record) (bool, error) {
	if k.c.filter == nil {
		return true, nil
	}
	k.shown = kgo.Record{Topic: k.c.From, Partition: partition, Offset: int64(r.Offset),
		Timestamp: time.UnixMilli(r.Timestamp), Key: r.Key, Value: r.Value, Headers: k.shown.Headers[:0]}
	for _, h := range k.headers {
		k.shown.Headers = append(k.shown.Headers, kgo.RecordHeader(h))
	}
	return k.c.filter(&k.shown)
}

// route chooses the target's partition. Records without a key stay together, and so in order.
func (k *packer) route(partition int32, key []byte) int32 {
	switch {
	case k.Spread == 0:
		return partition
	case k.Spread > 1 && k.c.Partitioner.Places(key):
		return k.c.Partitioner.Partition(key, k.Spread)
	}
	return partition % int32(k.Spread)
}

// seal ends the open batch of a partition of the target, if it has one.
func (k *packer) seal(target int32) error {
	open := k.open[target]
	if open == nil {
		return nil
	}
	// With the right producer, the writer need not compute the checksum again.
	open.ProducerID, open.BaseSequence = protocol.ProducerID(k.Producer), 0
	open.ProducerEpoch = protocol.ProducerEpoch(k.Epoch)
	if l := k.Lanes[target]; l != nil {
		open.ProducerEpoch += protocol.ProducerEpoch(len(l.Ends))
	}
	b, count := open.Build(nil), open.Count()
	open.Reset()
	builders.Put(open.Builder)
	delete(k.open, target)
	if len(b) > k.c.limits.maxBytes {
		return fmt.Errorf(`the record at offset %d of partition %d is too large for topic %s; run "ottla topic alter `+
			`%s --set max.message.bytes=%d" or more, and then this command again`, open.end.Offset-1,
			open.end.Partition, k.c.To, phrase.ShellName(k.c.To), len(b))
	}
	k.append(target, b, count, open.end)
	return nil
}

func (k *packer) append(target int32, b []byte, count int, end place) {
	l := k.Lanes[target]
	if k.replays {
		if i := k.plannedFor(target, end); i >= 0 {
			l.batches[i] = b
		}
		return
	}
	if l == nil {
		l = new(lane)
		k.Lanes[target] = l
	}
	l.Ends, l.batches = append(l.Ends, end), append(l.batches, b)
	k.Records, k.bytes = k.Records+int64(count), k.bytes+int64(len(b))
	k.full = k.full || len(l.Ends) >= maxLaneBatches
}

func (k *packer) sealAll() error {
	for target := range k.open {
		if err := k.seal(target); err != nil {
			return err
		}
	}
	return nil
}

func (k *packer) flushIfFull() error {
	if k.replays || (!k.full && k.unpacked < maxRoundBytes) {
		return nil
	}
	return k.flush()
}

// flush emits the round, even without records, and begins the next one.
func (k *packer) flush() error {
	if err := k.sealAll(); err != nil {
		return err
	}
	done := k.round
	k.round, k.unpacked, k.full = round{progress: done.settled()}, 0, false
	return k.emit(&done)
}
