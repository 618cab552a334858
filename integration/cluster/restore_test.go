package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/log/vfs"
)

// The nodes share one disk, so that they see the same directory store.
func TestATieredTopicIsReadFromTheStoreAndRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const url = "file:///store"
		disk, c := vfs.NewMem(), newCluster(t, 3)
		var logged *logText
		start := func(name string, nodes ...int) {
			logged = new(logText)
			for _, i := range nodes {
				config := c.config(i)
				if i > 0 {
					config.Join = []string{c.address(0)}
				}
				config.FS, config.Data, config.Storage = disk, fmt.Sprint("/", name, i), url
				config.Properties = map[string]string{
					"log.retention.check.interval.ms": "1000", "offsets.topic.num.partitions": "1",
				}
				config.Logger = logged.logger()
				c.start(i, config)
			}
		}
		start("old", 0, 1, 2)
		n := c.nodes[0]
		configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1000")}
		if r, err := n.admin(t).CreateTopic(t.Context(), 1, 3, configs, "t"); err != nil {
			t.Fatal(err, r.ErrMessage)
		}
		c.fill(n, "t", 0, 20)
		time.Sleep(10 * time.Second)
		if local, err := n.admin(t).ListLocalLogStartOffsets(t.Context(), "t"); err != nil || local["t"][0].Offset != 20 {
			t.Fatalf("the local log starts at %+v, want 20: %v", local, err)
		}
		c.expect(n, "t", 20)

		c.fill(n, "t", 20, 30)
		var position kadm.Offsets
		position.AddOffset("t", 0, 25, -1)
		if err := n.admin(t).CommitAllOffsets(t.Context(), "g", position); err != nil {
			t.Fatal(err)
		}
		if flushed, err := storageadmin.FlushStorage(t.Context(), n.client(t), ""); err != nil || len(flushed.Problems) > 0 {
			t.Fatalf("flush: %+v, %v", flushed, err)
		}
		synctest.Wait()
		disk = disk.CrashClone(nil, 0) // without what the nodes upload when they stop
		for _, old := range c.nodes {
			closeNode(t, old.Node)
		}

		store, err := bucket.Open(bucket.Config{URL: url, FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		report, err := restore.Run(t.Context(), restore.Options{
			Bucket: store, URL: url, FS: disk, Data: "/new0", NodeID: 1, Secret: testSecret, Logger: quiet,
			Waiting: func(time.Duration) {},
		})
		if err != nil || len(report.Partitions) != 1 || report.Partitions[0].End != 30 {
			t.Fatalf("restore: %+v, %v", report, err)
		}
		start("new", 0)
		time.Sleep(5 * time.Second)
		if warnings := logged.String(); strings.Contains(warnings, "interrupted") ||
			strings.Contains(warnings, "broker is down") || !strings.Contains(warnings, "an empty node with --join") {
			t.Errorf("the restored node has logged:\n%s", warnings)
		}
		seeds := admin.Seeds{Addresses: []string{c.address(0)}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}}
		findings, err := clusteradmin.CheckHealth(t.Context(), seeds)
		if advice := fmt.Sprint(findings); err != nil || strings.Contains(advice, "start it") ||
			!strings.Contains(advice, "an empty node with --join") {
			t.Errorf("health: %v, %v", advice, err)
		}
		start("new", 1, 2)
		c.awaitHealthy(0)
		n = c.nodes[2]
		c.fill(n, "t", 30, 40)
		c.expect(n, "t", 40)
		if p := c.partition(n, "t"); len(p.ISR) != 3 {
			t.Errorf("the restored partition is %+v", p)
		}
		if committed, err := n.admin(t).FetchOffsets(t.Context(), "g"); err != nil || committed["t"][0].At != 25 {
			t.Errorf("the group is at %+v, want 25: %v", committed, err)
		}
	})
}
