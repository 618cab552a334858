package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/log/vfs"
)

// produceIn writes n records in a transaction and ends it.
func produceIn(t *testing.T, cl *kgo.Client, n int, commit bool, value string) {
	t.Helper()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		cl.Produce(t.Context(), &kgo.Record{Value: fmt.Appendf(nil, "%s %d", value, i)}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	if err := cl.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := txnclient.End(t.Context(), cl, kgo.TransactionEndTry(commit)); err != nil {
		t.Fatal(err)
	}
}

// readCommitted reads until so many values have come, or time is over: those, sorted.
func readCommitted(t *testing.T, n *node, topic string, want int) []string {
	t.Helper()
	return readCommittedWithin(t, n, topic, want, 20*time.Second)
}

func readCommittedWithin(t *testing.T, n *node, topic string, want int, within time.Duration) []string {
	t.Helper()
	cl := n.client(t, append(committedAlone(), kgo.ConsumeTopics(topic))...)
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	var got []string
	for len(got) < want {
		fs := cl.PollFetches(ctx)
		if err := fs.Err(); ctx.Err() != nil {
			break
		} else if err != nil {
			t.Fatalf("%d of %d records: %v", len(got), want, err)
		}
		fs.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				got = append(got, string(r.Value))
			}
		})
	}
	slices.Sort(got)
	return got
}

// committedAlone is a consumer of committed records, from the start. It is given the markers, too: franz-go believes that it is in the leader epoch of the last record it has returned. If that is older than a marker
// behind it, the next leader rightly tells it that this epoch ended before the marker, which it takes for lost records (with Apache Kafka as well; the Java client goes by batches).
func committedAlone() []kgo.Opt {
	return []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.KeepControlRecords()}
}

func TestConsumersSeeCommittedTransactionsAlone(t *testing.T) {
	n := startNode(t, ottla.Config{Data: t.TempDir()})
	n.topic(t, "orders", 4)
	cl := n.client(t, kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	for i := range 6 {
		value := "kept"
		if i%2 == 1 {
			value = "dropped"
		}
		produceIn(t, cl, 20, i%2 == 0, fmt.Sprint(value, i))
	}
	got := readCommitted(t, n, "orders", 60)
	for _, v := range got {
		if v[:4] != "kept" {
			t.Errorf("%q was read", v)
		}
	}
	if len(got) != 60 {
		t.Errorf("%d records were read", len(got))
	}
}

// coordinator is the node that coordinates a transactional id, as seen by one that is there.
func (c *cluster) coordinator(by *node, id string) int {
	c.t.Helper()
	found := by.admin(c.t).FindTxnCoordinators(c.t.Context(), id)[id]
	if found.Err != nil {
		c.t.Fatal(found.Err)
	}
	return int(found.NodeID) - 1
}

// silence cuts a node off from all others and from clients, as if it had died; nobody is told.
func (c *cluster) silence(i int) {
	c.isolate(i)
	c.network.Cut(c.host(i), "127.0.0.1")
}

// isolate cuts a node off from all others, and not from clients.
func (c *cluster) isolate(i int) {
	for other := range c.nodes {
		if other != i {
			c.network.Cut(c.host(i), c.host(other))
		}
	}
}

func (c *cluster) heal() {
	for i := range c.nodes {
		for other := range i {
			c.network.Heal(c.host(i), c.host(other))
		}
		c.network.Heal(c.host(i), "127.0.0.1")
	}
}

// A coordinator that is lost at any moment of a transaction has a successor that ends it as it was decided, once in each partition.
func TestATransactionOutlivesItsCoordinator(t *testing.T) {
	for name, lose := range map[string]struct {
		before, after func(c *cluster, coordinator int)
	}{
		"ongoing":      {before: (*cluster).silence},
		"just decided": {after: (*cluster).silence},
		"half told": {
			before: func(c *cluster, coordinator int) { c.network.Cut(c.host(coordinator), c.host((coordinator+1)%3)) },
			after:  (*cluster).silence,
		},
		"complete": {after: func(c *cluster, coordinator int) {
			time.Sleep(time.Minute)
			c.silence(coordinator)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.form()
				time.Sleep(5 * time.Second) // all three vote
				n := c.nodes[0]
				if _, err := n.admin(t).CreateTopic(t.Context(), 6, -1, nil, "t"); err != nil {
					t.Fatal(err)
				}
				var seeds []string
				for i := range c.nodes {
					seeds = append(seeds, c.address(i))
				}
				cl := n.client(t, kgo.SeedBrokers(seeds...), kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
				produceIn(t, cl, 12, true, "first")
				if err := cl.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
				for i := range 12 {
					cl.Produce(t.Context(), &kgo.Record{Value: fmt.Append(nil, "second ", i)}, nil)
				}
				if err := cl.Flush(t.Context()); err != nil {
					t.Fatal(err)
				}
				coordinator := c.coordinator(n, "tx")
				if lose.before != nil {
					lose.before(c, coordinator)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				committed := cl.EndTransaction(ctx, kgo.TryCommit) == nil // else nobody knows yet
				if lose.after != nil {
					lose.after(c, coordinator)
				}
				time.Sleep(time.Minute) // clients that know a leader who is silent ask nobody else for minutes
				other := c.nodes[(coordinator+2)%3]
				young := other.client(t, kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("t"))
				produceIn(t, young, 12, false, "third")
				got := readCommittedWithin(t, other, "t", 24, time.Minute)
				if len(got) != 24 && (committed || len(got) != 12) {
					t.Errorf("committed %v, read %q", committed, got)
				}
				produceIn(t, young, 12, true, "fourth")
				c.heal()
				if again := readCommittedWithin(t, other, "t", len(got)+12, 5*time.Minute); len(slices.Compact(again)) != len(got)+12 {
					t.Errorf("read %q", again)
				}
			})
		})
	}
}

// A transaction that nobody coordinates holds up consumers of committed records until it is found.
func TestATransactionWithoutACoordinatorIsAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), nil)
		n.topic(t, "t", 1)
		cl := n.client(t, kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("t"))
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("lost")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if _, err := n.admin(t).DeleteTopic(t.Context(), "__transaction_state"); err != nil {
			t.Fatal(err)
		}
		plain := n.client(t, kgo.DefaultProduceTopic("t"))
		if err := plain.ProduceSync(t.Context(), &kgo.Record{Value: []byte("later")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if got := readCommittedWithin(t, n, "t", 1, 10*time.Minute); !slices.Equal(got, []string{"later"}) {
			t.Errorf("read %q", got)
		}
	})
}

// All coordinators are asked about what is open for long. What one of them has is left alone, while a transaction that none has is aborted.
func TestALongTransactionIsNotTakenForALostOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		time.Sleep(5 * time.Second) // all three vote
		n := c.nodes[0]
		if _, err := n.admin(t).CreateTopic(t.Context(), 6, -1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		begin := func(id string) *kgo.Client {
			cl := n.client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(14*time.Minute), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			for range 12 {
				if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte(id)}).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			return cl
		}
		begin("lost")
		if _, err := n.admin(t).DeleteTopic(t.Context(), "__transaction_state"); err != nil {
			t.Fatal(err)
		}
		long := begin("long")
		time.Sleep(5 * time.Minute)
		if err := long.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		if got := readCommittedWithin(t, n, "t", 12, time.Minute); len(got) != 12 || len(slices.Compact(got)) != 1 || got[0] != "long" {
			t.Errorf("read %q", got)
		}
	})
}
