//go:build clients

package clients

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	acceptsDeadLetters = "errors.deadletterqueue.group.enable=true"
	copiesRecords      = "errors.deadletterqueue.copy.record.enable=true"
)

func deadLettersTo(topic string) string { return "errors.deadletterqueue.topic.name=" + topic }

func deadLetterCases() []rawCase {
	return []rawCase{
		{"dead letters: causes", deadLetterCauses}, {"dead letters: topic rules", deadLetterTopics},
		{"dead letters: partitions", deadLetterPartitions},
		{"dead letters: copies", func(x *exchange) { deadLetterCopies(x, "s-copies", numbered(2)) }},
		{"dead letters: copies of records with headers", func(x *exchange) {
			deadLetterCopies(x, "s-headers", numbered(2).with(func(b *batch) {
				b.records[1].headers = []kmsg.Header{{Key: "trace", Value: []byte("1")}}
			}))
		}},
	}
}

// deadLetters notes the records of partition 0 of a topic, once it has so many.
func (x *exchange) deadLetters(topic string, count int64) {
	x.awaitEnd(topic, count)
	p := &must[*kmsg.FetchResponse](x, 12, fetchOf(topic, [16]byte{}, 0)).Topics[0].Partitions[0]
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, p, kgo.DefaultDecompressor(), nil)
	said := fmt.Sprint("error: ", fetched.Err)
	for _, r := range fetched.Records {
		said += fmt.Sprintf("\n%d at %s: key %q (null: %v), value %q (null: %v)", r.Offset,
			x.known.time(r.Timestamp.UnixMilli()), r.Key, r.Key == nil, r.Value, r.Value == nil)
		for _, h := range r.Headers {
			said += fmt.Sprintf("\n  %s: %q", h.Key, h.Value)
		}
	}
	x.turns = append(x.turns, rawTurn{"the records of " + topic, said})
}

// deadLetterCauses ends one record in each way. A gap and an accepted record make no dead letter.
func deadLetterCauses(x *exchange) {
	const g, dlq = "s-causes", "dlq.causes"
	x.topic(dlq, 1, acceptsDeadLetters)
	m := x.queue(g, []string{
		fromEarliest, deadLettersTo(dlq), "share.delivery.count.limit=2", "share.record.lock.duration.ms=2000",
	}, numbered(3))
	m.fetch()
	m.acknowledge(ack(0, 2, ackGap, ackAccept, ackReject))
	x.awaitEnd(dlq, 1)
	for offset, end := range []func(int64){
		func(offset int64) { m.acknowledge(ack(offset, offset, ackRelease)) },
		func(int64) {}, // the lock expires
		func(int64) { m.fetch(inEpoch(shareSessionClose)) },
	} {
		x.fill(g, 0, numbered(1))
		m.fetch()
		m.acknowledge(ack(int64(3+offset), int64(3+offset), ackRelease))
		m.fetch()
		end(int64(3 + offset))
		x.awaitEnd(dlq, int64(2+offset))
	}
	x.deadLetters(dlq, 4)
	m.awaitLag(0)
	m.leave()
}

func deadLetterCopies(x *exchange, group string, b batch) {
	dlq := "dlq." + group
	x.topic(dlq, 1, acceptsDeadLetters)
	m := x.queue(group, []string{fromEarliest, deadLettersTo(dlq), copiesRecords}, b)
	m.fetch()
	m.acknowledge(ack(0, 1, ackReject))
	x.deadLetters(dlq, 2)
	m.awaitLag(0)
	m.leave()
}

// deadLetterPartitions shows which partition gets the dead letters of partition 0.
func deadLetterPartitions(x *exchange) {
	const dlq = "dlq.partitions"
	x.topic(dlq, 3, acceptsDeadLetters)
	m := x.queue("s-dlq-partitions", []string{fromEarliest, deadLettersTo(dlq)}, numbered(3))
	m.fetch()
	m.acknowledge(ack(0, 2, ackReject))
	x.deadLetters(dlq, 3)
	m.leave()
}

func deadLetterTopics(x *exchange) {
	x.topic("dlq.not-enabled", 1)
	x.topic("no-prefix", 1, acceptsDeadLetters)
	x.published("dlq.rules-prepared")
	for _, topic := range []string{"dlq.not-enabled", "no-prefix", "dlq.missing", "__dlq", "dlq.a/b", ""} {
		x.ask(1, alter(ofGroup, "s-rules", deadLettersTo(topic)))
	}
}
