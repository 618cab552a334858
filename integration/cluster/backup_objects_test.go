package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/base/marker"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/object"
	"ottla/internal/storage/restore"
)

func TestRangeObjectsStayExactlyAsLongAsAMomentNeedsThem(t *testing.T) {
	for _, loss := range []string{"trim", "restore", "restore without a catalog"} {
		t.Run(loss, func(t *testing.T) {
			withMomentRig(t, func(t *testing.T, r *momentRig) {
				shortenBackup(t, r.nodes[0], "360000")
				early := r.moment()
				r.createTopic("tiered", 1, "remote.storage.enable", "true")
				if loss == "restore" {
					early = r.moment()
				}
				r.cluster.fill(r.nodes[0], "tiered", 0, 5)
				r.flushStore()
				late := r.moment()
				if loss == "trim" {
					end := kadm.OffsetsList{{Topic: "tiered", At: 5}}.Offsets()
					_, err := r.nodes[0].admin(t).DeleteRecords(t.Context(), end)
					r.check(err)
				} else {
					r.crash()
					r.restore(restore.Options{At: early})
					expectClusterChange(t, r.nodes[0], marker.BackupRetentionMs, "360000", "") // as the restore advises
				}

				time.Sleep(4 * time.Minute)
				r.awaitHealthy(0)
				backup, err := archive.Open(t.Context(), r.store().Bucket)
				r.check(err)
				moment, err := backup.At(t.Context(), late)
				r.check(err)
				_, err = moment.Verify(t.Context())
				r.check(err)
				if backup.Window().KeptBytes == 0 {
					t.Fatal("the backup keeps no range object")
				}

				time.Sleep(4 * time.Minute)
				if left := r.list(object.KeyPrefix); len(left) > 0 {
					t.Fatalf("after the window the store has %v", left)
				}
			})
		})
	}
}
