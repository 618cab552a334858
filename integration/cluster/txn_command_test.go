package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The life of a transaction as `ottla txn` shows it.
func TestTxnCommands(t *testing.T) {
	p := serve(t, t.TempDir())
	n := p.node()
	n.topic(t, "t", 1)
	same(t, "no ids", p.table(t, nil, "txn", "list"), [][]any(nil))
	for _, command := range []string{"describe", "explain", "abort"} {
		if _, complaint, err := p.run(t, "txn", command, "nobody"); err == nil || complaint == "" {
			t.Errorf("%s of an id that is not there: %v %q", command, err, complaint)
		}
	}

	cl := n.client(t, kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("t"))
	produceIn(t, cl, 2, true, "v")
	if _, _, err := p.run(t, "txn", "abort", "shop"); err == nil {
		t.Error("a transaction that is over was aborted")
	}
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("open")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	n.produce(t, "t", 0, 4)
	same(t, "list", p.table(t, []string{"id", "state", "partitions"}, "txn", "list"), [][]any{{"shop", "Ongoing", 1.}})
	same(t, "list what takes long", p.table(t, nil, "txn", "list", "--longer", "1h"), [][]any(nil))
	same(t, "describe", p.table(t, []string{"id", "topic", "partition", "first_offset", "held_back"}, "txn", "describe", "shop"), [][]any{{"shop", "t", 0., 3., 5.}})
	text, _, _ := p.run(t, "txn", "explain", "shop")
	matches(t, "explain", text, `^Transactional id shop has producer id \d+ and epoch 1. Its coordinator is broker 1.
A transaction has been open since \S+ \(\S+ ago\). It times out and is aborted in \S+ unless its producer ends it.

Partitions:
  t-0: first offset 3, last write \S+ ago; 5 records held back from read_committed consumers

To abort it now and fence its producer, run: ottla txn abort shop
$`)
	if out, complaint, err := p.run(t, "txn", "abort", "shop"); err != nil {
		t.Fatalf("%v %q %q", err, out, complaint)
	}
	if got := readCommitted(t, n, "t", 6); len(got) != 6 {
		t.Errorf("read %q", got)
	}
	if err := cl.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
		t.Error("the producer committed what was aborted")
	}
}
