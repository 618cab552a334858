package object

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

var partition = protocol.TopicIDPartition{ID: protocol.ID{0: 0xAB, 15: 1}, Partition: 3}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// records returns a batch of two records.
func records(base protocol.Offset, id protocol.ProducerID, transactional bool, valueBytes int) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.LeaderEpoch, b.Transactional = base, 2, transactional
	if id >= 0 {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = id, 0, protocol.Sequence(base)
	}
	b.Add(1000+int64(base), []byte("a"), make([]byte, valueBytes))
	b.Add(1000, []byte("b"), nil)
	return b.Build(nil)
}

func abortMarker(at protocol.Offset, id protocol.ProducerID) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.ProducerID, b.ProducerEpoch, b.Transactional, b.Control = at, id, 0, true, true
	b.AddMarker(1000, batch.Marker{Type: batch.MarkerAbort})
	return b.Build(nil)
}

func upload(t testing.TB, b bucket.Bucket, base protocol.Offset, producers []byte, m Meta, batches ...[]byte) *Footer {
	t.Helper()
	w, err := NewWriter(partition, base, producers)
	must(t, err)
	defer w.Close()
	must(t, w.Append(slices.Concat(batches...)))
	f, err := w.Finish(m)
	must(t, err)
	must(t, w.Put(context.Background(), b))
	return f
}

func sample(t testing.TB, b bucket.Bucket) *Footer {
	return upload(t, b, 10, nil, Meta{
		ID:      ID{1, 2, 3},
		Epochs:  []checkpoint.Epoch{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 5}, {Epoch: 4, Start: 15}},
		Aborted: []segment.Aborted{{ProducerID: 7, First: 10, Last: 20}},
	}, records(10, 7, true, 5), records(13, 8, false, 5))
}

func TestKeysRoundTrip(t *testing.T) {
	key := Key(partition, ID{1, 2, 3}, 40)
	if want := "objects/ab000000000000000000000000000001/3/1-2-3-40.range"; key != want {
		t.Fatalf("got %s, want %s", key, want)
	}
	if p, id, base, ok := ParseKey(key); !ok || p != partition || id != (ID{1, 2, 3}) || base != 40 {
		t.Fatalf("parsed %v, %v, %d, %t", p, id, base, ok)
	}
	for _, bad := range []string{
		"", key + ".tmp", "x/" + key, strings.Replace(key, "ab", "AB", 1), strings.Replace(key, "-2-", "-02-", 1),
		strings.Replace(key, "-2-", "--2-", 1), strings.Replace(key, "/3/", "/4294967299/", 1),
	} {
		if _, _, _, ok := ParseKey(bad); ok {
			t.Errorf("parsed %q", bad)
		}
	}
}

func TestFooterRoundTrips(t *testing.T) {
	b := buckettest.NewMemory()
	f := sample(t, b)
	got, err := ReadFooter(t.Context(), b, partition, f.Range)
	must(t, err)
	if !reflect.DeepEqual(got, f) {
		t.Fatalf("got %+v, want %+v", got, f)
	}
	if f.Next != 15 || f.LastEpoch != 2 || len(f.Epochs) != 2 || f.MaxTimestamp != 1013 || len(f.Aborted) != 1 ||
		f.Size() != int64(len(b.Bytes(Key(partition, f.ID, 10)))) {
		t.Fatalf("footer %+v", f)
	}
	must(t, Verify(t.Context(), b, partition, f.Range))
}

func TestBlocksEndOnBatchBoundaries(t *testing.T) {
	b := buckettest.NewMemory()
	batches := [][]byte{
		records(0, -1, false, 3<<19), records(2, -1, false, 3<<19), records(4, -1, false, 3<<19),
		records(6, -1, false, 5<<20), records(8, -1, false, 1),
	}
	f := upload(t, b, 0, nil, Meta{}, batches...)
	want := [][]byte{slices.Concat(batches[:2]...), batches[2], batches[3], batches[4]}
	if len(f.Blocks) != len(want) {
		t.Fatalf("blocks %+v", f.Blocks)
	}
	for i := range want {
		if got, err := f.ReadBlock(t.Context(), b, i, nil); err != nil || !bytes.Equal(got, want[i]) {
			t.Errorf("block %d: %d bytes, %v", i, len(got), err)
		}
	}
}

func TestObjectMayBeEmptyOrBeginInsideABatch(t *testing.T) {
	b := buckettest.NewMemory()
	empty := upload(t, b, 0, nil, Meta{Next: 9})
	inside := upload(t, b, 9, nil, Meta{Next: 20}, records(8, -1, false, 1))
	if empty.Next != 9 || empty.DataSize != 0 || empty.MaxTimestamp != protocol.NoTimestamp || inside.Next != 20 {
		t.Fatalf("ranges %+v and %+v", empty.Range, inside.Range)
	}
	must(t, Verify(t.Context(), b, partition, empty.Range))
	must(t, Verify(t.Context(), b, partition, inside.Range))
}

func TestWriterRefusesWhatCouldNotBeRead(t *testing.T) {
	first := records(10, -1, false, 1)
	for name, batches := range map[string][]byte{
		"below the base": records(8, -1, false, 1),
		"overlapping":    slices.Concat(first, records(11, -1, false, 1)),
		"truncated":      first[:len(first)-1],
		"no offsets":     nil,
	} {
		w := NewReplacement(partition, 10)
		err := w.Append(batches)
		if err == nil {
			_, err = w.FinishReplacement(Footer{Range: Range{Next: w.Next()}})
		}
		if err == nil || w.Put(t.Context(), buckettest.NewMemory()) == nil {
			t.Errorf("%s: accepted", name)
		}
		w.Close()
	}
}

func TestEveryFlippedByteIsFound(t *testing.T) {
	b := buckettest.NewMemory()
	r := sample(t, b).Range
	key := Key(partition, r.ID, r.Base)
	good := b.Bytes(key)
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0x10
		b.Set(key, bad)
		err := Verify(t.Context(), b, partition, r)
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), key) {
			t.Fatalf("byte %d: %v", i, err)
		}
	}
	b.Remove(key)
	if err := Verify(t.Context(), b, partition, r); !errors.Is(err, bucket.ErrNotFound) {
		t.Fatalf("a missing object: %v", err)
	}
}

func TestAnotherObjectsContentIsCorrupt(t *testing.T) {
	b := buckettest.NewMemory()
	original := sample(t, b).Range
	content := b.Bytes(Key(partition, original.ID, original.Base))
	for name, change := range map[string]func(*protocol.TopicIDPartition, *Range){
		"topic":       func(p *protocol.TopicIDPartition, _ *Range) { p.ID[3]++ },
		"partition":   func(p *protocol.TopicIDPartition, _ *Range) { p.Partition++ },
		"id":          func(_ *protocol.TopicIDPartition, r *Range) { r.ID.Claim++ },
		"base":        func(_ *protocol.TopicIDPartition, r *Range) { r.Base-- },
		"next":        func(_ *protocol.TopicIDPartition, r *Range) { r.Next++ },
		"data size":   func(_ *protocol.TopicIDPartition, r *Range) { r.DataSize++ },
		"footer size": func(_ *protocol.TopicIDPartition, r *Range) { r.FooterSize = -1 },
	} {
		p, r := partition, original
		change(&p, &r)
		b.Set(Key(p, r.ID, r.Base), content)
		if _, err := ReadFooter(t.Context(), b, p, r); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func reseal(footer []byte) {
	be.PutUint32(footer[len(footer)-4:], crc32.Checksum(footer[:len(footer)-4], castagnoli))
}

func TestNewerVersionIsNotCorruption(t *testing.T) {
	f := sample(t, buckettest.NewMemory())
	raw := f.encode()
	be.PutUint16(raw[len(raw)-10:], footerVersion+1)
	reseal(raw)
	if _, err := ParseFooter(raw, partition, f.Range); !errors.Is(err, ErrVersion) {
		t.Fatal(err)
	}
}

func TestAFooterKeepsItsArrival(t *testing.T) {
	f := sample(t, buckettest.NewMemory())
	f.ArrivedMs, f.LateMs = 2000, 1500
	got, err := decodeFooter(f.encode())
	if err != nil || got.UploadedMs != f.UploadedMs || got.ArrivedMs != 2000 || got.LateMs != 1500 {
		t.Fatalf("%+v, %v", got, err)
	}
}

func TestAFooterThatIsTooShortForItsArrivalIsCorrupt(t *testing.T) {
	const uploadTimeAt = 52
	raw := new(Footer).encode()
	raw[uploadTimeAt] = 0xff
	reseal(raw)
	if _, err := decodeFooter(raw); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

func TestProducerStateCarriesOverAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, m := buckettest.NewMemory(), Meta{ProducerExpirationMs: time.Hour.Milliseconds()}
		check := func(f *Footer, firstOpen protocol.Offset, want ...protocol.ProducerID) {
			t.Helper()
			var state producer.State
			must(t, state.Load(f.Producers))
			var got []protocol.ProducerID
			for _, p := range state.Describe() {
				got = append(got, p.ID)
			}
			if !slices.Equal(got, want) || state.FirstOpen() != firstOpen {
				t.Fatalf("producers %v, first open offset %d; want %v, %d", got, state.FirstOpen(), want, firstOpen)
			}
		}
		f := upload(t, b, 0, nil, m, records(0, 1, false, 1), records(2, 2, true, 1))
		f = upload(t, b, 4, f.Producers, m, records(4, 3, false, 1))
		check(f, 2, 1, 2, 3)
		time.Sleep(time.Hour)
		f = upload(t, b, 6, f.Producers, m, records(6, 3, false, 1))
		check(f, 2, 2, 3)
		check(upload(t, b, 8, f.Producers, m, abortMarker(8, 2)), protocol.NoOffset, 2, 3)
	})
}

func TestFooterListsOnlyAbortsThatAReaderCanEnd(t *testing.T) {
	ended := segment.Aborted{ProducerID: 1, First: 5, Last: 12}
	later := segment.Aborted{ProducerID: 2, First: 3, Last: 30}
	f := upload(t, buckettest.NewMemory(), 10, nil, Meta{Next: 20, Aborted: []segment.Aborted{
		ended, later, ended,
		{ProducerID: 3, First: 1, Last: 9}, {ProducerID: 4, First: 20, Last: 31},
		{ProducerID: 5, First: 4, Last: 15}, // compaction has removed this marker
	}}, records(10, 1, true, 1), abortMarker(12, 1))
	if want := []segment.Aborted{later, ended}; !slices.Equal(f.Aborted, want) {
		t.Fatalf("got %v, want %v", f.Aborted, want)
	}
}

// lateReader is a store whose client keeps a request's body.
type lateReader struct {
	bucket.Bucket
	body io.ReaderAt
}

func (l *lateReader) Put(_ context.Context, _ string, body io.ReaderAt, _ int64) error {
	l.body = body
	return nil
}

func TestLateRequestCannotReadReusedMemory(t *testing.T) {
	var store lateReader
	sample(t, &store)
	if n, err := store.body.ReadAt(make([]byte, 10), 0); n > 0 || !errors.Is(err, errBodyClosed) {
		t.Fatalf("read %d bytes, %v", n, err)
	}
}

func FuzzFooter(f *testing.F) {
	f.Add(sample(f, buckettest.NewMemory()).encode())
	f.Fuzz(func(t *testing.T, raw []byte) {
		if raw = bytes.Clone(raw); len(raw) >= tailSize {
			be.PutUint32(raw[len(raw)-tailSize:], uint32(len(raw)))
			reseal(raw)
		}
		footer, err := decodeFooter(raw)
		if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			t.Fatal(err)
		}
		if err == nil && !bytes.Equal(footer.encode(), raw) {
			t.Fatal("the footer is encoded differently")
		}
	})
}

func BenchmarkWriter(b *testing.B) {
	data := records(0, 1, false, 16<<10)
	const batches = 4096
	b.SetBytes(batches * int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		w, err := NewWriter(partition, 0, nil)
		must(b, err)
		for i := range protocol.Offset(batches) {
			batch.Place(data, 2*i, 0)
			must(b, w.Append(data))
		}
		_, err = w.Finish(Meta{})
		must(b, err)
		w.Close()
	}
}
