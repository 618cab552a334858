package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/txnclient"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// registerNote registers an Avro record of one string. Each doc makes another, compatible schema.
func (n *node) registerNote(t *testing.T, subject, doc string) int32 {
	t.Helper()
	text := `{"type":"record","name":"Note","doc":"` + doc + `","fields":[{"name":"text","type":"string"}]}`
	s, err := client.OverKafka(n.client(t)).Register(t.Context(),
		api.Schema{Subject: subject, Content: api.Content{Text: text}}, false)
	if err != nil {
		t.Fatal(err)
	}
	return *s.ID
}

func noteWith(id int32) []byte { return append(schema.AppendID(nil, id), "\x04ok"...) }

func batchAt(sequence protocol.Sequence) *batch.Builder {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, sequence
	return b
}

// expectProduce sends one batch to the topic t, without retries.
func (n *node) expectProduce(t *testing.T, want error, b *batch.Builder, values ...[]byte,
) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	b.Reset()
	for _, value := range values {
		b.Add(time.Now().UnixMilli(), nil, value)
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
	}}
	got := n.ask(t, req, 11).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); !errors.Is(err, want) {
		t.Fatalf("produce %q: got %v, want %v", values, err, want)
	}
	return got
}

func TestSchemaChecksFollowTheTopicsConfigs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := startBubbleNode(t, vfs.NewMem(), nil), batch.NewBuilder()
		n.topic(t, "t", 1, "ottla.validation", "header", config.ConfluentValueValidation, "true")
		n.expectProduce(t, kerr.InvalidRecord, b, noteWith(1)) // the registry has no topic yet
		good, foreign := noteWith(n.registerNote(t, "t-value", "a")), noteWith(n.registerNote(t, "u-value", "b"))
		truncated := good[:len(good)-1]
		for b.Codec = range batch.Zstd + 1 {
			got := n.expectProduce(t, kerr.InvalidRecord, b, good, foreign, nil, []byte("text")).ErrorRecords
			if len(got) != 2 || got[0].RelativeOffset != 1 || got[1].RelativeOffset != 3 ||
				!strings.Contains(*got[0].ErrorMessage, "not registered under subject t-value") {
				t.Errorf("%s: the refused records are %+v", b.Codec, got)
			}
		}
		n.expectEndOffset(t, "t", 0)
		n.expectProduce(t, nil, b, good, nil, truncated)

		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t", config.ValueValidation, "full")
		n.expectProduce(t, kerr.InvalidRecord, b, truncated)
		n.expectProduce(t, nil, b, good)

		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t",
			config.ValueValidation, "none", config.ConfluentValueValidation, "false", config.KeyValidation, "id")
		n.expectProduce(t, nil, b, foreign)
		err := n.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: good}).FirstErr()
		if !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("a key with the values' schema: %v", err)
		}
	})
}

func TestSchemaChecksAcceptTheRetryOfAStoredBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), nil)
		n.topic(t, "t", 1, config.ValueValidation, "id")
		note := noteWith(n.registerNote(t, "t-value", "a"))
		n.expectProduce(t, nil, batchAt(0), note)
		if _, err := client.OverKafka(n.client(t)).DeleteSubject(t.Context(), "t-value", false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(6 * time.Second)
		n.expectProduce(t, kerr.InvalidRecord, batchAt(1), note)
		if got := n.expectProduce(t, nil, batchAt(0), note); got.BaseOffset != 0 {
			t.Errorf("the retry is at offset %d", got.BaseOffset)
		}
		n.expectEndOffset(t, "t", 1)
	})
}

func TestSchemaChecksFollowAnAlias(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := startBubbleNode(t, vfs.NewMem(), nil), batch.NewBuilder()
		n.topic(t, "t", 1, config.ValueValidation, "full")
		n.registerNote(t, "other", "a")
		foreign := noteWith(n.registerNote(t, "other", "b"))
		for _, target := range []string{"notes", ":.eu:memos"} {
			var alias api.Config
			alias.Alias = target
			if err := client.OverKafka(n.client(t)).SetConfig(t.Context(), "t-value", alias); err != nil {
				t.Fatal(err)
			}
			time.Sleep(6 * time.Second)
			note := noteWith(n.registerNote(t, "t-value", target))
			n.expectProduce(t, nil, b, note)
			n.expectProduce(t, kerr.InvalidRecord, b, foreign)
			foreign = note
		}
	})
}

func TestTheRefusedRecordsInOneAnswerAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := startBubbleNode(t, vfs.NewMem(), nil), batch.NewBuilder()
		n.topic(t, "t", 1, config.ValueValidation, "id")
		for range 10_000 {
			b.Add(1, nil, []byte{})
		}
		batches := slices.Repeat([]kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}, 5)
		req := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: batches}}}
		got := n.ask(t, req, 11).(*kmsg.ProduceResponse).Topics[0].Partitions
		same(t, "listed of the first batch", len(got[0].ErrorRecords), 10_000)
		same(t, "listed of the last batch", len(got[4].ErrorRecords), 1)
	})
}

func TestSchemaChecksNeedOnlyWriteOnTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, root := startSecuredCluster(t)
		adm := root.admin(t)
		time.Sleep(5 * time.Second)
		_, topicErr := adm.CreateTopic(t.Context(), 3, 3, map[string]*string{config.ValueValidation: new("full")}, "t")
		_, userErr := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
			{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "her password"},
		})
		_, aclErr := adm.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("*").Topics("t").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
		same(t, "the errors", []error{topicErr, userErr, aclErr}, make([]error, 3))
		good, foreign := root.registerNote(t, "t-value", "a"), root.registerNote(t, "u-value", "b")
		time.Sleep(time.Second)

		alice := c.as("alice", "her password").client(t,
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordRetries(3))
		for partition := range int32(3) { // two of the leaders have to ask another node
			for id, want := range map[int32]error{good: nil, foreign: kerr.InvalidRecord} {
				note := &kgo.Record{Topic: "t", Partition: partition, Value: noteWith(id)}
				if err := alice.ProduceSync(t.Context(), note).FirstErr(); !errors.Is(err, want) {
					t.Errorf("id %d to partition %d: got %v, want %v", id, partition, err, want)
				}
			}
		}
	})
}

func TestSchemaChecksApplyInTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), map[string]string{"transaction.state.log.num.partitions": "1"})
		n.topic(t, "t", 1, config.ValueValidation, "full")
		good := noteWith(n.registerNote(t, "t-value", "a"))
		cl := n.client(t, kgo.TransactionalID("notes"), kgo.DefaultProduceTopic("t"))
		transact := func(value []byte, want error) {
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := cl.ProduceSync(t.Context(), kgo.SliceRecord(value)).FirstErr(); !errors.Is(err, want) {
				t.Fatalf("produce %q: got %v, want %v", value, err, want)
			}
			if err := txnclient.End(t.Context(), cl, want == nil); err != nil {
				t.Fatal(err)
			}
		}
		transact(good, nil)
		transact(noteWith(99), kerr.InvalidRecord)
		transact(good, nil)
		if got := readCommitted(t, n, "t", 2); len(got) != 2 || got[0] != string(good) || got[1] != string(good) {
			t.Errorf("committed: %q", got)
		}
	})
}

func TestSchemaChecksOutlastTheCoordinatorAndKeepTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(0, c.config(0))
		c.start(1, c.config(1, c.address(0)))
		c.start(2, c.config(2, c.address(0)))
		c.awaitHealthy(0)
		n := c.nodes[0]
		c.createOn(0, protocol.RegistryTopic, 3)
		c.createOn(0, "t", 1)
		n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "t", config.ValueValidation, "full")
		known, unknown := noteWith(n.registerNote(t, "t-value", "a")), noteWith(n.registerNote(t, "t-value", "b"))
		n.expectProduce(t, nil, batch.NewBuilder(), known)

		c.stopAll(2)
		time.Sleep(20 * time.Second)
		n.expectProduce(t, nil, batch.NewBuilder(), known)
		n.expectProduce(t, kerr.NotEnoughReplicas, batchAt(0), unknown)
		n.expectProduce(t, kerr.OutOfOrderSequenceNumber, batchAt(1), known)

		c.start(2, c.config(2, c.address(0)))
		time.Sleep(5 * time.Second)
		n.expectProduce(t, nil, batchAt(0), unknown)
		n.expectProduce(t, nil, batchAt(1), known)
		n.expectEndOffset(t, "t", 4)
	})
}

func TestNoClientChangesTheSchemasTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), nil)
		n.registerNote(t, "t-value", "a")
		cl := n.client(t, kgo.ClientID("__admin_client"))
		err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: protocol.RegistryTopic, Key: []byte("k")}).FirstErr()
		if !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("produce: %v", err)
		}
		before := kadm.OffsetsList{{Topic: protocol.RegistryTopic, At: 1}}.Offsets()
		if trimmed, err := kadm.NewClient(cl).DeleteRecords(t.Context(), before); err != nil || trimmed.Error() == nil {
			t.Errorf("trim: %+v, %v", trimmed, err)
		}
	})
}
