//go:build skew

package skew

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
)

func TestAcknowledgedRecordsSurviveAPowerCutAndAChangeOfRelease(t *testing.T) {
	for commit := range strings.SplitSeq(*before, ",") {
		t.Run(commit, func(t *testing.T) {
			old := past(t, commit)
			now := present(t, build{}) // at its real level, because nothing is finalized
			t.Run("upgrade", func(t *testing.T) { recoverAfterPowerCuts(t, old, old, now) })
			if old.level >= record.LevelOfUndo {
				t.Run("rollback", func(t *testing.T) { recoverAfterPowerCuts(t, old, now, old) })
			}
		})
	}
}

// recoverAfterPowerCuts has old bootstrap a directory, cuts the power under writer, and has reader recover it.
func recoverAfterPowerCuts(t *testing.T, old, writer, reader build) {
	const minCuts, maxCuts = 2, 10
	neededRedo := false
	for cut := 0; cut < minCuts || !neededRedo; cut++ {
		if cut == maxCuts {
			t.Fatalf("none of %d power cuts left an acknowledged record only in the redo log", cut)
		}
		v := newVolume(t)
		n := newNode(t)
		n.Data = filepath.Join(v.dir, "data")
		n.start(old)
		streams := newStreams(n)
		n.stop()

		n.start(writer)
		stop := produce(n, streams, 30+50*int64(cut%2))
		v.powerCut(n)
		stop()
		onlyInRedo := slices.ContainsFunc(streams, func(s *stream) bool { return !s.isInSegments(n) })
		neededRedo = neededRedo || onlyInRedo
		t.Logf("cut %d: the segments lack acknowledged records: %t", cut+1, onlyInRedo)

		n.start(rebooted(t, reader))
		for _, s := range streams {
			s.check(n)
		}
		produce(n, streams, 1)()
		n.stop()
	}
}

// stream is a topic of one partition whose batches each have one record of about valueBytes.
type stream struct {
	topic      string
	valueBytes int
	end        atomic.Int64 // all offsets below it are acknowledged or have been recovered
}

// newStreams creates streams whose batches fit into the redo log, and streams whose batches are too large for it.
func newStreams(n *node) (streams []*stream) {
	n.t.Helper()
	cl := n.client()
	defer cl.Close()
	for _, size := range []int{100, 300, 1_000, 5_000, 16_000, 70_000, 200_000, 900_000} {
		s := &stream{topic: fmt.Sprint("bytes", size), valueBytes: size}
		_, err := kadm.NewClient(cl).CreateTopic(n.t.Context(), 1, 1, nil, s.topic)
		must(n.t, err)
		streams = append(streams, s)
	}
	return streams
}

func (s *stream) value(offset int64) []byte {
	word := fmt.Appendf(nil, "<%s %d>", s.topic, offset)
	return bytes.Repeat(word, s.valueBytes/len(word))
}

// produce writes to all streams with acks=all until stop is called. It returns once each has count more records.
func produce(n *node, streams []*stream, count int64) (stop func()) {
	n.t.Helper()
	ctx, cancel := context.WithCancel(n.t.Context())
	var producers sync.WaitGroup
	targets := map[*stream]int64{}
	for _, s := range streams {
		targets[s] = s.end.Load() + count
		cl := n.client(kgo.DefaultProduceTopic(s.topic), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
		context.AfterFunc(ctx, cl.Close) // the context alone does not fail a record that has been sent
		producers.Go(func() {
			for cl.ProduceSync(ctx, &kgo.Record{Value: s.value(s.end.Load())}).FirstErr() == nil {
				s.end.Add(1)
			}
		})
	}
	for s, target := range targets {
		await(n.t, s.topic+" takes records", func() bool { return s.end.Load() >= target })
	}
	return func() {
		cancel()
		producers.Wait()
	}
}

// isInSegments reports whether a segment file has the last acknowledged record.
func (s *stream) isInSegments(n *node) bool {
	n.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Data, s.topic+"-0", "*.log"))
	if len(files) == 0 {
		n.t.Fatalf("%s has no segments: %v", s.topic, err)
	}
	return slices.ContainsFunc(files, func(file string) bool {
		data, err := os.ReadFile(file)
		must(n.t, err)
		return bytes.Contains(data, s.value(s.end.Load()-1))
	})
}

// check wants every acknowledged record at its offset. The record that was in flight must be whole or absent.
func (s *stream) check(n *node) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	cl := n.client(kgo.ConsumeTopics(s.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.MetadataMinAge(100*time.Millisecond))
	defer cl.Close()
	var end int64
	await(n.t, s.topic+" is online", func() bool {
		ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, s.topic)
		end = ends[s.topic][0].Offset
		return err == nil && ends.Error() == nil
	})
	if acknowledged := s.end.Load(); end != acknowledged && end != acknowledged+1 {
		n.t.Fatalf("%s has %d records, but %d were acknowledged", s.topic, end, acknowledged)
	}
	for next := int64(0); next < end; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			n.t.Fatalf("%s after %d of %d records: %v", s.topic, next, end, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset != next || !bytes.Equal(r.Value, s.value(next)) {
				n.t.Fatalf("%s has %.40q at offset %d, want record %d", s.topic, r.Value, r.Offset, next)
			}
			next++
		}
	}
	s.end.Store(end)
}
