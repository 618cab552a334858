//go:build mirror

package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// endpoint is a client's view of a cluster of either kind.
type endpoint struct {
	t         *testing.T
	addresses []string
	client    *kgo.Client // produces to the partition that a record names
	admin     *kadm.Client
}

func newEndpoint(t *testing.T, addresses []string) endpoint {
	e := endpoint{t: t, addresses: addresses}
	e.client = e.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	e.admin = kadm.NewClient(e.client)
	return e
}

func (e endpoint) brokers() string { return strings.Join(e.addresses, ",") }

func (e endpoint) options(opts ...kgo.Opt) []kgo.Opt {
	return append(opts, kgo.SeedBrokers(e.addresses...), kgo.MetadataMinAge(100*time.Millisecond))
}

func (e endpoint) newClient(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(e.options(opts...)...)
	need(e.t, err)
	e.t.Cleanup(cl.Close)
	return cl
}

// createTopic takes configs of the form KEY=VALUE.
func (e endpoint) createTopic(topic string, partitions int32, replicas int16, configs ...string) {
	e.t.Helper()
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	if r, err := e.admin.CreateTopic(patient(e.t), partitions, replicas, values, topic); err != nil {
		e.t.Fatalf("create %s: %v (%s)", topic, err, r.ErrMessage)
	}
	e.ends(topic) // until the leaders answer
}

func (e endpoint) alterConfigs(topic string, configs ...kadm.AlterConfig) {
	e.t.Helper()
	altered, err := e.admin.AlterTopicConfigs(patient(e.t), configs, topic)
	need(e.t, err)
	need(e.t, altered[0].Err)
}

// write produces records with ten different keys to partition 0.
func (e endpoint) write(topic string, count int) {
	e.t.Helper()
	var records []*kgo.Record
	for i := range count {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%10), Value: []byte(rand.Text())})
	}
	need(e.t, e.client.ProduceSync(patient(e.t), records...).FirstErr())
}

// trim deletes the records of partition 0 below an offset.
func (e endpoint) trim(topic string, offset int64) {
	e.t.Helper()
	deleted, err := e.admin.DeleteRecords(patient(e.t), kadm.Offsets{topic: {0: {Topic: topic, At: offset}}})
	need(e.t, err, deleted.Error())
}

// offsets returns an offset for each partition.
func (e endpoint) offsets(list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) []int64 {
	e.t.Helper()
	var listed kadm.ListedOffsets
	await(e.t, func() (err error) {
		listed, err = list(patient(e.t), topic)
		return cmp.Or(err, listed.Error(), unless(len(listed[topic]) > 0, "%s has no partitions", topic))
	})
	offsets := make([]int64, len(listed[topic]))
	for p, o := range listed[topic] {
		offsets[p] = o.Offset
	}
	return offsets
}

func (e endpoint) starts(topic string) []int64 { return e.offsets(e.admin.ListStartOffsets, topic) }
func (e endpoint) ends(topic string) []int64   { return e.offsets(e.admin.ListEndOffsets, topic) }

// describe waits until a partition has a leader.
func (e endpoint) describe(topic string, partition int32) (detail kadm.TopicDetail) {
	e.t.Helper()
	await(e.t, func() error {
		topics, err := e.admin.ListTopics(patient(e.t), topic)
		detail = topics[topic]
		return cmp.Or(err, unless(detail.Partitions[partition].Leader > 0, "%s-%d has no leader", topic, partition))
	})
	return detail
}

// leader returns the index of the node that leads partition 0.
func (e endpoint) leader(topic string) int32 { return e.describe(topic, 0).Partitions[0].Leader - 1 }

func (e endpoint) awaitInSync() {
	e.t.Helper()
	await(e.t, func() error {
		m, err := e.admin.Metadata(patient(e.t))
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			err = cmp.Or(err, unless(p.Leader > 0 && len(p.ISR) == len(p.Replicas), "not in sync: %+v", p))
		})
		return cmp.Or(err, unless(len(m.Brokers) == len(e.addresses), "the brokers are %v", m.Brokers.NodeIDs()))
	})
}
