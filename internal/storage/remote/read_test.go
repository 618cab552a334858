package remote

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"ottla/internal/storage/bucket"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// compacted is a random partition with gaps, empty batches and empty objects, and what it contains.
type compacted struct {
	*fixture
	batches [][]byte
	records []log.TimestampOffset
}

func newCompacted(t *testing.T, random *rand.Rand, large bool) *compacted {
	p := &compacted{fixture: newFixture(t)}
	var at protocol.Offset
	for range 8 {
		first := len(p.batches)
		for range random.IntN(4) * random.IntN(12) {
			at += protocol.Offset(random.IntN(4) / 3 * random.IntN(5))
			timestamps := make([]int64, 1+random.IntN(4))
			for i := range timestamps {
				timestamps[i] = int64(at) + random.Int64N(100)
			}
			codec, size := batch.Codec(random.IntN(2))*batch.LZ4, random.IntN(3000)
			if large && random.IntN(4) == 0 {
				codec, size = batch.None, 400<<10
			}
			b := build(at, codec, size, timestamps...)
			if random.IntN(3) == 0 {
				b = emptied(b)
			} else {
				for i, ts := range timestamps {
					r := log.TimestampOffset{Timestamp: ts, Offset: at + protocol.Offset(i), LeaderEpoch: 3}
					p.records = append(p.records, r)
				}
			}
			p.batches, at = append(p.batches, b), at+protocol.Offset(len(timestamps))
		}
		at = max(at+protocol.Offset(random.IntN(3)), p.end()+1)
		p.add(at, nil, p.batches[first:]...)
	}
	return p
}

// boundary returns a random offset that is inside no batch.
func (p *compacted) boundary(random *rand.Rand) protocol.Offset {
	o := protocol.Offset(random.Int64N(int64(p.end()) + 20))
	for _, b := range p.batches {
		if h := header(b); h.BaseOffset < o && o < h.NextOffset() {
			return h.NextOffset()
		}
	}
	return o
}

// visible returns the batches that a consumer must get from an offset up to the limit.
func (p *compacted) visible(o log.ReadOptions, limit protocol.Offset) (want [][]byte) {
	var last []byte
	for _, b := range p.batches {
		if h := header(b); h.NextOffset() > o.From && h.NextOffset() <= limit {
			if last = b; h.Count > 0 || !o.OmitEmpty || h.NextOffset() == limit {
				want = append(want, b)
			}
		}
	}
	if len(want) == 0 && last != nil && limit <= p.end() {
		return [][]byte{last}
	}
	return want
}

func eachCompacted(t *testing.T, test func(t *testing.T, p *compacted, c *Cache, random *rand.Rand)) {
	for seed := range uint64(24) {
		synctest.Test(t, func(t *testing.T) {
			t.Logf("seed %d", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			p := newCompacted(t, random, seed < 4)
			test(t, p, p.run(Options{Bytes: 1 + int64(seed%2)<<28}), random)
		})
	}
}

func TestReadsFollowTheModel(t *testing.T) {
	eachCompacted(t, func(t *testing.T, p *compacted, c *Cache, random *rand.Rand) {
		for range 60 {
			o := log.ReadOptions{
				From: protocol.Offset(random.Int64N(int64(p.end()))), MaxBytes: 1 << random.IntN(19),
				AtLeastOne: random.IntN(2) == 0, OmitEmpty: random.IntN(2) == 0,
			}
			limit := p.boundary(random)
			out, err := p.read(c, o, limit)
			must(t, err)
			want, got := p.visible(o, limit), sent(&out)
			if len(want) == 0 {
				next := min(limit, p.end())
				if o.From >= limit {
					next = 0
				}
				if got != nil || out.Range.Next != next {
					t.Fatalf("%+v up to %d: got %+v, want nothing up to %d", o, limit, out.Range, next)
				}
				continue
			}
			if len(want[0]) > o.MaxBytes && !o.AtLeastOne {
				if got != nil || out.Range.Next != 0 || out.Available < int64(len(want[0])) {
					t.Fatalf("%+v: got %+v for a batch that is too large", o, out)
				}
				continue
			}
			var expected []byte
			for _, b := range want {
				if h := header(b); h.NextOffset() <= out.Range.Next {
					expected = append(expected, b...)
				} else if !o.OmitEmpty && out.Available > int64(len(got)) && len(expected)+len(b) <= o.MaxBytes {
					t.Fatalf("%+v: the batch at %d would have fitted", o, h.BaseOffset)
				} else {
					break
				}
			}
			if len(got) == 0 || !bytes.Equal(got, expected) || len(got) > max(o.MaxBytes, len(want[0])) {
				t.Fatalf("%+v up to %d: got %d bytes up to %d, want %d",
					o, limit, len(got), out.Range.Next, len(expected))
			}
		}
	})
}

func TestLookupsByTimeFollowTheModel(t *testing.T) {
	eachCompacted(t, func(t *testing.T, p *compacted, c *Cache, random *rand.Rand) {
		for range 30 {
			from, limit := protocol.Offset(random.Int64N(int64(p.end()))), p.boundary(random)
			ts := random.Int64N(int64(p.end()) + 120)
			first, latest := noRecord, noRecord
			for _, r := range p.records {
				if r.Offset < from || r.Offset >= limit {
					continue
				}
				if first == noRecord && r.Timestamp >= ts {
					first = r
				}
				if r.Timestamp > latest.Timestamp {
					latest = r
				}
			}
			check := func(name string, want log.TimestampOffset, lookup func() (log.TimestampOffset, bool, error)) {
				must(t, await(func() error {
					got, ok, err := lookup()
					if err == nil && (got != want || ok != (want != noRecord)) {
						t.Fatalf("%s from %d up to %d, time %d: got %+v, %t, want %+v",
							name, from, limit, ts, got, ok, want)
					}
					return err
				}))
			}
			check("first", first, func() (log.TimestampOffset, bool, error) {
				return c.OffsetForTimestamp(p.partition, p.ranges, ts, from, limit)
			})
			check("latest", latest, func() (log.TimestampOffset, bool, error) {
				return c.MaxTimestamp(p.partition, p.ranges, from, limit)
			})
		}
	})
}

func TestMaxTimestampLoadsOneBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(3, 8, quarterBlock)
		c := f.run(Options{Bytes: 1 << 28})
		var got log.TimestampOffset
		must(t, await(func() (err error) {
			got, _, err = c.MaxTimestamp(f.partition, f.ranges, 0, f.end())
			return err
		}))
		if gets := f.bucket.Count(bucket.OpGet); got.Offset != 23 || gets != 2 {
			t.Fatalf("found %+v with %d requests, want offset 23 with a footer and a block", got, gets)
		}
	})
}

// KAFKA-17801: the marker lies in a later object, which this read does not need.
func TestAbortedTransactionsComeFromOneFooter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		aborted := []segment.Aborted{{ProducerID: 5, First: 1, Last: 9}, {ProducerID: 6, First: 2, Last: 8}}
		f.add(3, aborted, build(0, batch.None, 1, 1), build(1, batch.None, 1, 1), build(2, batch.None, 1, 1))
		f.add(10, nil)
		f.bucket.Remove(f.key(1))
		c := f.run(Options{Bytes: 1 << 20})
		out, err := f.read(c, log.ReadOptions{MaxBytes: 1 << 20, Isolation: 1, Checked: true}, 2)
		must(t, err)
		if want := []protocol.AbortedTransaction{{ProducerID: 5, FirstOffset: 1}}; !slices.Equal(out.Aborted, want) {
			t.Fatalf("aborted: %v, want %v", out.Aborted, want)
		}
		got, err := out.AppendBatches(nil)
		want := append(build(0, batch.None, 1, 1), build(1, batch.None, 1, 1)...)
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("a checked read gave %d bytes, %v", len(got), err)
		}
	})
}

func TestTooManyEmptyBatchesShortenTheRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var batches [][]byte
		for i := range protocol.Offset(maxOmitted + 10) {
			batches = append(batches, build(2*i, batch.None, 1, 1), emptied(build(2*i+1, batch.None, 1, 1)))
		}
		f.add(0, nil, batches...)
		out, err := f.read(f.run(Options{Bytes: 1 << 20}), log.ReadOptions{MaxBytes: 1 << 20, OmitEmpty: true}, f.end())
		must(t, err)
		if len(out.Omitted) != maxOmitted || out.Range.Next != 2*maxOmitted+1 || !out.Partial ||
			len(sent(&out)) != (maxOmitted+1)*len(batches[0]) {
			t.Fatalf("%d spans up to offset %d, partial: %t", len(out.Omitted), out.Range.Next, out.Partial)
		}
	})
}
