//go:build skew

package skew

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafkago"
	"ottla/log/batch"
)

// leavesEmptyBatches is a release whose cleaner keeps an empty batch at the end of every segment.
const leavesEmptyBatches = "5ca6ea7"

// The upgraded node gets no writes, and its cleaner does not run.
func TestKafkaGoReadsWhatAnEarlierReleaseCompacted(t *testing.T) {
	old := past(t, leavesEmptyBatches)
	now := present(t, old)
	n := newNode(t)
	n.startWithCleanerBackoff(old, "100")
	for _, kind := range kafkago.Producers {
		n.fillCompacted(kind)
	}
	for _, kind := range kafkago.Producers {
		n.awaitCompaction(string(kind))
	}
	n.stop()

	const never = "86400000"
	n.startWithCleanerBackoff(old, never)
	want := map[string][]kafkago.Record{}
	for _, kind := range kafkago.Producers {
		want[string(kind)] = n.storedRecords(string(kind))
	}
	n.stop()
	for topic := range want {
		if n.emptyBatches(topic) < 2 {
			t.Fatalf("%s left too few empty batches in %s for this test", old.name, topic)
		}
	}

	n.startWithCleanerBackoff(now, never)
	dial := func() (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", n.Address) }
	for topic, records := range want {
		if got := n.storedRecords(topic); !slices.Equal(got, records) {
			t.Errorf("%s: the %d records after the upgrade are not the %d before it", topic, len(got), len(records))
		}
		if err := kafkago.Check(dial, topic, records); err != nil {
			t.Error(err)
		}
	}
	n.stop()
	if out, err := exec.Command(now.binary, "log", "verify", n.Data).CombinedOutput(); err != nil {
		t.Errorf("ottla log verify: %v\n%s", err, out)
	}
}

func (n *node) startWithCleanerBackoff(b build, ms string) {
	n.t.Helper()
	n.join = []string{"--set", "log.cleaner.backoff.ms=" + ms}
	n.start(b)
}

// fillCompacted creates and fills a topic that is named after the kind of producer. It turns compaction
// on last, so that one cleaning sees all segments at their full size and merges none.
func (n *node) fillCompacted(kind kafkago.Producer) {
	n.t.Helper()
	cl := n.client()
	defer cl.Close()
	admin, topic := kadm.NewClient(cl), string(kind)
	configs := map[string]*string{"segment.bytes": new("1048576"), "min.cleanable.dirty.ratio": new("0.01")}
	if _, err := admin.CreateTopic(n.t.Context(), 1, 1, configs, topic); err != nil {
		n.t.Fatal(err)
	}
	if err := kafkago.Fill(n.t.Context(), topic, kind, kgo.SeedBrokers(n.Address)); err != nil {
		n.t.Fatal(err)
	}
	compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
	if r, err := admin.AlterTopicConfigs(n.t.Context(), compact, topic); err != nil || r[0].Err != nil {
		n.t.Fatalf("turn compaction on for %s: %v, %+v", topic, err, r)
	}
}

// storedRecords reads a topic with franz-go.
func (n *node) storedRecords(topic string) []kafkago.Record {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	cl := n.client()
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err != nil || ends.Error() != nil {
		n.t.Fatalf("list offsets of %s: %v, %v", topic, err, ends.Error())
	}
	records, err := kafkago.Reference(ctx, topic, ends[topic][0].Offset, kgo.SeedBrokers(n.Address))
	if err != nil {
		n.t.Fatal(err)
	}
	return records
}

// awaitCompaction waits until most values of the hot key are gone.
func (n *node) awaitCompaction(topic string) {
	n.t.Helper()
	giveUp := time.After(2 * time.Minute)
	for {
		hot := slices.DeleteFunc(n.storedRecords(topic), func(r kafkago.Record) bool { return r.Key != kafkago.HotKey })
		if len(hot) <= kafkago.HotAfterCompaction {
			return
		}
		select {
		case <-giveUp:
			n.t.Fatalf("%s still holds %d values of one key", topic, len(hot))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// emptyBatches counts the batches without records in the files of a stopped node.
func (n *node) emptyBatches(topic string) (count int) {
	n.t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Data, topic+"-0", "*.log"))
	if err != nil {
		n.t.Fatal(err)
	}
	for _, name := range names {
		rest, err := os.ReadFile(name)
		if err != nil {
			n.t.Fatal(err)
		}
		for h := (batch.Header{}); len(rest) > 0; rest = rest[h.Size():] {
			if err := batch.ParseHeader(rest, &h); err != nil {
				n.t.Fatal(err)
			}
			if h.Count == 0 {
				count++
			}
		}
	}
	return count
}
