package importer_test

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/controller/kraft"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Timestamps of records: one that every finite retention has passed, and one that none has.
const (
	longAgo  = 1_000_000_000_000 // in 2001
	farAhead = 7_000_000_000_000 // in 2191
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// encoder writes one of Kafka's metadata records.
type encoder []byte

func record(kind, version byte) encoder    { return encoder{1, kind, version} }
func (e encoder) bytes(b ...byte) encoder  { return append(e, b...) }
func (e encoder) int32(v int32) encoder    { return binary.BigEndian.AppendUint32(e, uint32(v)) }
func (e encoder) id(v protocol.ID) encoder { return append(e, v[:]...) }
func (e encoder) string(s string) encoder {
	return append(binary.AppendUvarint(e, uint64(len(s))+1), s...)
}

func (e encoder) list(v ...int32) encoder {
	e = append(e, byte(len(v)+1))
	for _, n := range v {
		e = e.int32(n)
	}
	return e
}

// kafka builds the log directory of node 1 of a Kafka cluster, as a clean shutdown leaves it.
type kafka struct {
	t        *testing.T
	dir      string
	metadata []byte // the metadata log
	records  protocol.Offset
	options  ottla.ImportOptions
}

func newKafka(t *testing.T) *kafka {
	k := &kafka{t: t, dir: newLogDir(t)}
	must(t, checkpoint.WriteCleanShutdown(vfs.OS{}, k.dir, 1))
	k.options = ottla.ImportOptions{From: []string{k.dir}, Data: filepath.Join(t.TempDir(), "data"), Logger: quiet}
	return k
}

func newLogDir(t *testing.T) string {
	dir := t.TempDir()
	meta := checkpoint.Meta{ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ", NodeID: 1, DirectoryID: protocol.NewID()}
	must(t, checkpoint.WriteMeta(vfs.OS{}, dir, meta))
	return dir
}

func (k *kafka) write(name string, content []byte) {
	k.t.Helper()
	path := filepath.Join(k.dir, name)
	must(k.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(k.t, os.WriteFile(path, content, 0o644))
}

func (k *kafka) add(r encoder) {
	b := batch.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = k.records, 1
	b.Add(0, nil, r)
	k.metadata, k.records = b.Build(k.metadata), k.records+1
	k.write(filepath.Join(kraft.Folder, segment.Name(0, segment.LogSuffix)), k.metadata)
}

func topicID(name string) (id protocol.ID) {
	copy(id[:], name+"................")
	return id
}

// assign adds a topic with one partition, and no files.
func (k *kafka) assign(topic string, replicas, isr []int32) {
	k.add(record(2, 0).string(topic).id(topicID(topic)).bytes(0))
	k.add(record(3, 0).int32(0).id(topicID(topic)).list(replicas...).list(isr...).list().list().
		int32(isr[0]).int32(0).int32(0).bytes(0))
}

// topic adds a topic whose only replica is on the node, with one segment.
func (k *kafka) topic(name string, content []byte) {
	k.assign(name, []int32{1}, []int32{1})
	k.segment(name, 0, content)
}

func (k *kafka) segment(topic string, base protocol.Offset, content []byte) {
	name := filepath.Join(topic+"-0", segment.Name(base, segment.LogSuffix))
	k.write(name, content)
	must(k.t, os.Chtimes(filepath.Join(k.dir, name), time.Time{}, time.UnixMilli(longAgo)))
	must(k.t, checkpoint.WritePartition(vfs.OS{}, filepath.Join(k.dir, topic+"-0"), topicID(topic)))
}

func (k *kafka) config(scope config.Scope, resource, name, value string) {
	k.add(record(4, 0).bytes(byte(scope)).string(resource).string(name).string(value).bytes(0))
}

func (k *kafka) checkpoint(table, topic string, offset protocol.Offset) {
	offsets := map[protocol.TopicPartition]protocol.Offset{{Topic: topic}: offset}
	must(k.t, checkpoint.WriteOffsets(vfs.OS{}, k.dir, table, offsets))
}

// batches holds the offsets from up to to, one in each batch.
func batches(from, to protocol.Offset, timestamp int64) (out []byte) {
	for offset := from; offset < to; offset++ {
		b := batch.NewBuilder()
		b.BaseOffset, b.LeaderEpoch = offset, 0
		b.Add(timestamp, []byte("k"), []byte("v"))
		out = b.Build(out)
	}
	return out
}

// messages is batches in message format v0 or v1.
func messages(from, to protocol.Offset, magic byte) (out []byte) {
	for offset := from; offset < to; offset++ {
		body := encoder{magic, 0}
		if magic == 1 {
			body = binary.BigEndian.AppendUint64(body, farAhead)
		}
		body = body.int32(-1).int32(1).bytes('v')
		out = binary.BigEndian.AppendUint64(out, uint64(offset))
		out = encoder(out).int32(int32(4 + len(body))).int32(int32(crc32.ChecksumIEEE(body))).bytes(body...)
	}
	return out
}

func (k *kafka) imported() *ottla.Imported {
	k.t.Helper()
	done, err := ottla.Import(k.t.Context(), k.options)
	must(k.t, err)
	return done
}

// refused checks that the import fails with all the given words, and writes nothing.
func (k *kafka) refused(words ...string) {
	k.t.Helper()
	_, err := ottla.Import(k.t.Context(), k.options)
	if err == nil {
		k.t.Fatalf("imported; want a refusal with %q", words)
	}
	wantLine(k.t, strings.Split(err.Error(), "\n"), words...)
	if _, err := os.Stat(k.options.Data); !os.IsNotExist(err) {
		k.t.Errorf("the data directory is there after a refusal: %v", err)
	}
}

// forced checks that the import is refused with the given words, and that Force lists them as missing.
func (k *kafka) forced(words ...string) *ottla.Imported {
	k.t.Helper()
	k.refused(words...)
	k.options.Force = true
	done := k.imported()
	wantLine(k.t, done.Missing, words...)
	return done
}

func hasLine(lines []string, words ...string) bool {
	return slices.ContainsFunc(lines, func(line string) bool {
		return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) })
	})
}

func wantLine(t *testing.T, lines []string, words ...string) {
	t.Helper()
	if !hasLine(lines, words...) {
		t.Errorf("no line has %q:\n%s", words, strings.Join(lines, "\n"))
	}
}

// node is ottla on the imported directory.
type node struct {
	t       *testing.T
	address string
	client  *kgo.Client
}

func (k *kafka) serve(properties map[string]string) *node {
	k.t.Helper()
	started, err := ottla.Start(k.t.Context(),
		ottla.Config{Data: k.options.Data, Listen: "127.0.0.1:0", Logger: quiet, Properties: properties})
	must(k.t, err)
	k.t.Cleanup(func() { must(k.t, started.Close(context.Background())) })
	n := &node{t: k.t, address: started.Addr().String()}
	n.client, err = kgo.NewClient(kgo.SeedBrokers(n.address))
	must(k.t, err)
	k.t.Cleanup(n.client.Close)
	return n
}

func (n *node) wantConfig(topic, name, want string) {
	n.t.Helper()
	described, err := kadm.NewClient(n.client).DescribeTopicConfigs(n.t.Context(), topic)
	must(n.t, err)
	must(n.t, described[0].Err)
	at := slices.IndexFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == name })
	if got := described[0].Configs[at].MaybeValue(); got != want {
		n.t.Errorf("topic %s has %s=%s, want %s", topic, name, got, want)
	}
}

// wantOffsets checks that a topic holds exactly the offsets from up to to, and takes another record.
func (n *node) wantOffsets(topic string, from, to int64) {
	n.t.Helper()
	r := &kgo.Record{Topic: topic, Key: []byte("k")}
	must(n.t, n.client.ProduceSync(n.t.Context(), r).FirstErr())
	if r.Offset != to {
		n.t.Fatalf("topic %s goes on at offset %d, want %d", topic, r.Offset, to)
	}
	starts, err := kadm.NewClient(n.client).ListStartOffsets(n.t.Context(), topic)
	must(n.t, err)
	if start := starts[topic][0]; start.Offset != from {
		n.t.Fatalf("topic %s starts at %+v, want %d", topic, start, from)
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(n.address), kgo.ConsumeTopics(topic))
	must(n.t, err)
	defer consumer.Close()
	for next := from; next <= to; {
		fetches := consumer.PollFetches(n.t.Context())
		must(n.t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != next {
				n.t.Fatalf("read offset %d of topic %s, want %d", r.Offset, topic, next)
			}
			next++
		}
	}
}
