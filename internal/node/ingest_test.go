package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Where a record has gone. Any other outcome is the name of an error.
const (
	inLog    = "log"
	inStore  = "store"
	atSource = "source"
	refused  = "POLICY_VIOLATION"
)

// A redrive is a Kafka client, and a move task sends as SQS does.
func TestEveryWriterKeepsTheRulesOfEveryKindOfTopic(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		w := newWriteRig(c)
		for _, row := range []struct {
			topic         string
			prepare       func(topic string)
			want, wantSQS string
		}{
			{"plain", w.create(), inLog, inLog},
			{"tiered", w.create("remote.storage.enable", "true"), inLog, inLog},
			{"diskless", w.create(config.DisklessEnable, "true"), inStore, inStore},
			{"formerly", w.create(config.DisklessEnable, "true"), inStore, inStore},
			{"formerly", w.alter(config.DisklessEnable, "false"), inLog, inLog},
			{"checked", w.create(config.ConfluentValueValidation, "true"), "INVALID_RECORD", "INVALID_RECORD"},
			{"checked", w.alter(config.DisklessEnable, "true"), "INVALID_RECORD", "INVALID_RECORD"},
			{"small", w.create("max.message.bytes", "500"), "MESSAGE_TOO_LARGE", "MESSAGE_TOO_LARGE"},
			{"__ottla_objects", func(string) {}, "INVALID_TOPIC_EXCEPTION", "INVALID_TOPIC_EXCEPTION"},
			{"copy", w.mirror(api.Create), refused, refused},
			{"copy", w.mirror(api.Forward), atSource, refused}, // the source would not find SQS's duplicates
			{"copy", w.mirror(api.Promote), inLog, inLog},
			{"tiered", w.supersede, refused, refused},
			{"diskless", func(string) {}, refused, refused},
			{"plain", func(string) {}, inLog, inLog},
		} {
			row.prepare(row.topic)
			time.Sleep(30 * time.Second)
			w.expect("Produce", row.topic, row.want, func(value string) error {
				return w.client.ProduceSync(c.Context(), &kgo.Record{Topic: row.topic, Value: []byte(value)}).FirstErr()
			})
			for i, n := range w.nodes {
				at := fmt.Sprintf(" (local leader: %t)", n == w.leader(row.topic))
				w.expect("SQS"+at, row.topic, row.wantSQS, func(value string) error {
					return sendFIFO(n, row.topic, value)[0].Err
				})
				w.expect("a dead letter"+at, row.topic, row.want, func(value string) error {
					return w.letters[i].Produce(c.Context(), protocol.TopicPartition{Topic: row.topic}, batchWith(value))
				})
				w.expect("REST"+at, row.topic, row.want, func(value string) error {
					return refusalIn(w.rest[i].call("POST /topics/"+row.topic+"/records", value))
				})
			}
		}
	})
}

// writeRig is two brokers, and another cluster for them to mirror. Each topic has one partition.
type writeRig struct {
	storageTestCluster
	nodes   []*Node
	letters []deadLetterLogs // of each node
	rest    []restClient     // likewise
	source  *Node
	client  *kgo.Client
	writes  int
}

func newWriteRig(c storageTestCluster) *writeRig {
	w := &writeRig{storageTestCluster: c}
	for i := range 2 {
		n := c.start(i, "file:///shared")
		w.nodes, w.letters = append(w.nodes, n), append(w.letters, n.newDeadLetterLogs())
		w.rest = append(w.rest, c.serveREST(i, n))
	}
	var err error
	w.source, err = Start(c.Context(), Config{
		Data: "/data", FS: vfs.NewMem(), Listen: lagHost(9) + ":9092", Logger: slog.New(slog.DiscardHandler),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
	})
	c.check(err)
	c.Cleanup(func() { c.stop(w.source) })
	time.Sleep(30 * time.Second)
	_, err = kadm.NewClient(w.connect(9)).CreateTopic(c.Context(), 1, 1, nil, "copy")
	c.check(err)
	w.client = w.connect(0)
	return w
}

func (w *writeRig) connect(host int) *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(host)+":9092"), kgo.Dialer(w.network.Dial),
		kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout))
	w.check(err)
	w.Cleanup(cl.Close)
	return cl
}

// create takes no config, or a name and a value.
func (w *writeRig) create(setting ...string) func(string) {
	return func(topic string) {
		configs := map[string]*string{}
		if len(setting) > 0 {
			configs[setting[0]] = &setting[1]
		}
		_, err := kadm.NewClient(w.client).CreateTopic(w.Context(), 1, 2, configs, topic)
		w.check(err)
	}
}

func (w *writeRig) alter(name, value string) func(string) {
	return func(topic string) {
		change := []kadm.AlterConfig{{Name: name, Value: &value}}
		altered, err := kadm.NewClient(w.client).AlterTopicConfigs(w.Context(), change, topic)
		w.check(err)
		w.check(altered[0].Err)
	}
}

func (w *writeRig) mirror(op api.Op) func(string) {
	return func(string) {
		req := api.Request{Op: op, Mirror: "m"}
		if op == api.Create {
			req.ID, req.Settings = protocol.ID{1}, &state.Settings{}
			req.Source = &state.Source{Brokers: []string{lagHost(9) + ":9092"}}
		}
		if resp, err := mirroradmin.AskMirror(w.Context(), w.client, req); err != nil || len(resp.Refused) > 0 {
			w.Fatalf("%s: %v, refused %+v", op, err, resp.Refused)
		}
	}
}

func (w *writeRig) supersede(string) {
	_, err := prefix.Claim(w.Context(), w.nodes[0].storage.Store.Bucket, 1, "another")
	w.check(err)
}

func (w *writeRig) leader(topic string) *Node {
	return w.nodes[w.nodes[0].metadata.Image().Topic(topic).Partitions[0].Leader-1]
}

// committed returns a partition's high watermark, and the bytes that its leader has on disk.
func (w *writeRig) committed(n *Node, topic string) (protocol.Offset, int64) {
	id := n.metadata.Image().Topic(topic).ID
	p, err := n.replicas.Leader(id, 0)
	w.check(err)
	l, _, err := n.replicas.ReplicaLog(id, 0)
	w.check(err)
	return p.Offsets().HighWatermark, l.Size()
}

// expect writes one record, which is larger than a pointer, and checks where it has gone.
func (w *writeRig) expect(writer, topic, want string, write func(value string) error) {
	w.writes++
	value := fmt.Sprint(w.writes, strings.Repeat("x", 1000))
	before, bytesBefore := w.committed(w.leader(topic), topic)
	sourceBefore, _ := w.committed(w.source, "copy")
	err := write(value)
	after, bytesAfter := w.committed(w.leader(topic), topic)
	sourceAfter, _ := w.committed(w.source, "copy")
	got := inLog
	switch {
	case err != nil && after == before && sourceAfter == sourceBefore:
		got = kerr.TypedErrorForCode(protocol.ErrorCode(err)).Message
	case err != nil || after != before+1:
		got = fmt.Sprintf("%d committed records", after-before)
	case sourceAfter == sourceBefore+1:
		got = atSource
	case bytesAfter-bytesBefore < int64(len(value)):
		got = inStore
	}
	if got != want {
		w.Errorf("%s to %s: got %s (%v), want %s", writer, topic, got, err, want)
	}
}

// refusalIn returns the Kafka error that an answer of the REST API stands for, or nil for status 200.
func refusalIn(answer string) error {
	cause := kerr.UnknownServerError
	switch status := answer[:3]; {
	case status == "200":
		return nil
	case status == "413":
		cause = kerr.MessageTooLarge
	case status == "422" && strings.Contains(answer, kerr.InvalidTopicException.Message):
		cause = kerr.InvalidTopicException
	case status == "422":
		cause = kerr.InvalidRecord
	case strings.Contains(answer, `"error_code":50002`) && !strings.Contains(answer, "may have been written"):
		cause = kerr.PolicyViolation
	}
	return protocol.Errorf(cause, "%s", answer)
}

func batchWith(value string) []byte {
	b := batch.NewBuilder()
	b.Add(time.Now().UnixMilli(), nil, []byte(value))
	return b.Build(nil)
}
