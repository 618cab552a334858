package rewrite

import (
	"context"
	"math"
	"testing"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

const scratchDir = "/scratch"

// fixture is a partition in a bucket, with its catalog entry.
type fixture struct {
	t           *testing.T
	config      log.Config
	objectBytes int64
	options     Options
	bucket      *buckettest.Memory
	entry       catalog.Entry
	sequence    int64
	last        *object.Footer // of the latest upload
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, bucket: buckettest.NewMemory(), config: log.DefaultConfig(), objectBytes: 64 << 20}
	f.config.Compact, f.config.Delete, f.last = true, false, new(object.Footer)
	f.options = Options{Bucket: f.bucket, FS: vfs.NewMem(), ScratchDir: scratchDir, NextID: f.nextID, Commit: f.commit}
	must(t, f.apply(catalog.Request{Op: catalog.Claim}))
	return f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *fixture) nextID() object.ID {
	f.sequence++
	return object.ID{Claim: f.entry.Claim, Sequence: f.sequence}
}

func (f *fixture) apply(r catalog.Request) (err error) {
	r.Claim = f.entry.Claim
	f.entry, err = f.entry.Apply(r)
	return err
}

func (f *fixture) commit(old []object.ID, new []object.Range, cleaned protocol.Offset) error {
	return f.apply(catalog.Request{Op: catalog.Replace, Old: old, Ranges: new, Offset: cleaned})
}

func (f *fixture) upload(aborted []segment.Aborted, batches ...[]byte) {
	f.t.Helper()
	w, err := object.NewWriter(f.options.Partition, f.entry.End, f.last.Producers)
	must(f.t, err)
	defer w.Close()
	for _, b := range batches {
		must(f.t, w.Append(b))
	}
	epoch := checkpoint.Epoch{Epoch: protocol.LeaderEpoch(len(f.last.Epochs)), Start: f.entry.End}
	f.last, err = w.Finish(object.Meta{
		ID: f.nextID(), Aborted: aborted, Epochs: append(f.last.Epochs, epoch), ProducerExpirationMs: math.MaxInt64,
	})
	must(f.t, err)
	must(f.t, w.Put(context.Background(), f.bucket))
	must(f.t, f.apply(catalog.Request{Op: catalog.Add, Ranges: []object.Range{f.last.Range}}))
}

// keyed returns a batch of pairs of a key and a value. An empty value is a tombstone.
func keyed(base protocol.Offset, pairs ...string) []byte {
	b := batch.NewBuilder()
	b.BaseOffset = base
	for ; len(pairs) > 0; pairs = pairs[2:] {
		b.Add(time.Now().UnixMilli(), []byte(pairs[0]), valueOf(pairs[1]))
	}
	return b.Build(nil)
}

func valueOf(s string) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}

// step runs the job that is due, if there is one.
func (f *fixture) step() (ran bool, err error) {
	f.t.Helper()
	plan, ok := Due(f.entry, f.config, log.NotHeld, f.objectBytes, time.Now())
	if !ok {
		return false, nil
	}
	err = Run(context.Background(), plan, f.options)
	if left, _ := f.options.FS.ReadDir(f.options.ScratchDir); len(left) > 0 {
		f.t.Fatalf("the job left %s in the scratch directory", left[0].Name())
	}
	return true, err
}

// settle runs jobs until none is due.
func (f *fixture) settle() {
	f.t.Helper()
	for range 200 {
		ran, err := f.step()
		if must(f.t, err); !ran {
			return
		}
	}
	f.t.Fatal("jobs are due for ever")
}

type record struct {
	offset     protocol.Offset
	timestamp  int64
	key, value string
}

// contents is what a read_committed consumer finds, and the transactions that seem open to it at the end.
type contents struct {
	records []record
	markers int
	open    map[protocol.ProducerID]protocol.Offset // the offset of the last batch
	next    protocol.Offset                         // after the last batch
	footer  *object.Footer                          // the last one
}

// read fetches each object in one response, and drops aborted records as Kafka's consumer does.
func (f *fixture) read() contents {
	f.t.Helper()
	c := contents{open: map[protocol.ProducerID]protocol.Offset{}}
	for _, r := range f.entry.Ranges {
		var err error
		raw := f.bucket.Bytes(object.Key(f.options.Partition, r.ID, r.Base))
		c.footer, err = object.ParseFooter(raw[r.DataSize:], f.options.Partition, r)
		must(f.t, err)
		listed, aborting := c.footer.Aborted, map[protocol.ProducerID]bool{}
		var h batch.Header
		for data := raw[:r.DataSize]; len(data) > 0; data = data[h.Size():] {
			must(f.t, batch.ParseHeader(data, &h))
			if c.next = h.NextOffset(); !batch.CheckCRC(data) {
				f.t.Fatalf("the batch at offset %d has a wrong CRC", h.BaseOffset)
			}
			for ; len(listed) > 0 && listed[0].First <= h.LastOffset(); listed = listed[1:] {
				aborting[listed[0].ProducerID] = true
			}
			switch {
			case h.Count == 0:
			case h.Attributes.Control():
				m, _, err := batch.ParseMarker(data, batch.MaxDecompressed)
				must(f.t, err)
				aborting[h.ProducerID] = aborting[h.ProducerID] && m.Type != batch.MarkerAbort
				delete(c.open, h.ProducerID)
				c.markers++
			case h.Attributes.Transactional():
				if c.open[h.ProducerID] = h.BaseOffset; !aborting[h.ProducerID] {
					c.records = append(c.records, recordsOf(f.t, data)...)
				}
			default:
				c.records = append(c.records, recordsOf(f.t, data)...)
			}
		}
	}
	return c
}

func recordsOf(t *testing.T, b []byte) (records []record) {
	var (
		reader batch.Reader
		r      batch.Record
	)
	defer reader.Close()
	must(t, reader.Reset(b, batch.MaxDecompressed))
	for {
		ok, err := reader.Next(&r)
		if must(t, err); !ok {
			return records
		}
		records = append(records, record{r.Offset, r.Timestamp, string(r.Key), string(r.Value)})
	}
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	var got string
	for _, r := range f.read().records {
		got += r.key + "=" + r.value + " "
	}
	if got != want {
		f.t.Fatalf("got %q, want %q", got, want)
	}
}
