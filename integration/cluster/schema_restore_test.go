package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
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
			if got, err := storageadmin.FlushStorage(t.Context(), n.client(t), ""); err != nil || len(got.Problems) > 0 {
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

func TestSchemaIDsThatARecoveryLosesAreNotGivenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.placedTopic(protocol.RegistryTopic, 2, 3, 1)
		kept := c.nodes[0].registerNote(t, "t-value", "kept")
		c.awaitHealthy(0)
		c.cutPower(0)
		lost := c.nodes[1].registerNote(t, "t-value", "lost")
		c.cutPower(1, 2)

		c.recoverNode(0)
		c.start(0, c.config(0))
		if next := c.nodes[0].registerNote(t, "t-value", "next"); next <= lost {
			t.Errorf("the id %d follows the lost id %d", next, lost)
		}
		same(t, "the id that was kept", c.nodes[0].registerNote(t, "t-value", "kept"), kept)
	})
}

func TestSchemaIDsOnALostDiskAreNotGivenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.createOn(0, protocol.RegistryTopic, 3)
		n := c.nodes[0]
		for range 2 { // the second loss takes the registry's note of the first with it
			lost := n.registerNote(t, "t-value", "lost")
			c.cutPower(2)
			c.disks[2] = vfs.NewMem()
			empty := c.config(2, c.address(0))
			empty.NodeID = new(int32(3))
			c.start(2, empty)
			time.Sleep(30 * time.Second)
			same(t, "the leader before the loss is accepted", c.partition(n, protocol.RegistryTopic).Leader, int32(-1))

			named := kadm.TopicsSet{protocol.RegistryTopic: {0: {}}}
			if _, err := n.admin(t).ElectLeaders(t.Context(), kadm.ElectLiveReplica, named); err != nil {
				t.Fatal(err)
			}
			if next := n.registerNote(t, "t-value", "next"); next <= lost {
				t.Errorf("the id %d follows the lost id %d", next, lost)
			}
		}
	})
}
