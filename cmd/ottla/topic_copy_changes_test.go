package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/topiccopy"
)

func TestACopyKeepsTheMeaningOfSchemaIDs(t *testing.T) {
	b, same, other, empty := startBroker(t), startBroker(t), startBroker(t), startBroker(t)
	b.says(t, `"int"`, "schema register values-value - --type avro")
	same.says(t, `"int"`, "schema register values-value - --type avro")
	other.says(t, `{"type":"enum","name":"E","symbols":["A","B"]}`, "schema register e - --type avro")
	b.says(t, "", "topic create values headers binary")
	id := []byte{0, 0, 0, 0, 1}
	var large []*kgo.Record // its batch passes as it is
	for range 600 {
		large = append(large, &kgo.Record{Value: append(id[:5:5], 2)})
	}
	b.produce(t, "values", large, kgo.ProducerLinger(50*time.Millisecond))
	b.produce(t, "headers", []*kgo.Record{
		{Key: []byte{2}, Headers: []kgo.RecordHeader{{Key: "__key_schema_id", Value: id}}},
	})
	b.produce(t, "binary", []*kgo.Record{{Key: append(id[:5:5], 9, 9, 9), Value: []byte{0, 0, 0, 7, 7, 7}}})
	for _, topic := range []string{"values", "headers"} {
		line := "topic copy " + topic + " " + topic + " --to "
		b.refuses(t, line+other.address, "lacks or uses for another schema")
		b.refuses(t, line+empty.address, "lacks or uses for another schema")
		b.says(t, "", line+same.address, "Copied")
		if got := other.dump(t, topic); len(got) > 0 {
			t.Errorf("a refused copy has written %q", got)
		}
	}
	b.says(t, "", "topic copy binary binary --to "+other.address, "Copied 1 record")
	empty.says(t, `"int"`, "schema register values-value - --type avro")
	b.says(t, "", "topic copy values values --to "+empty.address, "Copied 600 records")
}

func TestACopyGoesOnAfterCompaction(t *testing.T) {
	b := startBrokerWith(t, map[string]string{
		"log.cleaner.backoff.ms": "20", "producer.id.expiration.check.interval.ms": "20",
	})
	const small = " -c max.message.bytes=2000"
	b.says(t, "", "topic create from to forgetful -c cleanup.policy=compact"+small)
	b.says(t, "", "topic create late stale"+small)
	b.produce(t, "from", numbered(0, 300, 1, 20), kgo.ProducerBatchMaxBytes(1500))
	interrupt := func(to string) topiccopy.Spec {
		spec := topiccopy.Spec{From: "from", To: to}
		if ended, err := b.copyFor(t, 5, spec); ended {
			t.Fatalf("the copy has ended too early: %v", err)
		}
		return spec
	}
	resume := func(spec topiccopy.Spec) {
		if _, err := b.copyFor(t, 1000, spec); err != nil {
			t.Fatal(err)
		}
	}
	await := func(what string, done func() bool) {
		for deadline := time.Now().Add(time.Minute); !done(); {
			if time.Now().After(deadline) {
				t.Fatalf("no %s within a minute", what)
			}
		}
	}
	// overwrite gives each key a new value, and waits until no other is left.
	overwrite := func(topic string) {
		b.produce(t, topic, numbered(300, 320, 1, 0))
		b.says(t, "", "topic alter "+topic+" --set max.compaction.lag.ms=1")
		await("compaction", func() bool { return len(b.dump(t, topic)) <= 20 })
		b.says(t, "", "topic alter "+topic+" --set max.compaction.lag.ms=100000000")
	}

	spec := interrupt("to")
	written := len(b.dump(t, "to"))
	overwrite("to")
	resume(spec)
	got := b.dump(t, "to")[20:]
	if all := b.dump(t, "from"); len(got) == 0 || len(got) > 300-written || !slices.Equal(got, all[300-len(got):]) {
		t.Errorf("after %d of 300 records, the copy has added %d", written, len(got))
	}

	late, stale, forgetful := interrupt("late"), interrupt("stale"), interrupt("forgetful")
	b.says(t, "", "config set cluster producer.id.expiration.ms=1")
	adm := kadm.NewClient(b.connect(t))
	await("expiry of the producer", func() bool {
		described, err := adm.DescribeProducers(t.Context(), kadm.TopicsSet{"forgetful": {0: {}}})
		return err == nil && len(described.SortedProducers()) == 0
	})
	overwrite("forgetful")
	if _, err := b.copyFor(t, 1000, forgetful); err == nil || !strings.Contains(err.Error(), "cannot tell") {
		t.Errorf("after the target has lost every trace of the copy: %v", err)
	}

	overwrite("from")
	resume(late)
	if got := b.dump(t, "late"); !slices.Equal(got[len(got)-20:], b.dump(t, "from")) {
		t.Error("the copy lacks the records that have replaced those before its end")
	}
	b.says(t, "", "topic alter from --set delete.retention.ms=0")
	_, err := b.copyFor(t, 1000, stale)
	if err == nil || !strings.Contains(err.Error(), "could keep keys") {
		t.Errorf("after tombstones may have expired: %v", err)
	}
}

func TestACopyDoesNotBeginAgainInAReplacedTarget(t *testing.T) {
	b := startBroker(t)
	b.says(t, "a\n", "produce from")
	b.says(t, "", "topic copy from to --append", "Copied 1 record")
	b.says(t, "", "topic delete to")
	b.says(t, "a\n", "produce to")
	b.refuses(t, "topic copy from to --append", "topic to was replaced")
	b.says(t, "", "topic delete to")
	b.says(t, "", "topic copy from to --append", "Copied 1 record")
}
