package deadletter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/share/state"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

var key = state.Key{Group: "workers", TopicID: protocol.TopicID{1}, Partition: 4}

// broker implements Cluster and Logs for one source partition and one dead-letter topic.
type broker struct {
	t        *testing.T
	writer   *Writer
	registry *prometheus.Registry

	mu                   sync.Mutex
	group, static, topic map[string]string // topic is nil while the dead-letter topic is missing
	source               [][]byte
	refuse               func(b []byte) error
	unreadable           func(at protocol.Offset) error // may be nil
	letters              []string
	batches              int
}

func newBroker(t *testing.T) *broker {
	b := &broker{
		t: t, registry: prometheus.NewRegistry(), static: map[string]string{},
		group:  map[string]string{"errors.deadletterqueue.topic.name": "dlq.orders"},
		topic:  map[string]string{"errors.deadletterqueue.group.enable": "true"},
		refuse: func([]byte) error { return nil },
	}
	b.writer = NewWriter(Options{
		Cluster: b, Logs: b, Logger: slog.New(slog.DiscardHandler), Metrics: NewMetrics(b.registry),
	})
	t.Cleanup(b.writer.Close)
	return b
}

// change edits the broker while the writer waits.
func (b *broker) change(f func()) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *broker) GroupConfig(string) config.Values {
	b.mu.Lock()
	defer b.mu.Unlock()
	return config.Values{Static: b.static, Override: b.group}
}

func (b *broker) Topic(string) (Topic, bool) {
	return Topic{Partitions: 3, Config: config.Values{Override: b.topic}}, b.topic != nil
}

func (b *broker) TopicName(protocol.TopicID) (string, bool) { return "orders", true }

func (b *broker) CreateTopic(_ context.Context, t kmsg.CreateTopicsRequestTopic) error {
	b.topic = map[string]string{}
	for _, c := range t.Configs {
		b.topic[c.Name] = *c.Value
	}
	return nil
}

func (b *broker) ReadBatch(_ protocol.TopicIDPartition, at protocol.Offset) ([]byte, error) {
	if b.unreadable != nil {
		if err := b.unreadable(at); err != nil {
			return nil, err
		}
	}
	for _, raw := range b.source {
		var h batch.Header
		if err := batch.ParseHeader(raw, &h); err != nil || h.LastOffset() >= at {
			return raw, err
		}
	}
	return nil, nil
}

func (b *broker) Produce(_ context.Context, to protocol.TopicPartition, raw []byte) error {
	if to.String() != "dlq.orders-1" {
		b.t.Errorf("a letter of partition 4 went to %s", to)
	}
	if err := b.refuse(raw); err != nil {
		return err
	}
	b.batches++
	return batch.Visit(raw, batch.MaxDecompressed, func(r *batch.Record) bool {
		text := fmt.Sprintf("%s:%.5s(%d)", r.Key, r.Value, len(r.Value))
		for name, value := range r.Headers.All() {
			text += fmt.Sprintf(" %s=%s", bytes.TrimPrefix(name, []byte("__dlq.errors.")), value)
		}
		b.letters = append(b.letters, text)
		return true
	})
}

// store adds a source batch whose records have the key "k" and some headers.
func (b *broker) store(base protocol.Offset, values [][]byte, headers ...batch.RecordHeader) {
	b.group["errors.deadletterqueue.copy.record.enable"] = "true"
	builder := batch.NewBuilder()
	builder.BaseOffset, builder.Codec = base, batch.Snappy
	for _, v := range values {
		builder.Add(0, []byte("k"), v, headers...)
	}
	b.source = append(b.source, builder.Build(nil))
}

func (b *broker) write(ctx context.Context, ranges ...state.Range) <-chan error {
	result := make(chan error, 1)
	b.writer.Write(ctx, Letters{Key: key, Ranges: ranges}, func(err error) { result <- err })
	return result
}

func (b *broker) expect(result <-chan error, letters ...string) {
	b.t.Helper()
	if err := <-result; err != nil || !slices.Equal(b.letters, letters) {
		b.t.Fatalf("error %v, letters\n%s\nwant\n%s", err, strings.Join(b.letters, "\n"), strings.Join(letters, "\n"))
	}
}

func (b *broker) expectMetric(name string, want float64) {
	b.t.Helper()
	families, err := b.registry.Gather()
	for _, f := range families {
		if m := f.Metric[0]; f.GetName() == name && m.GetGauge().GetValue()+m.GetCounter().GetValue() == want {
			return
		}
	}
	b.t.Errorf("%s is not %v: %v %v", name, want, families, err)
}

func rejected(first, last protocol.Offset) state.Range {
	return state.Range{First: first, Last: last, DeliveryCount: 1, Cause: state.Rejected}
}

func position(offset int) string {
	return fmt.Sprintf(" topic=orders partition=4 offset=%d group=workers delivery.count=1"+
		" message=Offset rejected by client.", offset)
}

func omitted(offset int, why string) string {
	return ":(0)" + position(offset) + " " + OmittedHeader + "=" + why
}

func TestLettersHaveKafkasHeadersAndTexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		letter := func(offset, count int, message string) string {
			return fmt.Sprintf(":(0) topic=orders partition=4 offset=%d group=workers delivery.count=%d message=%s",
				offset, count, message)
		}
		const limit = "Offset delivery count exceeded the threshold."
		b.expect(b.write(t.Context(), rejected(0, 1),
			state.Range{First: 2, Last: 2, DeliveryCount: 2, Cause: state.DeliveryLimit},
			state.Range{First: 3, Last: 3, Cause: state.Expired},
			state.Range{First: 4, Last: 4, DeliveryCount: 4}, state.Range{First: 5, Last: 5, DeliveryCount: 5}),
			":(0)"+position(0), ":(0)"+position(1), letter(2, 2, limit), letter(3, 0, "Offset TTL expired."),
			letter(4, 4, "Offset rejected by client."), letter(5, 5, limit))
		b.expectMetric("ottla_queue_dead_lettered_records_total", 6)
	})
}

func TestACopyKeepsItsHeadersExceptThoseOfTiming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		var headers []batch.RecordHeader
		for _, name := range []string{"ottla.ttl.ms", "trace", "ottla.delay.ms", "ottla.deliver.at",
			"__dlq.errors.offset",
			"ottla.priority"} {
			headers = append(headers, batch.RecordHeader{Key: name, Value: []byte("7")})
		}
		b.store(0, [][]byte{[]byte("zero"), []byte("one"), []byte("two")}, headers...)
		b.expect(b.write(t.Context(), rejected(1, 1)), "k:one(3)"+position(1)+" trace=7 ottla.priority=7")
	})
}

func TestARemovedRecordStillGetsALetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.store(1, [][]byte{[]byte("one")})
		b.store(3, [][]byte{[]byte("three")})
		b.expect(b.write(t.Context(), rejected(0, 4)), omitted(0, omittedRemoved), "k:one(3)"+position(1),
			omitted(2, omittedRemoved), "k:three(5)"+position(3), omitted(4, omittedRemoved))
		b.expectMetric("ottla_queue_dead_letter_copies_omitted_total", 3)
	})
}

func TestALargeCopyIsCompressedOrElseOmitted(t *testing.T) {
	noise := make([]byte, 3000)
	for i := range noise {
		noise[i] = byte(rand.Uint32())
	}
	for _, leaderDecides := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(t)
			b.store(0, [][]byte{[]byte("small"), bytes.Repeat([]byte("a"), 3000), noise, []byte("last")})
			second := "k:aaaaa(3000)" + position(1)
			if b.topic["max.message.bytes"] = "2000"; leaderDecides {
				second, b.topic["max.message.bytes"] = omitted(1, omittedTooLarge), "100000"
			}
			b.refuse = func(raw []byte) error {
				if len(raw) > 2000 {
					return kerr.MessageTooLarge
				}
				return nil
			}
			b.expect(b.write(t.Context(), rejected(0, 3)),
				"k:small(5)"+position(0), second, omitted(2, omittedTooLarge), "k:last(4)"+position(3))
		})
	}
}

func TestALetterHoldsARecordThatOnlyCompressionHasLetIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.store(0, [][]byte{bytes.Repeat([]byte("a"), 20<<20)})
		b.refuse = func(raw []byte) error {
			if len(raw) > 2*len(b.source[0]) {
				t.Errorf("the letter of a batch of %d bytes has %d", len(b.source[0]), len(raw))
			}
			return nil
		}
		b.expect(b.write(t.Context(), rejected(0, 0)), "k:aaaaa(20971520)"+position(0))
	})
}

func TestLargeLettersAreWrittenOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.store(0, [][]byte{make([]byte, largeBytes)})
		underWay, proceed, results := make(chan struct{}, 2), make(chan struct{}), make(chan error, 2)
		b.refuse = func([]byte) error {
			underWay <- struct{}{}
			<-proceed
			return nil
		}
		for _, group := range []string{"a", "b"} {
			l := Letters{Key: state.Key{Group: group, Partition: key.Partition}, Ranges: []state.Range{rejected(0, 0)}}
			b.writer.Write(t.Context(), l, func(err error) { results <- err })
			synctest.Wait()
		}
		if len(underWay) != 1 {
			t.Errorf("%d letters are under way", len(underWay))
		}
		close(proceed)
		if first, second := <-results, <-results; first != nil || second != nil || len(b.letters) != 2 {
			t.Errorf("%d letters; errors %v and %v", len(b.letters), first, second)
		}
	})
}

func TestACopyIsMadeOnceItsTopicsLimitIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.store(0, [][]byte{[]byte("zero")})
		b.topic["max.message.bytes"] = "70" // too small even for a letter without a copy
		result := b.write(t.Context(), rejected(0, 0))
		b.change(func() { delete(b.topic, "max.message.bytes") })
		b.expect(result, "k:zero(4)"+position(0))
	})
}

func TestLettersWaitAndRaiseTheAlarmUntilTheCauseIsFixed(t *testing.T) {
	const name = "errors.deadletterqueue.topic.name"
	for reason, c := range map[string]struct{ spoil, fix func(b *broker) }{
		"does not exist": {
			func(b *broker) { b.topic = nil },
			func(b *broker) { b.static["errors.deadletterqueue.auto.create.topics.enable"] = "true" },
		},
		"does not accept dead letters": {
			func(b *broker) { clear(b.topic) },
			func(b *broker) { b.topic["errors.deadletterqueue.group.enable"] = "true" },
		},
		`does not start with "dead."`: {
			func(b *broker) { b.static[name+".prefix"] = "dead." },
			func(b *broker) { b.static[name+".prefix"] = "" },
		},
		`"orders-dead" does not start with`: { // a group cannot waive the prefix alone
			func(b *broker) { b.group[name], b.group["ottla.sqs.redrive.target"] = "orders-dead", "orders-dead:q" },
			func(b *broker) { b.group[name] = "dlq.orders" },
		},
		`"failures" does not start with`: { // nor can a topic
			func(b *broker) { b.group[name], b.topic["ottla.sqs.redrive.enable"] = "failures", "true" },
			func(b *broker) { b.group[name] = "dlq.orders" },
		},
		"must not start with '__'": {
			func(b *broker) { b.static[name+".prefix"], b.group[name] = "", "__consumer_offsets" },
			func(b *broker) { b.group[name] = "dlq.orders" },
		},
		"raise the topic's max.message.bytes": {
			func(b *broker) { b.topic["max.message.bytes"] = "70" },
			func(b *broker) { delete(b.topic, "max.message.bytes") },
		},
		"NOT_ENOUGH_REPLICAS": {
			func(b *broker) { b.refuse = func([]byte) error { return kerr.NotEnoughReplicas } },
			func(b *broker) { b.refuse = func([]byte) error { return nil } },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(t)
			c.spoil(b)
			result := b.write(t.Context(), rejected(7, 7))
			time.Sleep(2 * time.Minute)
			if got := b.writer.Stalled(key); len(result) > 0 || !strings.Contains(got, reason) {
				t.Fatalf("finished: %t, stalled by %q, want %q", len(result) > 0, got, reason)
			}
			b.expectMetric("ottla_queue_dead_letters_failing", 1)
			b.change(func() { c.fix(b) })
			b.expect(result, ":(0)"+position(7))
			b.expectMetric("ottla_queue_dead_letters_failing", 0)
		})
	}
}

func TestRequestsThatWaitShareABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		clear(b.topic)
		b.write(t.Context(), rejected(9, 9))
		synctest.Wait()
		b.write(t.Context(), rejected(2, 3))
		last := b.write(t.Context(), rejected(1, 2))
		b.change(func() { b.topic["errors.deadletterqueue.group.enable"] = "true" })
		b.expect(last, ":(0)"+position(9), ":(0)"+position(1), ":(0)"+position(2), ":(0)"+position(3))
		if b.batches != 2 {
			t.Errorf("%d batches, want 2", b.batches)
		}
	})
}

func TestAStalledWriteEndsWithItsLeadershipOrItsConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.topic = nil
		ctx, resign := context.WithCancel(t.Context())
		deposed, next := b.write(ctx, rejected(0, 0)), b.write(t.Context(), rejected(0, 0))
		time.Sleep(time.Minute)
		resign()
		if err := <-deposed; !errors.Is(err, context.Canceled) {
			t.Errorf("the deposed leader got %v", err)
		}
		b.change(func() { clear(b.group) })
		b.expect(next)
		b.expectMetric("ottla_queue_dead_letters_failing", 0)
	})
}

func TestARemovedRecordDoesNotHideTheLastCopyOfAnother(t *testing.T) {
	c := composer{
		job: &job{}, to: destination{copies: true, deletesSource: true, maxBytes: maxBatchBytes},
		builder: batch.NewBuilder(), rest: []state.Range{rejected(0, 1)},
	}
	c.omitUpTo(0, omittedUndecodable)
	c.omitUpTo(1, omittedRemoved)
	if c.checkLastCopies() == nil {
		t.Error("offset 0 would be deleted without a copy")
	}
}
