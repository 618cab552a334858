package cluster

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/recovery"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
)

func (r *disklessRig) deleteJournal() {
	r.t.Helper()
	var keys []string
	store := r.store().Bucket
	r.check(store.List(r.t.Context(), "journal/", func(info bucket.Info) error {
		keys = append(keys, info.Key)
		return nil
	}))
	r.check(store.Delete(r.t.Context(), keys))
}

// retentionOf returns the log.retention.ms that a node applies.
func (r *disklessRig) retentionOf(node int) string {
	r.t.Helper()
	cl := r.nodes[node].client(r.t)
	defer cl.Close()
	described, err := kadm.NewClient(cl).DescribeBrokerConfigs(r.t.Context(), int32(r.nodes[node].NodeID()))
	r.check(err)
	configs := described[0].Configs
	return configs[slices.IndexFunc(configs, func(c kadm.Config) bool { return c.Key == "log.retention.ms" })].MaybeValue()
}

func TestALostJournalIsWrittenAgainByItselfOrByAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 2)
		r.flushStore()
		r.deleteJournal()
		r.flushStore()
		r.fill(r.all, "t", 2, 4)
		time.Sleep(pastJournalInterval)
		r.deleteJournal()
		time.Sleep(time.Minute + 2*time.Second)
		cl := r.all.client(t)
		status, err := storageadmin.DescribeStorage(t.Context(), cl, "")
		cl.Close()
		if r.check(err); !strings.Contains(strings.Join(status.Warnings, "\n"), "is written again") {
			t.Errorf("the warnings are %q", status.Warnings)
		}
		r.loseDisks(4)
		r.expect(r.nodes[0], "t", 4)
	})
}

func TestAForcedRestoreHasEveryAcknowledgedDisklessRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 1)
		r.flushStore()
		cl := r.all.client(t)
		defer cl.Close()
		acknowledged := make(chan int64, 1)
		go func() {
			end := int64(1)
			for ; ; time.Sleep(time.Second / 3) {
				record, err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).First()
				if err != nil {
					break
				}
				end = record.Offset + 1
			}
			acknowledged <- end
		}()
		report, err := restore.Run(t.Context(), restore.Options{
			Bucket: r.store().Bucket, URL: tableStoreURL, FS: r.disk, Data: "/restored", NodeID: 1, Secret: testSecret,
			Force: true, Logger: quiet,
		})
		r.check(err)
		if end := <-acknowledged; end < 3 || int64(report.Partitions[0].End) < end || len(report.Warnings) > 0 {
			t.Errorf("acknowledged %d records, and restored %+v", end, report)
		}
	})
}

func TestReplacedAndRecoveredNodesTakeTheRetentionThatTheyLack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "log.retention.ms", "-1")
		r.createDiskless("t", 1)
		r.fill(r.all, "t", 0, 1)
		r.flushStore()

		closeNode(t, r.nodes[2].Node)
		replacement := r.nodeConfig(2)
		r.check(r.disk.RemoveAll(replacement.Data))
		replacement.Join, replacement.Properties = []string{r.address(0)}, nil
		replacement.NodeID = new(int32(r.nodes[2].NodeID()))
		r.start(2, replacement)
		if got := r.retentionOf(2); got != "-1" {
			t.Errorf("the replacement has the retention %q", got)
		}

		r.awaitHealthy(0)
		r.crashAll()
		survivor, o := r.nodeConfig(0), recoveryOn(r.disk)
		o.Dirs, survivor.Properties = []string{survivor.Data}, nil
		_, err := recovery.Recover(o)
		r.check(err)
		r.start(0, survivor)
		if got := r.retentionOf(0); got != "-1" {
			t.Errorf("the recovered node has the retention %q", got)
		}
	})
}
