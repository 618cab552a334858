package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
)

func TestTheToolsShowNoLagInTimeBeforeMarkersAndAbortedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		n.topic(t, "t", 1)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		producer := n.client(t, kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		transact := func(end kgo.TransactionEndTry) {
			check(producer.BeginTransaction())
			check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			check(producer.EndTransaction(t.Context(), end))
			time.Sleep(time.Minute)
		}
		minutesBehind := func() int {
			lags, err := groupadmin.GroupLags(t.Context(), n.client(t), "g")
			check(err)
			newClient := func(_ context.Context, o ...kgo.Opt) (*kgo.Client, error) { return n.client(t, o...), nil }
			unread, err := groupadmin.FirstUnread(t.Context(), newClient, &lags[0])
			check(err)
			seconds := groupadmin.NewGroupReport(&lags[0], unread, time.Now()).LagSeconds
			if seconds == nil {
				t.Fatal("the lag in time is unknown")
			}
			return int(*seconds / 60)
		}
		transact(kgo.TryCommit)
		check(n.admin(t).CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: -1}}}))
		same(t, "at a marker", minutesBehind(), 0)
		transact(kgo.TryAbort)
		same(t, "before an aborted record", minutesBehind(), 0)
		check(producer.BeginTransaction())
		check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		time.Sleep(time.Minute)
		same(t, "before an open transaction", minutesBehind(), 1)
		check(producer.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Minute)
		same(t, "before a committed record", minutesBehind(), 2)
	})
}
