package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestOldConsumersReadFromTheObjectStore(t *testing.T) {
	for _, kind := range []string{"remote.storage.enable", "diskless.enable"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newDisklessRig(t, 1, "log.retention.check.interval.ms", "1000")
				r.createTopic("t", 1, kind, "true", "local.retention.ms", "1000")
				n := r.nodes[0]
				producer := n.client(t, kgo.TransactionalID("p"), kgo.DefaultProduceTopic("t"))
				var sent []*kgo.Record
				check := func() {
					for range 3 { // each transaction ends in a marker
						sent = append(sent, kgo.KeyStringRecord(fmt.Sprint(len(sent)), strings.Repeat("value", 100)))
						r.check(producer.BeginTransaction())
						r.check(producer.ProduceSync(t.Context(), sent[len(sent)-1]).FirstErr())
						r.check(producer.EndTransaction(t.Context(), kgo.TryCommit))
					}
					for version := range int16(4) {
						expectMessages(t, n, version, sent)
					}
				}
				check()
				r.flushStore()
				time.Sleep(time.Minute)
				local, err := n.admin(t).ListLocalLogStartOffsets(t.Context(), "t")
				if err != nil || local["t"][0].Offset < 5 {
					t.Fatalf("the records are still on the disk: %+v, %v", local, err)
				}
				check()
			})
		})
	}
}

// expectMessages consumes topic t with one version of Fetch.
func expectMessages(t *testing.T, n *node, version int16, sent []*kgo.Record) {
	t.Helper()
	versions := kversion.V0_10_2()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), version)
	for i, got := range n.consumeAll(t, "t", len(sent), kgo.MaxVersions(versions)) {
		want := sent[i]
		if got.Offset != want.Offset || string(got.Key) != string(want.Key) || string(got.Value) != string(want.Value) {
			t.Fatalf("Fetch v%d, record %d: got %+v, want %+v", version, i, got, want)
		}
	}
}
