package cluster

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

func TestTopicRestoreLeavesDiskSpaceToProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTopicRestoreRig(t, 1)
		r.disk.SetCapacity(128 << 20)
		r.startVoters()
		r.createTopic("t", 1)
		producer := r.all.client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 40 { // the store is on the same disk
			r.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 900<<10)}).FirstErr())
		}
		want := r.content("t")
		req := r.begin("t", "copy", r.moment())
		r.awaitHealth(0, "node 1 needs more disk space")
		r.writeValues("t", 0, "still accepted")
		r.remove("t")
		r.check(r.await(req))
		r.expectContent("copy", want)
	})
}

func TestTopicRestoreKeepsNoTransactionOrToolWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTopicRestoreRig(t, 1, "ottla.trash.ms", "0")
		r.startVoters()
		r.createTopic("t", 1)
		r.createTopic("other", 1)
		cl := r.all.client(t, kgo.TransactionalID("x"))
		r.check(cl.BeginTransaction())
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "other"}).FirstErr())
		at := r.moment()
		r.remove("t")
		var unreadable []vfs.Rule
		for _, pack := range r.packs() {
			unreadable = append(unreadable, vfs.Rule{Ops: vfs.OpRead, Path: pack, Err: syscall.EIO})
		}
		r.faults.Set(unreadable...)
		req := r.begin("t", "t", at)
		for i := range 7 {
			r.begin("t", fmt.Sprint("copy", i), at)
		}
		r.expectRefused(topicrestore.Request{Topic: "t", As: "ninth", At: at}, "8 topics are being restored")

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r.check(cl.EndTransaction(ctx, kgo.TryCommit))
		r.check(cl.BeginTransaction()) // its first record waits for all markers of the previous one
		r.check(cl.ProduceSync(ctx, &kgo.Record{Topic: "other"}).FirstErr())

		_, reset := groupadmin.PlanReset(ctx, cl, "g", []string{"t"}, groupadmin.LogStart, groupadmin.LogStart)
		_, queue := groupadmin.PlanQueue(ctx, cl, groupadmin.QueueSpec{Name: "t"})
		forecast := loss.Forecast(ctx, cl, config.Topic, "t", loss.Edits{"retention.ms": new("7")})
		for _, answer := range []any{reset, queue, forecast} {
			if !strings.Contains(fmt.Sprint(answer), "is being restored") {
				t.Errorf("a tool says: %v", answer)
			}
		}

		r.faults.Set()
		r.check(r.await(req))
		r.writeValues("t", 0, "new")
		if first := r.all.consumeAll(t, "t", 1, kgo.FetchIsolationLevel(kgo.ReadCommitted()))[0]; first.Offset != 2 {
			t.Errorf("the first committed offset is %d, want the one after the aborted record and its marker", first.Offset)
		}
	})
}

func TestTopicRestoreKeepsTheGapsOfCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTopicRestoreRig(t, 3)
		r.startVoters()
		r.createTopic("t", 1, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
		r.all.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "ottla.backup.enable", "false")
		producer := r.all.client(t)
		for _, key := range "aabacac" {
			r.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte{byte(key)}, Value: []byte("v")}).
				FirstErr())
			time.Sleep(2 * time.Second)
		}
		time.Sleep(40 * time.Second)
		r.set("t", "cleanup.policy", "delete") // so the copy's configs do not announce the gaps
		want := r.content("t")
		if len(want[0].batches) == 7 {
			t.Fatal("compaction has left no gap")
		}
		r.all.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "ottla.backup.enable", "true")
		r.check(r.await(r.begin("t", "copy", r.moment())))
		r.restart(0, 1, 2)
		r.awaitHealthy(0)
		r.stopAll(int(r.partition(r.all, "copy").Leader - 1))
		time.Sleep(5 * time.Second)
		r.expectContent("copy", want)
	})
}

func TestTopicRestoreLeavesANameToItsMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("first", 1)
		r.create()
		r.awaitCaughtUp()
		r.setReachable(false)
		r.source.createTopic("second", 1)
		cl := r.target.all.client(t, kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
		_, err := storageadmin.BeginTopicRestore(t.Context(), cl, topicrestore.Request{Topic: "first", As: "second"})
		if err == nil || !strings.Contains(strings.ToLower(err.Error()), "mirror "+rigMirror) {
			t.Errorf("the restore: %v", err)
		}
	})
}

func TestTopicRestoreFindsATopicThatExistedForOneMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareTopicRestoreRig(t, 1)
		r.startVoters()
		time.Sleep(time.Minute)
		r.createTopic("t", 1)
		r.writeValues("t", 0, "only")
		want := r.content("t")
		r.moment()
		r.remove("t")
		time.Sleep(3 * time.Minute)
		r.expectNote(topicrestore.Request{Topic: "t", As: "back"}, "the original is in the trash")
		r.expectContent("back", want)
	})
}
