package node

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/protocol/memnet"
)

func (c storageTestCluster) withClient(use func(*kgo.Client) error) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial),
		kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
	c.check(err)
	defer cl.Close()
	return use(cl)
}

func (c storageTestCluster) wantProduce(topic string, want error) {
	c.Helper()
	err := c.withClient(func(cl *kgo.Client) error {
		return cl.ProduceSync(c.Context(), &kgo.Record{Topic: topic}).FirstErr()
	})
	if !errors.Is(err, want) {
		c.Fatalf("a write to %s: got %v, want %v", topic, err, want)
	}
}

func TestASupersededClusterRefusesWritesToTieredTopicsUntilItReclaimsTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		old := c.startTiered()
		c.check(c.withClient(func(cl *kgo.Client) error {
			_, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, 1, nil, "plain")
			return err
		}))
		c.check(c.fs.Rename("/live", "/away"))
		time.Sleep(2 * time.Minute)
		c.wantProduce("t", nil)
		c.check(c.fs.RemoveAll("/live"))
		c.check(c.fs.Rename("/away", "/live"))
		c.wantUpload(old)

		store, err := bucket.Open(bucket.Config{URL: liveStore, FS: c.fs})
		c.check(err)
		_, err = restore.Run(c.Context(), restore.Options{
			Bucket: store, URL: liveStore, FS: c.fs, Data: "/twin/data0", NodeID: 1, Secret: strings.Repeat("secret", 8),
			Force: true, Logger: slog.New(slog.DiscardHandler),
		})
		c.check(err)
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		restored := twin.start(0, liveStore)
		time.Sleep(20 * time.Second)
		c.wantProduce("t", kerr.PolicyViolation)
		c.wantProduce("plain", nil)
		c.wantCause(c.ask(old, status.Describe).Broker.Store.Error, "ottla storage reclaim")
		twin.wantUpload(restored)

		c.stop(old)
		old = c.start(0, liveStore)
		c.wantProduce("t", kerr.PolicyViolation)

		reclaim := func(cl *kgo.Client) error { return storageadmin.ReclaimStorage(c.Context(), cl) }
		c.wantCause(c.withClient(reclaim), "is running")
		twin.stop(restored)
		c.check(c.withClient(reclaim))
		c.wantUpload(old)
		if v := c.ask(old, status.Verify).Verified; len(v) != 1 || v[0].Error != "" || len(v[0].Findings) > 0 {
			t.Errorf("verify: %+v", v)
		}
		twin.start(0, liveStore)
		twin.wantProduce("t", kerr.PolicyViolation)
	})
}

func TestASupersededClusterKeepsItsDeadLettersAndEndsItsTransactions(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		q := newTieredQueue(c, 1, "delete", map[string]string{
			"errors.deadletterqueue.topic.name": "dlq.q", "errors.deadletterqueue.copy.record.enable": "true",
		})
		cl := q.connect(kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Minute))
		defer cl.Close()
		tiered := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		altered, err := kadm.NewClient(cl).AlterTopicConfigs(c.Context(), tiered, "dlq.q")
		c.check(err)
		c.check(altered[0].Err)
		c.check(cl.BeginTransaction())
		c.check(cl.ProduceSync(c.Context(), queueJob("rejected")).FirstErr())

		_, err = prefix.Claim(c.Context(), q.nodes[0].storage.Store.Bucket, 1, "restored-by-mistake")
		c.check(err)
		time.Sleep(30 * time.Second)
		c.wantProduce("t", kerr.PolicyViolation)
		c.check(cl.EndTransaction(c.Context(), kgo.TryCommit))
		q.expect("t", "rejected")
		q.expect("dlq.q")

		c.ask(q.nodes[0], status.Reclaim)
		q.expect("dlq.q", "rejected")
	})
}
