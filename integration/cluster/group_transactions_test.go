package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	launch "ottla/integration/process"
)

// worker copies records from topic "in" to topic "out" exactly once: what it writes and how far it has read are one transaction.
type worker struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

// work starts a worker, which ends with the test, or with its stop. After an error it begins anew, as a process does that has crashed: franz-go's transaction may be open still, and begins no other one.
func work(t *testing.T, n *node, name string) *worker {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	w := &worker{cancel, make(chan struct{})}
	opts := append(slices.Clone(n.opts), kgo.TransactionalID(name), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("in"), kgo.DefaultProduceTopic("out"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.TransactionTimeout(10*time.Second),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.SessionTimeout(3*time.Second), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.AlwaysRetryEOF()) // a broker that is killed closes a new connection before it has answered: the client takes that for a missing password, and gives up for good
	go func() {
		defer close(w.ended)
		for ctx.Err() == nil {
			s, err := kgo.NewGroupTransactSession(opts...)
			if err != nil {
				t.Error(err)
				return
			}
			for round := 0; err == nil && ctx.Err() == nil; round++ {
				err = copySome(ctx, s, round%5 != 4)
			}
			if s.Close(); ctx.Err() == nil {
				t.Logf("%s: %v", name, err)
			}
		}
	}()
	t.Cleanup(w.stop)
	return w
}

func (w *worker) stop() {
	w.cancel()
	<-w.ended
}

// copySome copies what one poll gives; commit false gives it up again.
func copySome(ctx context.Context, s *kgo.GroupTransactSession, commit bool) error {
	fs := s.PollRecords(ctx, 50)
	if fs.NumRecords() == 0 {
		return fs.Err()
	}
	if err := s.Begin(); err != nil {
		return err
	}
	var failed atomic.Bool // records may still be given up when Flush has
	fs.EachRecord(func(r *kgo.Record) {
		s.Produce(ctx, &kgo.Record{Value: r.Value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(true)
			}
		})
	})
	if err := s.Client().Flush(ctx); err != nil {
		failed.Store(true)
	}
	_, err := s.End(ctx, kgo.TransactionEndTry(commit && !failed.Load()))
	return err
}

// number writes records with the values from to to-1 to topic "in".
func number(t *testing.T, n *node, from, to int) {
	t.Helper()
	producer := n.client(t, kgo.DefaultProduceTopic("in"))
	for i := from; i < to; i++ {
		producer.Produce(t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}, nil)
	}
	if err := producer.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// copies reads topic "out" until each of the values 0 to count-1 is there, and looks a moment longer: none comes twice.
func copies(t *testing.T, n *node, count int) {
	t.Helper()
	cl := n.client(t, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	seen := map[string]int{}
	read := func(ctx context.Context) error {
		fs := cl.PollFetches(ctx)
		fs.EachRecord(func(r *kgo.Record) {
			if seen[string(r.Value)]++; seen[string(r.Value)] > 1 {
				t.Errorf("%s was copied twice: partition %d offset %d", r.Value, r.Partition, r.Offset)
			}
		})
		return ctx.Err()
	}
	for len(seen) < count {
		if err := read(ctx); err != nil {
			t.Fatalf("%d of %d records were copied: %v", len(seen), count, err)
		}
	}
	rest, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for read(rest) == nil {
	}
}

// Records are read, processed and written exactly once, with the offsets in the transaction, while members come and go and give up what they did.
func TestRecordsAreProcessedExactlyOnce(t *testing.T) {
	n := serve(t, t.TempDir(), "--set", "group.min.session.timeout.ms=100", "--set", "group.initial.rebalance.delay.ms=0").node()
	n.topic(t, "in", 6)
	n.topic(t, "out", 3)
	number(t, n, 0, 3000)
	first := work(t, n, "first")
	work(t, n, "second")
	number(t, n, 3000, 6000)
	first.stop()
	work(t, n, "first")
	number(t, n, 6000, 9000)
	copies(t, n, 9000)
}

// The same while the brokers that coordinate are killed, one after the other, and come back.
func TestRecordsAreProcessedExactlyOnceThroughKills(t *testing.T) {
	quick := []string{"--set", "group.min.session.timeout.ms=100", "--set", "group.initial.rebalance.delay.ms=0"}
	data := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	running := []*process{serve(t, data[0], quick...)}
	join := append(quick, launch.JoinArgs(running[0].kafka, data[0])...)
	running = append(running, serve(t, data[1], join...), serve(t, data[2], join...))
	all := &node{opts: []kgo.Opt{kgo.SeedBrokers(running[0].kafka, running[1].kafka, running[2].kafka)}}
	c := &cluster{t: t, nodes: []*node{all}}
	eventually(t, "three nodes vote", func() (any, bool) {
		_, voters, _ := c.quorum(0)
		return voters, len(voters) == 3
	})
	adm := all.admin(t)
	if rs, err := adm.CreateTopics(t.Context(), 6, -1, nil, "in", "out"); err != nil || rs.Error() != nil {
		t.Fatal(err, rs.Error())
	}
	ids := map[int32]int{} // places in running by node id
	for i, p := range running {
		ids[p.id(t)] = i
	}
	work(t, all, "first")
	work(t, all, "second")
	for round := range 4 {
		number(t, all, round*1000, (round+1)*1000)
		at := coordinator(t, adm, round)
		running[ids[at]].Kill()
		number(t, all, 4000+round*500, 4000+(round+1)*500)
		running[ids[at]] = serve(t, data[ids[at]], append(quick, "--listen", running[ids[at]].kafka)...) // a voter is where it was
	}
	copies(t, all, 6000)
}

// coordinator is the broker that coordinates the group; in odd rounds that of a transaction.
func coordinator(t *testing.T, adm *kadm.Client, round int) (at int32) {
	t.Helper()
	eventually(t, "there is a coordinator", func() (any, bool) {
		found := adm.FindGroupCoordinators(t.Context(), "copiers")["copiers"]
		if round%2 == 1 {
			found = adm.FindTxnCoordinators(t.Context(), "first")["first"]
		}
		at = found.NodeID
		return found.Err, found.Err == nil
	})
	return at
}

// id is the node's, as it says itself.
func (p *process) id(t *testing.T) int32 {
	t.Helper()
	brokers, err := p.node().admin(t).ListBrokers(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range brokers {
		if fmt.Sprintf("%s:%d", b.Host, b.Port) == p.kafka {
			return b.NodeID
		}
	}
	t.Fatalf("%s is not among %v", p.kafka, brokers)
	return 0
}
