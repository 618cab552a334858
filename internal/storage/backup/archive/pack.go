package archive

// This file writes and reads packs: a framed index of runs, and then their batches.

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"

	"ottla/internal/base/mem"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

const (
	maxPackBytes = 8 << 20 // unless a single run is larger
	maxPackRuns  = 1 << 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func packBytes() int64 { return mem.Share(64, maxPackBytes) }

func (p Pack) name() name  { return name{packsPrefix, p.Nonce, p.Step} }
func (p Pack) size() int64 { return p.IndexBytes + p.DataBytes }

func (p Pack) valid() bool {
	return p.Nonce >= 0 && min(p.IndexBytes, p.DataBytes) >= 0 && max(p.IndexBytes, p.DataBytes) <= frame.MaxBytes
}

func topicBit(id protocol.TopicID) int64 { return 1 << (crc32.Checksum(id[:], castagnoli) % 64) }

// storedRun is a line of a pack's index.
type storedRun struct {
	Run
	position, size int64  // in the bytes after the index
	crc            uint32 // a batch's own omits its offset and leader epoch
	batches        []byte // nil until they are read
}

func comparePartitions(a, b protocol.TopicIDPartition) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
}

// PackWriter gathers the runs of many partitions into few packs. It holds the bytes of at most six packs. It is not
// safe for concurrent use, and of no use after an error.
type PackWriter struct {
	bucket      bucket.Bucket
	step        StepID
	plain, tail openPack
	uploads     []chan error // that are running, oldest first
	packs       []Pack
}

type openPack struct {
	runs []storedRun
	data []byte
}

// NewPackWriter returns a writer of packs for the step State.Next.
func NewPackWriter(b bucket.Bucket, step StepID) *PackWriter {
	return &PackWriter{bucket: b, step: step}
}

// Add copies the whole, committed batches of a run, which may have none. It uploads a pack that is full.
// The runs of a partition must come in the order of their offsets.
func (w *PackWriter) Add(ctx context.Context, r Run, batches []byte) error {
	if r.From < 0 || r.Next < r.From {
		return fmt.Errorf("back up %s: a run cannot reach from offset %d to %d", describe(r.Partition), r.From, r.Next)
	}
	p := &w.plain
	if r.Tail {
		p = &w.tail
	}
	if int64(len(p.data)+len(batches)) > packBytes() || len(p.runs) == maxPackRuns {
		if err := w.upload(ctx, p); err != nil {
			return err
		}
	}
	if p.data == nil {
		p.data = *packBuffers.Get().(*[]byte)
	}
	if int64(len(p.data)) > packBytes()/16 { // growing in steps would copy it several times
		p.data = slices.Grow(p.data, max(0, int(packBytes())-len(p.data)))
	}
	p.runs = append(p.runs, storedRun{
		Run: r, position: int64(len(p.data)), size: int64(len(batches)), crc: crc32.Checksum(batches, castagnoli),
	})
	p.data = append(p.data, batches...)
	return nil
}

// Finish uploads the rest, and returns all packs in order.
func (w *PackWriter) Finish(ctx context.Context) ([]Pack, error) {
	for _, p := range []*openPack{&w.plain, &w.tail} {
		if err := w.upload(ctx, p); err != nil {
			return nil, err
		}
	}
	if err := w.awaitUploads(0); err != nil {
		return nil, err
	}
	return w.packs, nil
}

func (w *PackWriter) upload(ctx context.Context, p *openPack) error {
	if len(p.runs) == 0 {
		return nil
	}
	// The reader of one topic then needs one range of bytes.
	slices.SortStableFunc(p.runs, func(a, b storedRun) int { return comparePartitions(a.Partition, b.Partition) })
	pack := Pack{Step: w.step, Nonce: rand.Int64(), DataBytes: int64(len(p.data)), Tail: p == &w.tail}
	e := frame.New(pack.name().key())
	var previous protocol.TopicID
	for _, r := range p.runs {
		pack.Topics |= topicBit(r.Partition.ID)
		encodePartition(e, r.Partition, &previous)
		e.Ints(int64(r.Chain), int64(r.From), int64(r.Next-r.From), r.size, int64(r.crc))
	}
	index := e.Finish()
	pack.IndexBytes = int64(len(index))
	var body packBody
	body.add(index, crc32.Checksum(index, castagnoli))
	for _, r := range p.runs {
		body.add(p.data[r.position:][:r.size], r.crc)
	}
	if err := w.startUpload(ctx, pack.name().key(), &body, p.data); err != nil {
		return err
	}
	w.packs = append(w.packs, pack)
	p.runs, p.data = p.runs[:0], nil
	return nil
}

func (p Pack) decodeIndex(d *frame.Decoder) (runs []storedRun, _ error) {
	var previous protocol.TopicID
	for position := int64(0); d.More(); {
		r := storedRun{position: position}
		r.Run = Run{Partition: decodePartition(d, &previous), Chain: StepID(d.Int()), From: d.Offset(), Tail: p.Tail}
		r.Next = r.From + d.Offset()
		r.size, r.crc = d.Int(), uint32(d.Int())
		if r.Next < r.From || r.size < 0 || r.size > p.DataBytes-position || len(runs) == maxPackRuns {
			d.Fail()
		}
		runs = append(runs, r)
		position += r.size
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	return runs, nil
}

func (p Pack) readIndex(ctx context.Context, b bucket.Bucket) ([]storedRun, error) {
	d, err := frame.Read(ctx, b, bucket.Info{Key: p.name().key(), Size: p.IndexBytes})
	if err != nil {
		return nil, err
	}
	return p.decodeIndex(d)
}

// read returns the wanted runs with their batches. If some are corrupt, it returns the others and an error.
func (p Pack) read(ctx context.Context, b bucket.Bucket, wanted func(Run) bool) ([]storedRun, error) {
	runs, err := p.readIndex(ctx, b)
	runs = slices.DeleteFunc(runs, func(r storedRun) bool { return !wanted(r.Run) })
	if len(runs) == 0 {
		return nil, err
	}
	key := p.name().key()
	first, last := runs[0], runs[len(runs)-1]
	data := make([]byte, last.position+last.size-first.position)
	if len(data) > 0 {
		if err := b.Get(ctx, key, p.IndexBytes+first.position, data); err != nil {
			return nil, object.WithKey("read", key, err)
		}
	}
	intact := runs[:0]
	for _, r := range runs {
		r.batches = data[r.position-first.position:][:r.size:r.size]
		if crc32.Checksum(r.batches, castagnoli) == r.crc {
			intact = append(intact, r)
		} else {
			err = fmt.Errorf("%s has %w batches", key, frame.ErrCorrupt)
		}
	}
	return intact, err
}

func describe(p protocol.TopicIDPartition) string {
	return fmt.Sprintf("partition %d of the topic with id %v", p.Partition, p.ID)
}
