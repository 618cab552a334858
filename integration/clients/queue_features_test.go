//go:build clients

package clients

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

// javaFeature is a queue with one feature. The Java consumer reads it before and after a restart.
type javaFeature struct {
	queue, codec, mode string
	flags              []string    // of "ottla queue create"
	produce            [2][]string // before the first round, and between it and the restart
	want               [2]string   // deliveries as VALUE or VALUE#COUNT, with "|" between polls
	// minWait, if set, is the least time before each delivery of the second round: from the delivery
	// before it, or else from when its record was produced.
	minWait time.Duration
}

var otherRegions = slices.Repeat([]string{"us region=us"}, 50)

var javaFeatures = []javaFeature{
	{"delay", "gzip", "batch_optimized", []string{"--delay"},
		[2][]string{{"never ottla.delay.ms=3600000", "now"}, {"later ottla.delay.ms=9000"}},
		[2]string{"now", "later"}, 9 * time.Second},
	{"ttl", "snappy", "batch_optimized", []string{"--ttl"},
		[2][]string{{"old ottla.ttl.ms=0", "fresh ottla.ttl.ms=3600000"}, {"old ottla.ttl.ms=0", "lasting"}},
		[2]string{"fresh", "lasting"}, 0},
	{"backoff", "lz4", "batch_optimized", []string{"--backoff", "3s"},
		[2][]string{{"release", "good"}, nil},
		[2]string{"release good", "release#2 | release#3"}, 3 * time.Second},
	{"priority", "zstd", "record_limit", []string{"--priority"},
		[2][]string{{"none", "p3 ottla.priority=3", "p9 ottla.priority=9", "p1 ottla.priority=1", "p5 ottla.priority=5"}, nil},
		[2]string{"p9 | p5", "p3 | p1 | none"}, 0},
	{"order", "zstd", "batch_optimized", []string{"--order", "key"},
		[2][]string{{"a0", "a1", "b0", "a2", "b1"}, nil},
		[2]string{"a0 b0", "a1 b1 | a2"}, 0},
	{"filter", "gzip", "batch_optimized", []string{"--filter", "region = 'eu'"},
		[2][]string{slices.Concat(otherRegions, []string{"first region=eu", "bare"}),
			slices.Concat([]string{"second region=eu"}, otherRegions, []string{"third region=eu"})},
		[2]string{"first", "second third"}, 0},
}

// Every batch is compressed and transactional, and follows an aborted copy of itself.
func TestJavaShareConsumerGetsEveryQueueFeatureAcrossARestart(t *testing.T) {
	libs := kafkaLibs(t)
	classes := compiled(t, libs)
	b := startOttla(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for _, f := range javaFeatures {
		args := append([]string{"queue", "create", f.queue, "-b", b.address, "--isolation", "read_committed"}, f.flags...)
		if out, err := exec.CommandContext(ctx, process.Binary, args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		f.write(ctx, t, b, f.produce[0])
	}
	java := libs.Program(ctx, classes, "QueueFeatures", b.address)
	var log bytes.Buffer
	java.Stderr = &log
	commands, inErr := java.StdinPipe()
	results, outErr := java.StdoutPipe()
	if err := errors.Join(inErr, outErr, java.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(commands.Close(), java.Wait()); err != nil || t.Failed() {
			t.Errorf("the consumers: %v\n%s", err, &log)
		}
	}()
	lines := bufio.NewScanner(results)
	times := consumeRound(t, commands, lines, 0)
	for _, f := range javaFeatures {
		if len(f.produce[1]) > 0 {
			times[f.queue] = []time.Time{f.write(ctx, t, b, f.produce[1])}
		}
	}
	b.stop(t)
	b.restart(t)
	later := consumeRound(t, commands, lines, 1)
	for _, f := range javaFeatures {
		all := append(times[f.queue][:1], later[f.queue]...)
		for i := 1; i < len(all); i++ {
			if waited := all[i].Sub(all[i-1]); waited < f.minWait {
				t.Errorf("%s: delivery %d came early, after %v", f.queue, i, waited)
			}
		}
	}
}

// write produces one batch, and returns its timestamp. A record is "VALUE HEADER=VALUE...", and its key
// is the value's first letter.
func (f javaFeature) write(ctx context.Context, t *testing.T, b *broker, records []string) time.Time {
	t.Helper()
	codec := map[string]kgo.CompressionCodec{"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[f.codec]
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.DefaultProduceTopic(f.queue), kgo.ManualFlushing(),
		kgo.TransactionalID(f.queue), kgo.ProducerBatchCompression(codec))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	now := time.Now().Truncate(time.Millisecond)
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		began, produced := cl.BeginTransaction(), kgo.AbortingFirstErrPromise(cl)
		for _, text := range records {
			words := strings.Fields(text)
			r := &kgo.Record{Key: []byte(text[:1]), Value: fmt.Appendf(nil, "%-200s", words[0]), Timestamp: now}
			for _, header := range words[1:] {
				name, value, _ := strings.Cut(header, "=")
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			}
			cl.Produce(ctx, r, produced.Promise())
		}
		if err := errors.Join(began, cl.Flush(ctx), produced.Err(), cl.EndTransaction(ctx, end)); err != nil {
			t.Fatal(err)
		}
	}
	return now
}

// consumeRound has a consumer take each queue's records, checks them, and returns when they came.
func consumeRound(t *testing.T, commands io.Writer, lines *bufio.Scanner, round int) map[string][]time.Time {
	t.Helper()
	want, times := map[string]string{}, map[string][]time.Time{}
	for _, f := range javaFeatures {
		want[f.queue] = f.want[round]
		count := len(strings.Fields(strings.ReplaceAll(f.want[round], "|", "")))
		if _, err := fmt.Fprintln(commands, f.queue, count, f.mode); err != nil {
			t.Fatal(err)
		}
	}
	for range javaFeatures {
		if !lines.Scan() {
			t.Fatalf("the consumers ended early: %v", lines.Err())
		}
		queue, deliveries, _ := strings.Cut(lines.Text(), " ")
		var got []string
		poll := "1"
		for delivery := range strings.FieldsSeq(deliveries) {
			fields := strings.Split(delivery, ",")
			ms, err := strconv.ParseInt(fields[len(fields)-1], 10, 64)
			if err != nil || len(fields) != 4 {
				t.Fatalf("round %d: %s", round, lines.Text())
			}
			if fields[0] != poll {
				got, poll = append(got, "|"), fields[0]
			}
			got = append(got, strings.TrimSuffix(fields[1]+"#"+fields[2], "#1"))
			times[queue] = append(times[queue], time.UnixMilli(ms))
		}
		if strings.Join(got, " ") != want[queue] {
			t.Errorf("round %d of %s: got %v, want %s", round, queue, got, want[queue])
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	return times
}
