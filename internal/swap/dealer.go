package swap

// This file deals the records of a topic's partitions to those of its copy. It does no I/O.

import (
	"slices"
	"sort"

	"ottla/internal/meta/partitioner"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// batchBytes is the size of records from which a batch of the copy is closed.
	batchBytes = 64 << 10
	// maxCuts is when the cuts are thinned, and cutPrecision how far: the gap between two is then at most their
	// distance from the end divided by it. A trillion records leave fewer than 900 cuts.
	maxCuts      = 1024
	cutPrecision = 16
)

// cut is a moment of the copy: the records below the offsets sources are exactly those below the offsets targets.
type cut struct {
	sources, targets []protocol.Offset
	records          int64
}

// round is the batches that the partitions of the copy get in one call. It is immutable.
type round struct {
	batches map[int32][]byte
	ends    []protocol.Offset // of all partitions, afterwards
	arrival log.Arrival       // of the records in the source
}

// traits are what a whole batch says about its records. Records with different ones cannot share a batch.
type traits struct {
	appendMs int64 // NoTimestamp if the records have their producers' times
	// redrive is NoProducerID unless the records are redriven dead letters. It may hide them from other readers.
	redrive protocol.ProducerID
}

func traitsOf(h *batch.Header) traits {
	t := traits{protocol.NoTimestamp, protocol.NoProducerID}
	if h.Attributes.LogAppendTime() {
		t.appendMs = h.MaxTimestamp
	}
	if h.ProducerID.IsRedrive() {
		t.redrive = h.ProducerID
	}
	return t
}

// dealer keeps the order of each source partition, and so of each key.
type dealer struct {
	kind partitioner.Kind
	now  cut // its sources are the offsets after the last dealt records
	cuts []cut
	// visibleEnds is now.sources without the batches that are only for one queue.
	visibleEnds []protocol.Offset
	// sinceCut counts the bytes after the last cut. A cut is taken when that costs less than dealing them has.
	sinceCut int

	// The rest is the open round.
	builders map[int32]*batch.Builder
	open     []int32 // the partitions whose builders may have records
	full     []int32 // those that have reached batchBytes
	traits   traits  // of the builders' records
	batches  map[int32][]byte
	bytes    int // of its records, not compressed
	codec    batch.Codec
	arrival  log.Arrival
}

func newDealer(kind partitioner.Kind, sources, targets int) *dealer {
	d := &dealer{kind: kind, visibleEnds: make([]protocol.Offset, sources)}
	d.builders, d.batches = map[int32]*batch.Builder{}, map[int32][]byte{}
	d.now = cut{sources: make([]protocol.Offset, sources), targets: make([]protocol.Offset, targets)}
	d.takeCut()
	return d
}

// deal adds a batch of a source partition to the round. After an error the dealer is unusable.
func (d *dealer) deal(from int32, h *batch.Header, whole []byte, arrival log.Arrival) error {
	if d.bytes == 0 {
		d.arrival = arrival
	}
	d.arrival = d.arrival.Join(arrival)
	if codec := h.Attributes.Codec(); codec != batch.None {
		d.codec = codec
	}
	if t := traitsOf(h); t != d.traits {
		d.closeAll()
		d.traits = t
	}
	var misplaced error
	err := batch.Visit(whole, batch.MaxDecompressed, func(r *batch.Record) bool {
		misplaced = d.add(from, r)
		return misplaced == nil
	})
	if err != nil {
		return cancellationf("The batch at offset %d of partition %d cannot be read: %v.", h.BaseOffset, from, err)
	}
	if !h.IsOmitted() {
		d.visibleEnds[from] = d.now.sources[from]
	}
	for _, to := range d.full { // compressing may block, which a visitor must not
		d.close(to)
	}
	d.full = d.full[:0]
	if d.sinceCut >= 8*(len(d.now.sources)+len(d.now.targets)) {
		d.takeCut()
	}
	return misplaced
}

func (d *dealer) add(from int32, r *batch.Record) error {
	sources, targets := len(d.now.sources), len(d.now.targets)
	if r.Offset < d.now.sources[from] {
		return nil
	}
	to := from % int32(targets) // records without a key stay together, and so in order
	if d.kind.Places(r.Key) {
		if d.kind.Partition(r.Key, sources) != from {
			return d.errMisplaced(from, r)
		}
		to = d.kind.Partition(r.Key, targets)
	}
	b := d.builders[to]
	if b == nil {
		b = batch.NewBuilder()
		d.builders[to] = b
	}
	if b.Count() == 0 {
		b.BaseOffset = d.now.targets[to]
		d.open = append(d.open, to)
	}
	before := b.Size()
	b.AddRecord(r)
	if before < batchBytes && b.Size() >= batchBytes {
		d.full = append(d.full, to)
	}
	d.bytes += b.Size() - before
	d.sinceCut += b.Size() - before
	d.now.sources[from] = r.Offset + 1
	d.now.targets[to]++
	d.now.records++
	return nil
}

// errMisplaced refuses a key that may also be in another partition, because no order is known between the two.
func (d *dealer) errMisplaced(from int32, r *batch.Record) error {
	return cancellationf("The partitioner %s would not have put the key at offset %d into partition %d. "+
		"Name the one that the producers use. If they use several or their own, or placed that record by another "+
		"number of partitions, no copy can keep each key's order.", d.kind, r.Offset, from)
}

// close ends the open batch of a partition.
func (d *dealer) close(to int32) {
	b, at := d.builders[to], len(d.batches[to])
	if b.Count() == 0 {
		return
	}
	b.Codec, b.ProducerID = d.codec, d.traits.redrive // without an epoch, so the id's next batch is in order
	d.batches[to] = b.Build(d.batches[to])
	if d.traits.appendMs != protocol.NoTimestamp {
		batch.StampLogAppendTime(d.batches[to][at:], d.traits.appendMs)
	}
	b.Reset()
}

func (d *dealer) closeAll() {
	for _, to := range d.open {
		d.close(to)
	}
	d.open = d.open[:0]
}

// endRound returns the open round, or nil if that has no record.
func (d *dealer) endRound() *round {
	if d.bytes == 0 {
		return nil
	}
	d.closeAll()
	if d.sinceCut > 0 {
		d.takeCut()
	}
	r := &round{batches: d.batches, ends: slices.Clone(d.now.targets), arrival: d.arrival}
	d.batches, d.bytes, d.codec = map[int32][]byte{}, 0, batch.None
	clear(d.builders) // each could grow to a round's size
	return r
}

func (d *dealer) takeCut() {
	d.cuts = append(d.cuts, cut{slices.Clone(d.now.sources), slices.Clone(d.now.targets), d.now.records})
	d.sinceCut = 0
	if len(d.cuts) < maxCuts {
		return
	}
	// A cut goes if its neighbours are close enough to each other. The first and the last always stay.
	kept := d.cuts[:1]
	for n := 1; n < len(d.cuts)-1; n++ {
		later := d.cuts[n+1].records
		if later-kept[len(kept)-1].records > (d.now.records-later)/cutPrecision {
			kept = append(kept, d.cuts[n])
		}
	}
	kept = append(kept, d.cuts[len(d.cuts)-1])
	clear(d.cuts[len(kept):])
	d.cuts = kept
}

// translate returns the latest offsets in the copy below which a reader has had every record, given its offsets in
// the source. caughtUp says that those are the end. No round may be open.
func (d *dealer) translate(read []protocol.Offset) (_ []protocol.Offset, caughtUp bool) {
	firstUnread := sort.Search(len(d.cuts), func(n int) bool {
		for partition, offset := range d.cuts[n].sources {
			if read[partition] < offset {
				return true
			}
		}
		return false
	})
	return d.cuts[max(firstUnread-1, 0)].targets, firstUnread == len(d.cuts)
}
