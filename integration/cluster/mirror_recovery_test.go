package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/recovery"
	"ottla/internal/meta/mirror/api"
)

// Node 1 misses the promotion, and node 2 brings back what was produced after it.
func TestARecoveryThatLosesAPromotionKeepsLocalRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		source, target := r.source, r.target
		for _, topic := range []string{"t", "standby"} {
			source.createTopic(topic, 1)
			source.fill(source.all, topic, 0, 3)
		}
		r.create()
		move := map[string]map[int32][]int32{"t": {0: {2}}}
		if _, err := target.all.admin(t).AlterPartitionAssignments(t.Context(), move); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		target.cutPower(0)
		time.Sleep(15 * time.Second)
		r.must(api.Request{Op: api.Promote, Topics: []string{"t"}, Force: true})
		target.fill(target.nodes[1], "t", 3, 6)
		target.cutPower(1, 2)
		source.fill(source.all, "standby", 3, 6)
		source.fill(source.all, "t", 100, 110)
		if err := source.deleteBefore("t", 8); err != nil {
			t.Fatal(err)
		}

		report := target.recoverNode(0)
		target.start(0, target.nodeConfig(0))
		if _, err := recovery.Rejoin(recoveryOn(target.disks[1]), report.ClusterID, target.address(0)); err != nil {
			t.Fatal(err)
		}
		target.start(1, target.nodeConfig(1, target.address(0)))
		r.await("a stop", func(m api.Mirror) bool { return strings.Contains(fmt.Sprint(m.Topics), "produced here") })
		r.must(api.Request{Op: api.Promote, Topics: []string{"t"}, Force: true})
		target.expect(target.nodes[0], "t", 6)
		target.expect(target.nodes[0], "standby", 6)
	})
}

func TestARestoreCopiesATieredTopicThatHadNothingInTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStoredMirrorRig(t)
		r.source.createTopic("t", 1)
		r.create()
		r.tierCopy("t")
		// An open transaction keeps all later records out of the store.
		cl := r.source.all.client(t, kgo.TransactionalID("id"), kgo.TransactionTimeout(10*time.Minute))
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.restoreTarget()
		r.awaitCaughtUp()
		r.expectSameBatches("t", 0)
	})
}

func TestAFullDiskStillFollowsTheSourcesLogStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 5)
		r.create()
		n := r.target.nodes[0]
		reserve := func(bytes int64) {
			n.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "ottla.disk.free.min.bytes", fmt.Sprint(bytes))
			time.Sleep(15 * time.Second)
		}
		reserve(1 << 60)
		r.source.fill(r.source.all, "t", 5, 10)
		r.await("the cause", func(m api.Mirror) bool { return strings.Contains(fmt.Sprint(m), "more disk space") })
		for _, start := range []int64{3, 7} {
			if err := r.source.deleteBefore("t", start); err != nil {
				t.Fatal(err)
			}
			n.expectKeptFrom(t, start)
		}
		reserve(0)
		r.awaitCaughtUp()
		r.expectSameBatches("t", 0)
	})
}
