//go:build faults

package faults

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

const blobSchema = `{"type": "record", "name": "Blob", "fields": [{"name": "data", "type": "bytes"}]}`

// blobBatch builds a batch of records of blobSchema. Their keys occur in no other batch. Two more records make
// compaction copy the batch: a tombstone, and one with a key that all batches share.
func (r *rig) blobBatch(codec batch.Codec, count int, data []byte) []byte {
	value := append(binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(len(data))), data...) // schema id 1
	b, now := batch.NewBuilder(), time.Now().UnixMilli()
	b.Codec = codec
	for range count {
		b.Add(now, []byte(r.name("key")), value)
	}
	b.Add(now, []byte(r.name("key")), nil)
	b.Add(now, []byte("shared"), nil)
	return b.Build(nil)
}

// inOneZstdSegment compresses a plain batch so that a reader has to decompress it in one piece.
func (r *rig) inOneZstdSegment(plain []byte) []byte {
	const lengthAt, crcAt, attributesAt = 8, 17, 21
	encoder, err := zstd.NewWriter(nil, zstd.WithSingleSegment(true))
	r.must(err, "zstd")
	b := encoder.EncodeAll(plain[batch.HeaderSize:], bytes.Clone(plain[:batch.HeaderSize]))
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint16(b[attributesAt:], uint16(batch.Zstd))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// compressibleBatches returns everyday batches, and batches near the largest decompressed size that the node accepts.
func (n *node) compressibleBatches() (small, large [][]byte) {
	r, text := n.rig, bytes.Repeat([]byte("a"), 15<<20)
	n.topic("probe", 1)
	mib := 256
	for ; ; mib /= 2 {
		_, err := n.produce("probe", 0, r.blobBatch(batch.Zstd, mib-1, text[:1<<20]))
		if !errors.Is(err, kerr.MessageTooLarge) || mib == 16 {
			r.must(err, "a batch of nearly %d MiB", mib)
			break
		}
	}
	r.outcome.Figures["largest_batch_mib"] = float64(mib)
	noise := make([]byte, 192<<10) // fills segments and caches
	rand.Read(noise)
	small = [][]byte{r.blobBatch(batch.None, 1, noise), r.blobBatch(batch.Snappy, 4, text[:200<<10])}
	return small, [][]byte{
		r.inOneZstdSegment(r.blobBatch(batch.None, min(mib, 128)-1, text[:1<<20])),
		r.blobBatch(batch.Gzip, mib/16, text), // nearly the largest records that a schema check takes
		r.blobBatch(batch.Zstd, (mib-1)*16, text[:64<<10]),
		r.blobBatch(batch.LZ4, min(mib, 128)/8, text[:7<<20]),
	}
}

// loadedTopic is a topic of one partition, with a producer and consumers.
type loadedTopic struct {
	name             string
	to, from         *node // where it is written and read
	compacted, table bool

	end   atomic.Int64   // after the last acknowledged batch
	acked []batch.Header // the producer's, until it has stopped
	large int            // how many of them are large
}

func (t *loadedTopic) start(w *workers, small, large [][]byte) {
	dial := func(n *node) *rawConn {
		conn, err := dialRaw(n.kafka)
		n.rig.must(err, "dial")
		n.rig.Cleanup(conn.close)
		return conn
	}
	producer := dial(t.to)
	w.repeat("produce to "+t.name, 100*time.Millisecond, func() error {
		b := small[len(t.acked)%len(small)]
		if t.large < len(large) || len(t.acked)%15 == 0 { // all topics begin with a burst
			b = large[t.large%len(large)]
			t.large++
		}
		base, err := producer.produce(t.name, 0, b)
		if err != nil {
			return err
		}
		return t.acknowledged(b, base)
	})
	for _, replays := range []bool{false, true} {
		consumer, offset := dial(t.from), int64(0)
		w.repeat("consume "+t.name, 300*time.Millisecond, func() (err error) {
			if replays && offset >= t.end.Load() {
				offset = 0
			}
			offset, err = t.fetch(consumer, offset, func(batch.Header) {})
			return err
		})
	}
}

// acknowledged notes a batch that the node has stored.
func (t *loadedTopic) acknowledged(b []byte, base int64) error {
	var h batch.Header
	err := batch.ParseHeader(b, &h)
	h.BaseOffset = protocol.Offset(base)
	t.acked = append(t.acked, h)
	t.end.Store(int64(h.NextOffset()))
	return err
}

// fetch visits the batches of one response, and returns the next offset.
func (t *loadedTopic) fetch(conn *rawConn, offset int64, visit func(batch.Header)) (int64, error) {
	b, err := conn.fetch(t.name, 0, offset)
	if err != nil {
		return offset, err
	}
	for len(b) >= batch.HeaderSize {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			return offset, err
		}
		if h.Size() > len(b) { // a response may end within a batch
			break
		}
		if !batch.CheckCRC(b[:h.Size()]) {
			return offset, fmt.Errorf("the batch at offset %d is corrupt", h.BaseOffset)
		}
		visit(h)
		b, offset = b[h.Size():], int64(h.NextOffset())
	}
	return offset, nil
}

// awaitEnd waits until the topic can be read up to its last acknowledged batch.
func (t *loadedTopic) awaitEnd() {
	var end int64
	var err error
	timeout := poll("the end offset", func() bool {
		end, err = t.from.end(t.name, 0)
		return err == nil && end == t.end.Load()
	})
	t.from.rig.must(errors.Join(timeout, err), "%s ends at %d, want %d", t.name, end, t.end.Load())
}

// verify checks that every acknowledged batch is at its offset. Compaction has to keep only the last copy of each,
// without the shared key.
func (t *loadedTopic) verify(kindsOfLarge int) {
	r := t.from.rig
	if t.large < kindsOfLarge {
		r.Errorf("%s took only %d large batches", t.name, t.large)
	}
	t.awaitEnd()
	conn, err := t.from.raw()
	r.must(err, "dial")
	read := map[protocol.Offset]batch.Header{}
	for offset := int64(0); offset < t.end.Load(); {
		before := offset
		r.must(poll("the next batch", func() bool {
			offset, err = t.fetch(conn, offset, func(h batch.Header) { read[h.BaseOffset] = h })
			r.must(err, "read %s at %d", t.name, offset)
			return offset > before
		}), "read %s at %d", t.name, before)
	}
	superseded := map[uint32]bool{}
	for _, want := range slices.Backward(t.acked) {
		got := read[want.BaseOffset]
		compacted := t.compacted && (superseded[want.CRC] || got.Count >= want.Count-1)
		if got.CRC != want.CRC && !compacted {
			r.Fatalf("%s has the batch %+v, want %+v", t.name, got, want)
		}
		superseded[want.CRC] = true
	}
	r.outcome.Figures["batches"] += float64(len(t.acked))
	r.outcome.Figures["large_batches"] += float64(t.large)
}
