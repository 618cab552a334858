package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
	"ottla/protocol"
)

// damageTest is a cluster with a client for the topic t.
type damageTest struct {
	storageTestCluster
	cl    *kgo.Client
	admin *kadm.Client
}

func newDamageTest(c storageTestCluster) *damageTest {
	d := &damageTest{storageTestCluster: c}
	d.cl = d.connect()
	d.admin = kadm.NewClient(d.cl)
	return d
}

func (d *damageTest) connect(options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(d.network.Dial),
		kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	d.succeeds(err)
	d.Cleanup(cl.Close)
	return cl
}

func (d *damageTest) succeeds(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// set changes configs of t, given as name=value.
func (d *damageTest) set(configs ...string) {
	d.Helper()
	var changes []kadm.AlterConfig
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	resp, err := d.admin.AlterTopicConfigs(d.Context(), changes, "t")
	d.succeeds(err)
	d.succeeds(resp[0].Err)
	time.Sleep(time.Second)
}

func (d *damageTest) deleteBefore(offset int64) error {
	resp, err := d.admin.DeleteRecords(d.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
	return errors.Join(err, resp.Error())
}

// trimAcceptingLoss does what `ottla topic trim --accept-loss` does, and expects the refusal without that flag.
func (d *damageTest) trimAcceptingLoss(before, refusal string) {
	d.Helper()
	_, err := storageadmin.PlanTrim(d.Context(), d.cl, "t", nil, admin.Position{Text: before})
	loss, ok := errors.AsType[*storageadmin.TrimLoss](err)
	if !ok || !strings.Contains(err.Error(), refusal) {
		d.Fatalf("the plan's error is %v, want a loss with %q", err, refusal)
	}
	_, err = storageadmin.Trim(d.Context(), d.cl, "t", loss.Plan, protocol.DeleteOverrides{AcceptLoss: true})
	d.succeeds(err)
}

// health returns the messages of the health check.
func (d *damageTest) health() string {
	d.Helper()
	findings, err := clusteradmin.CheckHealth(d.Context(), admin.Seeds{
		Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(d.network.Dial)},
	})
	d.succeeds(err)
	var text strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&text, "%s: %s\n", f.Kind, f.Message)
	}
	return text.String()
}

// wantKeys reads t from its start as a read_committed consumer.
func (d *damageTest) wantKeys(want ...string) {
	d.Helper()
	cl := d.connect(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(d.Context(), 10*time.Second)
	defer cancel()
	var got []string
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Key)) })
	}
	if !slices.Equal(got, want) {
		d.Errorf("read %q, want %q", got, want)
	}
}

func TestDeletingRecordsEndsAHoldForADamagedFooter(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		const store = "file:///shared"
		nodes := []*Node{c.start(0, store), c.start(1, store), c.start(2, store)}
		time.Sleep(10 * time.Second)
		d := newDamageTest(c)
		create := kmsg.NewPtrCreateTopicsRequest()
		create.TimeoutMillis, create.Topics = 10_000, []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}},
		}}
		created, err := create.RequestWith(c.Context(), d.cl)
		d.succeeds(err)
		d.succeeds(kerr.ErrorForCode(created.Topics[0].ErrorCode))
		d.set("remote.storage.enable=true", "min.insync.replicas=1")
		altered, err := d.admin.AlterBrokerConfigs(c.Context(),
			[]kadm.AlterConfig{{Name: "ottla.storage.object.bytes", Value: new("1048576")}})
		d.succeeds(err)
		d.succeeds(altered[0].Err)

		// An object takes the first batches, and the marker reaches only the leader.
		producer := d.connect(kgo.TransactionalID("txn"), kgo.TransactionTimeout(10*time.Minute))
		d.succeeds(producer.BeginTransaction())
		for range 3 {
			value := make([]byte, 500<<10)
			rand.Read(value)
			d.succeeds(producer.ProduceSync(c.Context(), kgo.KeySliceRecord([]byte("txn"), value)).FirstErr())
		}
		time.Sleep(10 * time.Second)
		c.stop(nodes[2])
		time.Sleep(15 * time.Second)
		d.succeeds(producer.EndTransaction(c.Context(), kgo.TryCommit))
		time.Sleep(10 * time.Second)
		objects := c.files("/shared/objects")
		if len(objects) != 1 {
			c.Fatal(objects)
		}
		c.stop(nodes[1])
		d.succeeds(c.fs.RemoveAll("/shared/objects"))
		c.start(2, store)
		time.Sleep(30 * time.Second)
		_, err = d.admin.ElectLeaders(c.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		d.succeeds(err)
		time.Sleep(15 * time.Second)

		c.wantCause(d.health(), "delete the records before offset 2 with `ottla topic trim`")
		if err := d.deleteBefore(1); !errors.Is(err, kerr.OffsetOutOfRange) {
			c.Errorf("a deletion that leaves a part of the object: %v", err)
		}
		if err := d.deleteBefore(2); !errors.Is(err, kerr.PolicyViolation) {
			c.Errorf("a deletion that would abort a transaction: %v", err)
		}
		d.trimAcceptingLoss("2", "up to 2 records")
		d.succeeds(d.cl.ProduceSync(c.Context(), kgo.KeyStringRecord("later", "1")).FirstErr())
		d.wantKeys("later")
		if health := d.health(); strings.Contains(health, "corrupt") || strings.Contains(health, string(finding.Held)) {
			c.Error(health)
		}
	})
}

func TestTheAdviceForADamagedObjectWorksForACompactedTopic(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.start(0, "file:///shared")
		d := newDamageTest(c)
		if refusal := c.createTiered(); refusal != "" {
			c.Fatal(refusal)
		}
		d.set("cleanup.policy=compact", "local.retention.ms=1000")
		put := func(key string) {
			d.succeeds(d.cl.ProduceSync(c.Context(), kgo.KeyStringRecord(key, "1")).FirstErr())
			time.Sleep(time.Minute)
		}
		put("lost")
		d.succeeds(c.fs.RemoveAll("/shared/objects"))
		put("kept")

		d.wantKeys()
		c.wantCause(d.health(), "`ottla topic trim`")
		if err := d.deleteBefore(1); !errors.Is(err, kerr.PolicyViolation) {
			c.Errorf("a deletion under the policy compact: %v", err)
		}
		d.trimAcceptingLoss("1", "lose each key")
		put("later")
		d.wantKeys("kept", "later")
		if health := d.health(); strings.Contains(health, "corrupt") || strings.Contains(health, "fails") {
			c.Error(health)
		}
	})
}
