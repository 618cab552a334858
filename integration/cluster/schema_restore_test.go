package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

func TestSchemasAreRestoredAndLostIDsAreNotGivenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const url = "file:///store"
		disk, c := vfs.NewMem(), newCluster(t, 1)
		start := func(data string) *node {
			settings := c.config(0)
			settings.FS, settings.Data, settings.Storage = disk, data, url
			c.start(0, settings)
			time.Sleep(5 * time.Second)
			return c.nodes[0]
		}
		n := start("/old")
		n.topic(t, "t", 1, "remote.storage.enable", "true", config.ValueValidation, "full")
		var kept []int32
		// The first journal does not know the registry's topic.
		for _, data := range []string{"/first", "/second"} {
			time.Sleep(5 * time.Second)
			if got, err := admin.FlushStorage(t.Context(), n.client(t), ""); err != nil || len(got.Problems) > 0 {
				t.Fatalf("flush: %+v, %v", got, err)
			}
			synctest.Wait()
			disk = disk.CrashClone(nil, 0)
			lost := n.registerNote(t, "t-value", "lost before "+data)
			c.stopAll(0)

			store, err := bucket.Open(bucket.Config{URL: url, FS: disk})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := restore.Run(t.Context(), restore.Options{
				Bucket: store, URL: url, FS: disk, Data: data, NodeID: 1, Secret: testSecret, Logger: quiet,
				Waiting: func(time.Duration) {},
			}); err != nil {
				t.Fatal(err)
			}
			n = start(data)
			next := n.registerNote(t, "t-value", data)
			if next <= lost {
				t.Fatalf("%s gives the id %d, although its predecessor gave %d", data, next, lost)
			}
			kept = append(kept, next)
			for _, id := range kept {
				n.expectProduce(t, nil, batch.NewBuilder(), noteWith(id))
			}
			n.expectProduce(t, kerr.InvalidRecord, batch.NewBuilder(), noteWith(lost))
		}
	})
}
