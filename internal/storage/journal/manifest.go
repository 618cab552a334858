package journal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"ottla/internal/storage/frame"
	"ottla/protocol"
)

// manifest begins each journal object, and describes all that its session has journaled so far. It
// keeps the partitions that the broker no longer leads, because their new leader may not have written yet.
type manifest struct {
	writtenMs      int64
	metadataOffset protocol.Offset // of the broker's image
	storedImage    protocol.Offset // the store has an image of at least this offset; NoOffset if unknown
	floor          int64           // objects from this sequence on may hold chunks that no chain covers yet
	chains         map[protocol.TopicIDPartition]chain
	marks          map[protocol.TopicIDPartition]mark
}

// chain is a full copy of an internal partition and the increments that follow it, by one leadership.
type chain struct {
	id          int64                // unique in the session
	epoch       protocol.LeaderEpoch // in which the leadership began
	first, last int64                // the sequences of the objects that hold its first and last chunk
	start, end  protocol.Offset
}

// mark is where a partition stood.
type mark struct {
	epoch      protocol.LeaderEpoch
	start, end protocol.Offset // the log start offset and the high watermark
	untilMs    int64           // when the broker last saw it so; 0 while it leads the partition
	tail       *tail           // nil unless the log may hold pointers
}

// estimated reports whether the mark is of an unused leadership, and has only a lower bound of the end.
func (k mark) estimated() bool { return k.epoch == protocol.NoLeaderEpoch }

// chunk holds the batches that a chain's log had between two offsets. Chunks may overlap.
type chunk struct {
	chain      int64
	from, next protocol.Offset
	batches    []byte
}

func comparePartitions(a, b protocol.TopicIDPartition) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
}

// encodePartitions writes a map grouped by topic.
func encodePartitions[V any](e *frame.Encoder, m map[protocol.TopicIDPartition]V, write func(V)) {
	var topics [][]protocol.TopicIDPartition
	for _, p := range slices.SortedFunc(maps.Keys(m), comparePartitions) {
		if len(topics) == 0 || topics[len(topics)-1][0].ID != p.ID {
			topics = append(topics, nil)
		}
		topics[len(topics)-1] = append(topics[len(topics)-1], p)
	}
	e.Ints(int64(len(topics)))
	for _, partitions := range topics {
		e.Bytes(partitions[0].ID[:])
		e.Ints(int64(len(partitions)))
		for _, p := range partitions {
			e.Ints(int64(p.Partition))
			write(m[p])
		}
	}
}

func decodePartitions[V any](d *frame.Decoder, read func() V) map[protocol.TopicIDPartition]V {
	m := map[protocol.TopicIDPartition]V{}
	d.List(func() {
		id := d.ID()
		d.List(func() {
			p := protocol.TopicIDPartition{ID: id, Partition: d.Int32()}
			m[p] = read()
		})
	})
	return m
}

func (m *manifest) encode(e *frame.Encoder) {
	e.Ints(m.writtenMs, int64(m.metadataOffset), int64(m.storedImage), m.floor)
	encodePartitions(e, m.chains, func(c chain) {
		e.Ints(c.id, int64(c.epoch), c.first, c.last, int64(c.start), int64(c.end))
	})
	encodePartitions(e, m.marks, func(k mark) {
		e.Ints(int64(k.epoch), int64(k.start), int64(k.end), k.untilMs)
		encodeTail(e, k.tail)
	})
}

func decodeManifest(d *frame.Decoder) *manifest {
	m := &manifest{writtenMs: d.Int(), metadataOffset: protocol.Offset(d.Int()), storedImage: protocol.Offset(d.Int()),
		floor: d.Int()}
	m.chains = decodePartitions(d, func() chain {
		return chain{id: d.Int(), epoch: protocol.LeaderEpoch(d.Int32()), first: d.Int(), last: d.Int(),
			start: d.Offset(), end: d.Offset()}
	})
	m.marks = decodePartitions(d, func() mark {
		return mark{epoch: protocol.LeaderEpoch(d.Int32()), start: d.Offset(), end: d.Offset(), untilMs: d.Int(),
			tail: decodeTail(d)}
	})
	return m
}

func (c chunk) encode(e *frame.Encoder) {
	e.Ints(c.chain, int64(c.from), int64(c.next))
	e.Bytes(c.batches)
}

// decodeChunks reads what follows the manifest.
func decodeChunks(d *frame.Decoder) (chunks []chunk) {
	for d.More() {
		chunks = append(chunks, chunk{chain: d.Int(), from: d.Offset(), next: d.Offset(), batches: d.Bytes()})
	}
	return chunks
}

// heartbeat is a session's sign of life, and the only object that is overwritten. Its size is fixed, so
// the size in an earlier listing stays right.
type heartbeat struct {
	Count       int64
	PeriodMs    int64 // until the next one; 0 after the broker has stopped
	Sequence    int64 // of the session's last durable object
	CheckedMs   int64 // when the broker last found that object up to date
	StoredImage int64 // see manifest.storedImage
	// CopiedAfter is the Count of a heartbeat that was in the store before a round began that has journaled all the
	// broker's internal partitions.
	CopiedAfter int64
}

func (h heartbeat) encode(key string) []byte {
	e := frame.New(key)
	for _, v := range []int64{h.Count, h.PeriodMs, h.Sequence, h.CheckedMs, h.StoredImage, h.CopiedAfter} {
		e.B = binary.BigEndian.AppendUint64(e.B, uint64(v))
	}
	return e.Finish()
}

func decodeHeartbeat(d *frame.Decoder) (h heartbeat, err error) {
	if _, err := binary.Decode(d.B, binary.BigEndian, &h); err != nil {
		d.Fail()
	}
	return h, d.Err()
}
