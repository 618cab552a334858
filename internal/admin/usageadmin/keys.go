package usageadmin

// This file estimates a topic's heaviest keys. It takes the offsets that have arrived within one time window, and cuts
// each partition's into slices. It reads the start of every slice, and a record counts as the slice's offsets divided
// by those that were read. So a busy partition weighs more, and aborted records and gaps weigh nothing.

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// A sample ends at the first of these. The bytes are as fetched.
	maxSampleRecords, maxSampleBytes, maxSampleTime = 100_000, 128 << 20, 10 * time.Second
	// sampleSlices is the number of slices, plus at most one for each partition.
	sampleSlices    = 32
	fetchesPerSlice = 4
	// enoughOffsets ends the search for a window.
	enoughOffsets = 100
	// keptKeyBytes is how much of a key is kept. A hash tells longer ones apart.
	keptKeyBytes = 512
)

// windows are tried in order. 0 stands for all records.
var windows = []time.Duration{time.Minute, 5 * time.Minute, 30 * time.Minute, 3 * time.Hour, 24 * time.Hour, 0}

// Key is the estimate for one key in the window. Bytes are those of keys, values and headers, before compression.
type Key struct {
	Key          []byte  `json:"-"` // nil is null; cut if KeyBytes is more
	SchemaHeader []byte  `json:"-"` // of one of its records, or nil
	KeyBytes     int     `json:"key_bytes"`
	Partitions   []int32 `json:"partitions"`
	Records      float64 `json:"records"`
	Share        float64 `json:"share"` // from 0 to 1
	Bytes        float64 `json:"bytes"`
	ByteShare    float64 `json:"byte_share"`
}

// KeySample is the result of SampleKeys.
type KeySample struct {
	Keys          []*Key `json:"-"`              // by the larger of their two shares
	WindowSeconds int    `json:"window_seconds"` // 0 if the window is all of the topic
	// Records is the estimate for the window. It includes Unread.
	Records        float64 `json:"records"`
	SampledRecords int     `json:"sampled_records"`
	FetchedBytes   int     `json:"fetched_bytes"`
	// Unread is the offsets of the slices that a limit has left out. Undecided is those that an open transaction hides.
	Unread    int64 `json:"unread_offsets"`
	Undecided int64 `json:"undecided_offsets"`

	seed   maphash.Seed
	byHash map[uint64]*Key // 0 is the null key
}

// SampleKeys reads recent committed records of a topic as the client's user.
func SampleKeys(ctx context.Context, cl *kgo.Client, topic string) (*KeySample, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*maxSampleTime)
	defer cancel()
	s := &KeySample{seed: maphash.MakeSeed(), byHash: map[uint64]*Key{}}
	spans, offsets, err := s.chooseWindow(ctx, cl, topic)
	if err == nil {
		err = s.read(ctx, cl, spans, offsets)
	}
	if err != nil {
		return nil, admin.ToRead.Topic(topic).Cannot("read topic", err, "")
	}
	s.rank()
	return s, nil
}

// chooseWindow returns the committed offsets in the shortest window that has enough, and their number. It goes by
// arrival, because producers choose the timestamps.
func (s *KeySample) chooseWindow(
	ctx context.Context, cl *kgo.Client, topic string,
) (spans []admin.PartitionSpan, offsets int64, _ error) {
	adm := kadm.NewClient(cl)
	ends, endErr := adm.ListEndOffsets(ctx, topic)
	all, err := admin.CommittedSpans(ctx, adm, topic)
	if err := cmp.Or(err, endErr, ends.Error()); err != nil {
		return nil, 0, err
	}
	for _, window := range windows {
		var sinceMs int64
		if window > 0 {
			sinceMs = time.Now().Add(-window).UnixMilli()
		}
		starts, err := groupadmin.ArrivedBy(ctx, cl, sinceMs, ends)
		if err != nil {
			return nil, 0, err
		}
		spans, offsets, s.Undecided, s.WindowSeconds = slices.Clone(all), 0, 0, int(window.Seconds())
		for i := range spans {
			p, id := &spans[i], protocol.TopicPartition{Topic: topic, Partition: spans[i].Partition}
			p.From, starts[id] = min(max(p.From, starts[id]), p.To), max(starts[id], p.To)
			offsets += p.To - p.From
		}
		for id, decided := range starts {
			s.Undecided += max(0, ends[topic][id.Partition].Offset-decided)
		}
		if offsets >= enoughOffsets {
			break
		}
	}
	return spans, offsets, nil
}

// read begins with the busiest partition, so that the limits leave out only quiet ones.
func (s *KeySample) read(ctx context.Context, cl *kgo.Client, spans []admin.PartitionSpan, offsets int64) error {
	admin.Sort(spans, func(a, b admin.PartitionSpan) int { return cmp.Compare(b.To-b.From, a.To-a.From) })
	length, deadline := max(offsets/sampleSlices+1, enoughOffsets), time.Now().Add(maxSampleTime)
	var all []admin.PartitionSpan
	for _, p := range spans {
		for end := p.To; p.From < end; p.From = p.To {
			p.To = min(p.From+length, end)
			all = append(all, p)
		}
	}
	for i, slice := range all {
		records, bytes := maxSampleRecords-s.SampledRecords, maxSampleBytes-s.FetchedBytes
		if records <= 0 || bytes <= 0 || time.Now().After(deadline) {
			s.Unread += slice.To - slice.From
		} else if err := s.readSlice(ctx, cl, slice, records/(len(all)-i), bytes/(len(all)-i)); err != nil {
			return fmt.Errorf("partition %d: %w", slice.Partition, err)
		}
	}
	return nil
}

// readSlice reads at least one batch, and about so many records and bytes at most.
func (s *KeySample) readSlice(ctx context.Context, cl *kgo.Client, p admin.PartitionSpan, records, bytes int) error {
	var keys []*Key
	var sizes []int
	start := p.From
	for range fetchesPerSlice {
		f, err := p.Fetch(ctx, cl, int32(min(bytes/2, 512<<10)))
		if err != nil {
			return err
		}
		s.FetchedBytes, bytes = s.FetchedBytes+len(f.Batches), bytes-len(f.Batches)
		p.From, err = f.Walk(p.From, p.To, func(r *batch.Record) bool {
			size := len(r.Key) + len(r.Value)
			for name, value := range r.Headers.All() {
				size += len(name) + len(value)
			}
			keys, sizes = append(keys, s.keyOf(r, p.Partition)), append(sizes, size)
			return len(keys) < records
		})
		if err != nil {
			return err
		}
		if p.From >= p.To || len(keys) >= records || bytes < len(f.Batches) {
			break
		}
	}
	weight := float64(p.To-start) / float64(max(p.From-start, 1))
	for i, k := range keys {
		k.Records += weight
		k.Bytes += weight * float64(sizes[i])
	}
	s.SampledRecords += len(keys)
	return nil
}

func (s *KeySample) keyOf(r *batch.Record, partition int32) *Key {
	var hash uint64
	if r.Key != nil {
		hash = maphash.Bytes(s.seed, r.Key) | 1
	}
	k := s.byHash[hash]
	if k == nil {
		keep := func(b []byte) []byte { return slices.Clone(b[:min(len(b), keptKeyBytes)]) }
		k = &Key{Key: keep(r.Key), KeyBytes: len(r.Key), SchemaHeader: keep(r.Headers.Last(schema.KeyHeader))}
		s.byHash[hash] = k
	}
	if at, found := slices.BinarySearch(k.Partitions, partition); !found {
		k.Partitions = slices.Insert(k.Partitions, at, partition)
	}
	return k
}

// rank sets the shares. Unread offsets count as records of other keys, of the mean size.
func (s *KeySample) rank() {
	s.Keys = slices.Collect(maps.Values(s.byHash))
	var records, bytes float64
	for _, k := range s.Keys {
		records, bytes = records+k.Records, bytes+k.Bytes
	}
	s.Records = records + float64(s.Unread)
	for _, k := range s.Keys {
		k.Share, k.ByteShare = k.Records/s.Records, k.Bytes/max(bytes, 1)*records/s.Records
	}
	admin.Sort(s.Keys, func(a, b *Key) int {
		return cmp.Or(cmp.Compare(max(b.Share, b.ByteShare), max(a.Share, a.ByteShare)), slices.Compare(a.Key, b.Key))
	})
}
