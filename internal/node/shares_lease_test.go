package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/protocol"
)

func TestLeasesOfTieredRecordsBindANewLeaderAndItsShareConsumers(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		q := newTieredQueue(c, 3, "delete", map[string]string{
			"share.isolation.level": "read_committed", "share.delivery.count.limit": "2",
			"errors.deadletterqueue.topic.name": "dlq.q", "errors.deadletterqueue.copy.record.enable": "true",
		})
		q.expect("t") // creates the group
		q.transact(kgo.TryAbort, queueJob("aborted"))
		q.transact(kgo.TryCommit, queueJob("done"))
		q.transact(kgo.TryCommit, queueJob("forgotten"), queueJob("shared"))
		leader := q.nodes[q.awaitBucketOnly()]
		id := protocol.TopicIDPartition{ID: leader.metadata.Image().Topic("t").ID}
		var got []lease.Record
		for _, d := range []time.Duration{0, 2 * time.Minute} {
			var err error
			got, err = leader.shares.Lease(c.Context(), lease.Demand{
				Group: "q", Partitions: []protocol.TopicIDPartition{id}, Duration: d, MaxRecords: 2,
			})
			if err != nil || len(got) != 2 || string(got[0].Value) != "done" {
				c.Fatalf("leased %+v: %v", got, err)
			}
		}
		c.stop(leader)
		next := q.awaitBucketOnly()

		cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(next)+":9092"), kgo.Dialer(q.network.Dial))
		q.check(err)
		defer cl.Close()
		findings, err := groupadmin.ExplainQueue(c.Context(), cl, "q", groupadmin.QueueQuestion{})
		q.check(err)
		text := fmt.Sprint(findings)
		if strings.Contains(text, "no consumers") || !strings.Contains(text, "hold 2 records") {
			c.Errorf("explain says %s", text)
		}
		plan, err := groupadmin.PlanReset(c.Context(), cl, "q", nil, groupadmin.LogStart, groupadmin.LogStart)
		if err != nil || !plan.ServesLeases {
			c.Errorf("a reset does not warn of the leases: %v", err)
		}
		lags, err := groupadmin.GroupLags(c.Context(), cl, "q")
		q.check(err)
		if text := groupadmin.NewGroupReport(&lags[0], nil, time.Now()).StateMeaning(); !strings.Contains(text, "SQS") {
			c.Errorf("the state means: %s", text)
		}
		q.expect("t", "shared")
		q.check(q.nodes[next].shares.ChangeLeases(c.Context(), "q",
			[]lease.Change{{Receipt: got[0].Receipt, Action: lease.AcceptHeld}})[0])
		time.Sleep(2 * time.Minute)
		q.expect("dlq.q", "forgotten")
	})
}

func TestLeasesNeedTheirMetadataLevel(t *testing.T) {
	if err := checkLeaseLevel(record.LevelOfLeases - 1); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("got %v", err)
	}
}
