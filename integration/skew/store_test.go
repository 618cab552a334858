//go:build skew

package skew

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
)

// storedTopics has the configs of one topic of each kind that uses the object store.
var storedTopics = map[string][]string{
	"tiered":    {"remote.storage.enable=true"},
	"compacted": {"remote.storage.enable=true", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01"},
	"diskless":  {"diskless.enable=true"},
}

// storeKeys is how many keys each round writes. Half of them are those of the round before.
const storeKeys = 20

// storeHistory writes the same records to all storedTopics, and knows what each must hold.
type storeHistory struct {
	t      *testing.T
	url    string
	now    build
	rounds int
}

func forEachReleaseWithAStore(t *testing.T, test func(h *storeHistory, old build)) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level < record.LevelOfDiskless {
			t.Skipf("%s has no object store", old.name)
		}
		test(&storeHistory{t: t, url: "file://" + t.TempDir(), now: now}, old)
	})
}

func (h *storeHistory) newNode(join ...string) *node {
	n := newNode(h.t, join...)
	n.Args = slices.Concat(frequentSnapshots, []string{"--storage", h.url,
		"--set", "log.retention.check.interval.ms=500", "--set", "log.cleaner.backoff.ms=500"})
	return n
}

func (h *storeHistory) createTopics(n *node, b build) {
	h.t.Helper()
	for topic, configs := range storedTopics {
		args := []string{"topic", "create", topic, "-p", "1", "--config", "local.retention.ms=1000"}
		for _, c := range configs {
			args = append(args, "--config", c)
		}
		n.ottla(b, 0, "", args...)
	}
}

// storeKey returns the key of the record at an offset. Its value is the offset.
func storeKey(offset int64) string {
	return fmt.Sprint(offset/storeKeys*storeKeys/2 + offset%storeKeys)
}

// write adds a round of records, and waits until the leaders have them only in the store.
func (h *storeHistory) write(n *node, b build) {
	h.t.Helper()
	cl := n.client()
	defer cl.Close()
	from := int64(h.rounds * storeKeys)
	h.rounds++
	var records []*kgo.Record
	for topic := range storedTopics {
		for offset := from; offset < from+storeKeys; offset++ {
			key, value := []byte(storeKey(offset)), fmt.Append(nil, offset)
			records = append(records, &kgo.Record{Topic: topic, Key: key, Value: value})
		}
	}
	if err := cl.ProduceSync(h.t.Context(), records...).FirstErr(); err != nil {
		h.t.Fatal(err)
	}
	n.ottla(b, 0, "", "storage", "flush")
	for topic := range storedTopics {
		await(h.t, topic+" is only in the store", func() bool {
			starts, err := kadm.NewClient(cl).ListLocalLogStartOffsets(h.t.Context(), topic)
			return err == nil && starts[topic][0].Offset == from+storeKeys
		})
	}
}

// read returns the values of a topic.
func (h *storeHistory) read(n *node, topic string) []string {
	h.t.Helper()
	return n.pipe(h.now, "", "consume", topic, "-e")
}

// check wants every record in order, except those of the compacted topic that a later one has replaced.
func (h *storeHistory) check(n *node, b build) {
	h.t.Helper()
	end := int64(h.rounds * storeKeys)
	latest := map[string]int64{}
	for offset := range end {
		latest[storeKey(offset)] = offset
	}
	for topic := range storedTopics {
		got := h.read(n, topic)
		var want []string
		for offset := range end {
			value := fmt.Sprint(offset)
			if topic != "compacted" || latest[storeKey(offset)] == offset || slices.Contains(got, value) {
				want = append(want, value)
			}
		}
		if !slices.Equal(got, want) {
			h.t.Fatalf("%s has %s, want %s", topic, strings.Join(got, " "), strings.Join(want, " "))
		}
	}
	n.ottla(b, 0, "none is missing or corrupt", "storage", "verify", "--deep")
}

// fill writes two rounds, and waits until the store has been compacted.
func (h *storeHistory) fill(n *node, b build) {
	h.t.Helper()
	h.createTopics(n, b)
	h.write(n, b)
	h.write(n, b)
	await(h.t, "the store is compacted", func() bool { return len(h.read(n, "compacted")) < 2*storeKeys })
}

func TestAStoreIsContinuedThroughAnUpgradeAndARollback(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		a := h.newNode()
		nodes := []*node{a, h.newNode(a.JoinArgs()...), h.newNode(a.JoinArgs()...)}
		for _, n := range nodes {
			n.start(old)
		}
		a.ottla(old, 0, "^all is well", "cluster", "health", "--wait", "1m")
		h.fill(a, old)
		for _, b := range []build{h.now, old, h.now} {
			switchTo(nodes, old, b, func(n *node) {
				n.awaitHealth(h.now)
				h.write(n, b)
				h.check(n, b)
			})
		}
		a.awaitClock()
		a.ottla(h.now, 0, "the upgrade is finalized", "cluster", "finalize")
		for _, n := range nodes {
			n.awaitLevel(h.now.level)
		}
		h.write(a, h.now)
		a.stop()
		a.start(h.now)
		a.ottla(h.now, 0, "^all is well", "cluster", "health", "--wait", "1m")
		h.write(a, h.now)
		h.check(a, h.now)
	})
}

func TestAStoreOfAnEarlierReleaseIsRestored(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		lost := h.newNode()
		lost.start(old)
		h.fill(lost, old)
		lost.ottla(old, 0, "", "storage", "flush")
		lost.stop()

		n := h.newNode()
		restore := exec.CommandContext(h.t.Context(), h.now.binary, "cluster", "restore", "--from", h.url,
			"--data", n.Data, "--secret-file", filepath.Join(lost.Data, "cluster.secret"))
		if out, err := restore.CombinedOutput(); err != nil {
			h.t.Fatalf("restore: %v\n%s", err, out)
		}
		n.start(h.now)
		n.ottla(h.now, 0, "^all is well", "cluster", "health", "--wait", "1m")
		h.check(n, h.now)
		h.write(n, h.now)
		h.check(n, h.now)
	})
}
