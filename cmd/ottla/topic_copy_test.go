package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/topiccopy"
	"ottla/internal/meta/partitioner"
)

func (b broker) connect(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append(opts, kgo.SeedBrokers(b.address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func (b broker) produce(t *testing.T, topic string, records []*kgo.Record, opts ...kgo.Opt) {
	t.Helper()
	cl := b.connect(t, append(opts, kgo.DefaultProduceTopic(topic))...)
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// dump returns all records of a topic, also aborted ones, as JSON without topic and offset, by partition.
func (b broker) dump(t *testing.T, topic string, flags ...string) []string {
	t.Helper()
	out := b.ottla(t, "", append([]string{"consume", topic, "-e", "-o", "json", "--isolation", "read_uncommitted"},
		flags...)...)
	var lines []string
	for line := range strings.Lines(out) {
		if _, rest, isRecord := strings.Cut(line, `"partition":`); isRecord {
			partition, rest, _ := strings.Cut(rest, ",")
			_, rest, _ = strings.Cut(rest, ",")
			lines = append(lines, partition+" "+rest)
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return int(a[0]) - int(b[0]) })
	return lines
}

// oddRecords has what a pipe of lines loses, for two partitions.
func oddRecords() []*kgo.Record {
	headers := []kgo.RecordHeader{
		{Key: "h", Value: []byte("2")}, {Key: "h"}, {Key: "h", Value: []byte{}}, {Key: "\xff", Value: []byte{0xfe}}, {},
	}
	return []*kgo.Record{
		{Key: []byte("k\xff"), Value: []byte("\x00\x00\x00\x00\x01\n\x82"), Headers: headers,
			Timestamp: time.UnixMilli(5)},
		{Key: []byte{}, Value: nil, Timestamp: time.UnixMilli(-1)},
		{Key: nil, Value: []byte{}, Partition: 1, Timestamp: time.UnixMilli(1_800_000_000_000_000)},
		{Key: []byte(`{"base64":"AA=="}`), Value: []byte("\ufeffa\r\n\u2028\ufffd"), Partition: 1},
		{Key: []byte("long"), Value: bytes.Repeat([]byte{1}, 900_000)},
	}
}

func numbered(from, to, partitions, size int) (records []*kgo.Record) {
	for n := from; n < to; n++ {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, n%20), Partition: int32(n % 20 % partitions),
			Value: fmt.Appendf(nil, `{"n":%d,"pad":"%*s"}`, n, size, "")})
	}
	return records
}

func TestACopyIsExactAndHappensOnce(t *testing.T) {
	b, other := startBroker(t), startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "-p", "2", "-c", "retention.ms=-1")
	b.produce(t, "from", oddRecords())
	txn := b.connect(t, kgo.TransactionalID("txn"), kgo.DefaultProduceTopic("from"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		if err := txn.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := txn.ProduceSync(t.Context(), numbered(0, 1200, 2, 10)...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := txn.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	out := b.ottla(t, "", "topic", "copy", "from", "to")
	if !strings.Contains(out, "with 2 partitions, retention.ms=-1.") || !strings.Contains(out, "Copied 1205 records") {
		t.Error(out)
	}
	b.ottla(t, "", "topic", "copy", "from", "from", "--to", other.address)
	out = b.ottla(t, "", "topic", "copy", "from", "to")
	group := regexp.MustCompile(`Nothing was copied.*"ottla group delete (to\.copy-\w+)"`).FindStringSubmatch(out)
	if group == nil {
		t.Fatal(out)
	}
	want := b.dump(t, "from", "--isolation", "read_committed")
	if !slices.Equal(b.dump(t, "to"), want) || !slices.Equal(other.dump(t, "from"), want) {
		t.Error("the copies differ from the source")
	}

	b.ottla(t, "", "topic", "alter", "to", "-p", "3")
	if out := b.ottla(t, "", "group", "describe", group[1]); strings.Contains(out, " to ") {
		t.Errorf("the progress looks like a consumer: %s", out)
	}
	b.ottla(t, "", "topic", "create", "stamped", "-p", "2", "-c", "message.timestamp.type=LogAppendTime")
	b.ottla(t, "", "topic", "create", "small", "-p", "2", "-c", "max.message.bytes=2000")
	b.refuses(t, "topic copy from from --to "+b.address, "to itself")
	b.refuses(t, "topic copy from to -p 0", "give --partitioner")
	b.refuses(t, "topic copy from to --partitioner java", "--append")
	b.refuses(t, "topic copy from stamped", "would replace the records' timestamps")
	b.refuses(t, "topic copy from small", "offset 2 of partition 0 is too large")
	b.ottla(t, "", "topic", "alter", "small", "--set", "max.message.bytes=1000000")
	b.ottla(t, "", "topic", "copy", "from", "small")
	if !slices.Equal(b.dump(t, "small"), want) {
		t.Error("the copy differs after a record was too large")
	}

	b.ottla(t, "", "topic", "create", "wide", "-p", "5")
	b.ottla(t, "", "topic", "copy", "from", "wide", "--partitioner", "sarama", "--filter", "value.n >= 1199")
	got := b.dump(t, "wide")
	if len(got) != 1 || !strings.HasPrefix(got[0], fmt.Sprint(partitioner.Sarama.Partition([]byte("19"), 5), " ")) {
		t.Errorf("the filtered copy has %q", got)
	}

	b.ottla(t, "", "topic", "delete", "from", "--purge")
	b.ottla(t, "", "topic", "create", "from", "-p", "2")
	b.refuses(t, "topic copy from to", "topic from was replaced")
	b.ottla(t, "", "group", "delete", group[1])
	b.ottla(t, "", "topic", "copy", "from", "to", "--append", "--partitioner", "java")
}

// dyingConn ends a run as kill -9 does, right after it has sent a number of requests that change something.
type dyingConn struct {
	net.Conn
	left *atomic.Int32
	kill func()
}

func (c dyingConn) Write(b []byte) (int, error) {
	left := c.left.Load()
	if key := kmsg.Key(binary.BigEndian.Uint16(b[4:])); key == kmsg.Produce || key == kmsg.EndTxn {
		left = c.left.Add(-1) + 1
	}
	if left <= 0 {
		c.kill()
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// copyFor runs a copy that is killed after some requests. It reports whether the copy has ended before that.
func (b broker) copyFor(t *testing.T, requests int, spec topiccopy.Spec) (ended bool, _ error) {
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	left := new(atomic.Int32)
	left.Store(int32(requests))
	dial := func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, to)
		return dyingConn{conn, left, kill}, err
	}
	cl := b.connect(t, kgo.WithContext(ctx), kgo.Dialer(dial))
	defer cl.Close()
	spans, err := admin.Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), spec.From, nil)
	if err != nil {
		t.Fatal(err)
	}
	spec.Source, spec.Target, spec.Spans, spec.Note = cl, cl, spans, func(string) {}
	if spec.Report == nil {
		spec.Report = func(topiccopy.Status) {}
	}
	_, err = topiccopy.Run(ctx, ctx, spec)
	return ctx.Err() == nil, err
}

func TestAKilledCopyRepeatsNothing(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "whole", "-p", "2")
	for n := 0; n < 9000; n += 1500 { // large batches pass as they are, and small ones are merged
		b.produce(t, "from", numbered(n, n+1400, 2, 20), kgo.ProducerLinger(50*time.Millisecond))
		b.produce(t, "from", numbered(n+1400, n+1500, 2, 20))
	}
	b.ottla(t, "", "topic", "create", "small", "-p", "2", "-c", "max.message.bytes=8000")
	b.ottla(t, "", "topic", "create", "spread", "-p", "3", "-c", "max.message.bytes=8000")
	byKey := func(topic string) map[string][]string {
		records := map[string][]string{}
		for _, line := range b.dump(t, topic) {
			key := strings.Split(line, ",")[1]
			records[key] = append(records[key], line[2:])
		}
		return records
	}
	want := byKey("from")
	for _, spec := range []topiccopy.Spec{{To: "whole"}, {To: "small"}, {To: "spread", Partitioner: partitioner.Java}} {
		spec.From = "from"
		kills := 0
		for ; ; kills++ {
			if ended, err := b.copyFor(t, 1+kills, spec); ended && err != nil {
				t.Fatal(err)
			} else if ended {
				break
			}
		}
		got := byKey(spec.To)
		for key := range want {
			if kills < 4 || !slices.Equal(got[key], want[key]) {
				t.Fatalf("after %d kills, %s has %d records with %s, want %d", kills, spec.To, len(got[key]), key,
					len(want[key]))
			}
		}
	}
}

func TestACopyGoesOnAfterItsTopicsHaveLostRecords(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "compacted", "trimmed", "late", "-c", "max.message.bytes=2000")
	b.produce(t, "from", numbered(0, 300, 1, 20), kgo.ProducerBatchMaxBytes(1500))
	all := b.dump(t, "from")
	interrupt := func(to string) (spec topiccopy.Spec, written int) {
		spec = topiccopy.Spec{From: "from", To: to}
		if ended, err := b.copyFor(t, 5, spec); ended {
			t.Fatalf("the copy has ended too early: %v", err)
		}
		return spec, len(b.dump(t, to))
	}

	// To the copy, a filter that begins to drop records looks like compaction of the source.
	spec, written := interrupt("compacted")
	spec.NewFilter = func(time.Time) (topiccopy.Filter, error) {
		return func(r *kgo.Record) (bool, error) {
			return r.Offset%2 == 1 && (r.Offset < 150 || r.Offset > 250), nil
		}, nil
	}
	if _, err := b.copyFor(t, 1000, spec); err != nil {
		t.Fatal(err)
	}
	got, next := b.dump(t, "compacted"), 0
	for n, line := range all {
		if next < len(got) && got[next] == line {
			next++
		} else if n < written || n%2 == 1 && (n < 150 || n > 250) {
			t.Fatalf("record %d is missing", n)
		}
	}
	if next != len(got) {
		t.Errorf("record %d of the target is a duplicate, or out of order", next)
	}

	spec, _ = interrupt("trimmed")
	b.ottla(t, "", "topic", "trim", "trimmed", "--all", "--yes")
	if _, err := b.copyFor(t, 1000, spec); err != nil {
		t.Fatal(err)
	}
	ends, err := kadm.NewClient(b.connect(t)).ListEndOffsets(t.Context(), "trimmed")
	if err != nil || ends["trimmed"][0].Offset != 300 {
		t.Errorf("the trimmed target ends at %v, %v", ends, err)
	}

	spec, _ = interrupt("late")
	b.ottla(t, "", "topic", "trim", "from", "--before-offset", "200", "--yes")
	if _, err := b.copyFor(t, 1000, spec); err == nil || !strings.Contains(err.Error(), "incomplete") {
		t.Errorf("after the source has deleted records: %v", err)
	}
	if got := b.dump(t, "late"); len(got) < 100 || !slices.Equal(got[len(got)-100:], all[200:]) {
		t.Errorf("the copy has %d records, and not the source's last ones", len(got))
	}
}

func TestACopyFollowsUntilAnotherRunTakesOver(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "to")
	totals, ended := make(chan int64, 10_000), make(chan error, 1)
	spec := topiccopy.Spec{From: "from", To: "to", AllPartitions: true}
	following := spec
	following.Follow, following.Report = true, func(s topiccopy.Status) { totals <- s.Total }
	go func() {
		_, err := b.copyFor(t, 1000, following)
		ended <- err
	}()
	await := func(total int64) {
		for got := int64(-1); got != total; {
			select {
			case got = <-totals:
			case err := <-ended:
				t.Fatal(err)
			}
		}
	}
	await(0)
	b.ottla(t, "", "topic", "alter", "to", "-p", "2")
	b.ottla(t, "", "topic", "alter", "from", "-p", "2")
	b.produce(t, "from", numbered(0, 40, 2, 0))
	await(40)
	if _, err := b.copyFor(t, 1000, spec); err != nil {
		t.Fatal(err)
	}
	want := b.dump(t, "from")
	b.produce(t, "from", numbered(40, 41, 1, 0))
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "taken over") {
		t.Errorf("the first run has ended with %v", err)
	}
	if got := b.dump(t, "to"); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
