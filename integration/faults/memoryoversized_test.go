//go:build faults

package faults

import (
	"bytes"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const oversizedBytes = 250 << 20

// oversized is one shape of batch, with a topic for each feature that decompresses it.
type oversized struct {
	name    string
	batch   []byte
	records int
	waits   bool // queues cannot read it under the limit

	queue *sqsQueue
}

func oversizedBatchesUnderMemoryLimit(r *rig) {
	shapes := []*oversized{
		{name: "many", records: 1000, batch: expiringBatch(batch.Zstd, 1000, oversizedBytes)},
		{name: "huge", records: 1, batch: expiringBatch(batch.Zstd, 1, oversizedBytes), waits: true},
		{name: "segment", records: 500, batch: r.inOneZstdSegment(expiringBatch(batch.None, 500, oversizedBytes)),
			waits: true},
	}
	n := r.startedInCgroup(append([]string{
		"ottla.storage.url=file://" + filepath.Join(r.dir, "store"), "log.cleaner.backoff.ms=500",
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0", "ottla.sqs=on",
	}, shareSettings...))
	if health := n.command("cluster", "health", "--output", "json"); bytes.Contains(health, []byte("memory_low")) {
		r.Fatalf("a new node lacks memory: %s", health)
	}
	var topics []*loadedTopic
	for _, s := range shapes {
		topics = append(topics, s.store(n)...)
	}
	verify := func() {
		n.command("storage", "flush", "--timeout", "2m")
		for _, s := range shapes {
			s.verifyTable(n)
		}
		for _, t := range topics {
			t.verify(0)
		}
	}

	for _, s := range shapes {
		s.awaitCompaction(n)
		s.verifyQueuesUnderLimit(n)
	}
	verify()
	n.awaitOutput("cluster health --output json", "memory_low")
	n.stop()

	n.wrapper = nil
	n.mustStart()
	for _, s := range shapes {
		s.awaitMessages(3)
		s.awaitLetters(n, 0, s.records, s.records+1)
	}
	verify()
	n.stop()
}

// expiringBatch builds a batch whose values have so many bytes in all. Its last record expires at once in a queue
// with TTLs. Batches of the same size have the same keys.
func expiringBatch(codec batch.Codec, records, size int) []byte {
	b, value := batch.NewBuilder(), bytes.Repeat([]byte("a"), size/records)
	b.Codec = codec
	for i := range records {
		var headers []batch.RecordHeader
		if i == records-1 {
			headers = append(headers, batch.RecordHeader{Key: "ottla.ttl.ms", Value: []byte("1")})
		}
		b.Add(time.Now().UnixMilli(), []byte(strconv.Itoa(size+i)), value, headers...)
	}
	return b.Build(nil)
}

// store creates the topics. Each gets the batch between two small records that have the same key.
func (s *oversized) store(n *node) (topics []*loadedTopic) {
	for _, kind := range []string{"table", "compacted", "sqs", "expiring"} {
		t := &loadedTopic{name: kind + "-" + s.name, from: n, to: n, compacted: kind == "compacted"}
		configs := "ottla.validation header"
		if kind == "table" {
			configs += " ottla.iceberg.mode key_value remote.storage.enable true local.retention.ms 1000"
		}
		small := expiringBatch(batch.None, 1, 1)
		batches := [][]byte{small, s.batch, small}
		if t.compacted { // the last batch rolls the segment
			configs += " segment.bytes 1048576"
			batches = append(batches, expiringBatch(batch.None, 1, 1023<<10))
		}
		n.topic(t.name, 1, strings.Fields(configs)...)
		for _, b := range batches {
			base, err := n.produce(t.name, 0, b)
			n.rig.must(err, "produce to %s", t.name)
			n.rig.must(t.acknowledged(b, base), "parse the batch")
		}
		topics = append(topics, t)
	}
	// Compaction starts only now, because a compacted topic decompresses each produced batch to check its keys.
	n.command("topic", "alter", "compacted-"+s.name, "--set", "cleanup.policy=compact")
	n.command("queue", "create", "expiring-"+s.name, "--ttl")
	// The filter passes only the last record of each batch, which keeps the case short.
	n.command("queue", "create", "sqs-"+s.name, "--filter", "ottla.ttl.ms IS NOT NULL", "--ttl=false")
	s.queue = n.sqsQueue("sqs-" + s.name)
	return topics
}

// verifyTable expects a row for each record, or one row in the side table for a batch that the node cannot read.
func (s *oversized) verifyTable(n *node) {
	want := tableRows{Rows: int64(s.records) + 2}
	if s.waits {
		want = tableRows{Rows: 2, Rejected: 1}
	}
	if got := n.tableRows("table-" + s.name); len(got) != 1 || got[0] != want {
		n.rig.Errorf("table-%s has %+v, want %+v", s.name, got, want)
	}
}

// awaitCompaction waits until the first record is gone. For that, the cleaner must get past the oversized batch.
func (s *oversized) awaitCompaction(n *node) {
	topic := "compacted-" + s.name
	conn, err := n.raw()
	n.rig.must(err, "dial")
	var left map[protocol.Offset]int
	err = poll("compaction", func() bool {
		left = map[protocol.Offset]int{}
		_, err := (&loadedTopic{name: topic}).fetch(conn, 0, func(h batch.Header) { left[h.BaseOffset] = int(h.Count) })
		n.rig.must(err, "read %s", topic)
		return left[0] == 0 && left[1] == s.records
	})
	n.rig.must(err, "the batches of %s have %v records", topic, left)
}

func (s *oversized) verifyQueuesUnderLimit(n *node) {
	if !s.waits {
		s.awaitMessages(3)
		s.awaitLetters(n, 0, s.records, s.records+1)
		return
	}
	s.awaitMessages(1)
	s.awaitLetters(n, 0)
	var out struct{ Messages []struct{ MessageID string } }
	if err := s.queue.api.call(n, "ReceiveMessage", sqsFields{}, &out); err != nil || len(out.Messages) > 0 {
		n.rig.Fatalf("sqs-%s did not wait: %v, %v", s.name, out, err)
	}
	warned := func() bool { return n.logged("group=sqs-"+s.name, "memory limit") }
	n.rig.must(poll("the warning", warned), "sqs-%s", s.name)
	n.awaitOutput("queue explain sqs-"+s.name, "lacks the memory")
}

// awaitMessages receives until so many different messages have arrived since the start of the case.
func (s *oversized) awaitMessages(want int) {
	var got int
	err := poll("messages", func() bool {
		s.queue.api.must(s.queue.receive(), "receive from sqs-%s", s.name)
		got = 0
		for range s.queue.received.Range {
			got++
		}
		return got >= want
	})
	s.queue.api.must(err, "sqs-%s delivered %d of %d", s.name, got, want)
}

// awaitLetters waits for the dead letters of some offsets. Each must hold its record.
func (s *oversized) awaitLetters(n *node, offsets ...int) {
	r, topic := n.rig, "dlq.expiring-"+s.name
	copied, next := map[string]bool{}, int64(0)
	note := func(letter *batch.Record) bool {
		for key, value := range letter.Headers.All() {
			if string(key) == queueheader.DeadLetterOffset {
				copied[string(value)] = len(letter.Value) > 0
			}
		}
		next = int64(letter.Offset) + 1
		return true
	}
	for _, offset := range offsets {
		r.must(poll("the dead letter", func() bool {
			b, err := n.fetch(topic, 0, next)
			r.must(err, "read %s", topic)
			if len(b) > 0 {
				r.must(batch.Visit(b, batch.MaxDecompressed, note), "decode %s", topic)
			}
			_, arrived := copied[strconv.Itoa(offset)]
			return arrived
		}), "offset %d in %s", offset, topic)
		if !copied[strconv.Itoa(offset)] {
			r.Errorf("%s has no copy of offset %d", topic, offset)
		}
	}
}
