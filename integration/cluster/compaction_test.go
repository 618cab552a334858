package cluster

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/private"
	"ottla/log/vfs"
)

// Compaction keeps to its limit of bytes, which may change while it works; a partition that it cannot read is shown to operators until it can.
func TestCompactionIsLimitedAndShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, map[string]string{"log.cleaner.backoff.ms": "1000", "log.cleaner.io.max.bytes.per.second": "1"})
		n.topic(t, "t", 1, "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0.01")
		cl := n.client(t, kgo.DefaultProduceTopic("t"))
		fill := func() {
			for i := range 100 {
				if err := cl.ProduceSync(t.Context(), &kgo.Record{Key: fmt.Append(nil, i%2), Value: make([]byte, 100)}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Millisecond)
			}
		}
		first := func() int64 { return n.consumeAll(t, "t", 1)[0].Offset }
		fill()
		time.Sleep(10 * time.Minute)
		if at := first(); at != 0 {
			t.Fatalf("the log begins at %d: that took more than a byte a second", at)
		}
		limit := "1e9"
		if _, err := n.admin(t).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.cleaner.io.max.bytes.per.second", Value: &limit}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if at := first(); at < 90 {
			t.Fatalf("the log begins at %d", at)
		}
		if u := uncompacted(t, n); u != nil {
			t.Fatalf("%+v", u)
		}
		fill()
		f, err := disk.Open(path.Join("/data", "t-0", fmt.Sprintf("%020d.log", 150)))
		if err == nil {
			_, err = f.WriteAt([]byte{0xff}, 70)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if u := uncompacted(t, n); u == nil || !strings.Contains(u.Advice, "next attempt is in") {
			t.Errorf("a partition with a bad batch is shown as %+v", u)
		}
	})
}

// What was dirty when a node stopped is compacted by the next one, though nobody asks for the topic any more.
func TestCompactionOfATopicThatNobodyUses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, nil)
		n.topic(t, "t", 1, "cleanup.policy", "compact", "segment.ms", "1", "file.delete.delay.ms", "0")
		cl := n.client(t, kgo.DefaultProduceTopic("t"))
		for range 20 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Key: []byte("k"), Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Millisecond)
		}
		cl.Close()
		closeNode(t, n.Node)
		startBubbleNode(t, disk, nil)
		time.Sleep(time.Minute)
		segments := 0
		entries, err := disk.ReadDir("/data/t-0")
		for _, e := range entries {
			if path.Ext(e.Name()) == ".log" {
				segments++
			}
		}
		if segments > 3 || err != nil { // the cleaned one, the last one that was written to, and an empty one
			t.Errorf("%d segments are left, %v", segments, err)
		}
	})
}

// uncompacted returns the node's finding that a partition is not compacted, or nil.
func uncompacted(t *testing.T, n *node) *finding.Raised {
	t.Helper()
	call := admin.TaggedCall[finding.Answer]{Tag: private.FindingsTag, Timeout: time.Minute, Ignored: admin.ErrNoReport}
	answer, err := call.Send(t.Context(), n.client(t), struct{}{})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range answer.Findings {
		if f.Kind == finding.Uncompacted {
			return &f
		}
	}
	return nil
}
