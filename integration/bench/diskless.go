package main

// This file has what the workloads of diskless topics share. ../DESIGN.md explains their method.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var disklessWorkloads = []workload{
	{
		name: "diskless-latency", what: "1,000 records/s of 1 KB from a producer in one rack to a consumer in another",
		variants: ottlaOnly, tiered: disklessLatency{records: 4000}.load, cold: true,
		targets: map[string]figureTarget{unhindered + produceP50: {atMost: 235}}, // half a linger, one PUT and 10 ms
	},
	{
		name: "diskless-10", what: "40 MB/s in 16 KiB batches from three racks to 10 partitions, and one consumer",
		variants: ottlaOnly, tiered: disklessTraffic{partitions: 10, bytes: 320e6, diskless: true}.load, cold: true,
		targets: map[string]figureTarget{betweenRacks: {atMost: 3}},
	},
	{
		name: "diskless-1000", what: "diskless-10 with 1,000 partitions",
		variants: ottlaOnly, tiered: disklessTraffic{partitions: 1000, bytes: 320e6, diskless: true}.load, cold: true,
		targets: map[string]figureTarget{betweenRacks: {atMost: 3}},
	},
	{
		name: "diskless-off", what: "the bytes between racks of diskless-10, for a topic that is only tiered",
		variants: ottlaOnly, tiered: disklessTraffic{partitions: 10, bytes: 40e6}.load, cold: true,
	},
	{
		name: "diskless-cpu", what: "40 MB/s to 10 diskless partitions, and to Apache Kafka with three replicas",
		variants: ottlaOnly, tiered: disklessCPU{bytes: 600e6, jvmWarmup: 40 * time.Second}.load, cold: true,
		targets: map[string]figureTarget{"16 KiB" + overKafka: {atMost: 0.15}, "128 KiB" + overKafka: {atMost: 0.15}},
	},
}

// racks is a node in each of three racks, with default settings and a store whose PUTs are slow.
type racks struct {
	*tieredCluster
	bed *testbed // the same nodes
}

func rackOf(node int) string { return fmt.Sprint("rack", node+1) }

// inRackOf names a client's zone. Apache Kafka ignores it.
func inRackOf(node int) kgo.Opt { return kgo.ClientID("bench,diskless_az=" + rackOf(node)) }

// startRacks starts nodes that end with the store.
func startRacks(ctx context.Context, s *objectStore) (*racks, error) {
	started, err := programOf(ottla).startClusterWith(ctx, func(node int) []string {
		args := []string{"--set", "broker.rack=" + rackOf(node)}
		for name, value := range s.SlowPuts.Settings("diskless") {
			args = append(args, "--set", name+"="+value)
		}
		return args
	})
	if err != nil {
		return nil, err
	}
	c, err := connectTiered(started)
	if err != nil {
		return nil, err
	}
	s.onStop(func() error {
		c.client.Close()
		for _, n := range c.nodes {
			n.Kill() // the data is thrown away, so a controlled shutdown would only take time
		}
		return os.RemoveAll(c.dir)
	})
	r := &racks{c, &testbed{admin: c.admin, caller: c.client}}
	for _, n := range c.nodes {
		r.bed.nodes = append(r.bed.nodes, &testbedNode{broker: n.broker})
	}
	return r, r.bed.awaitBrokers(ctx)
}

const disklessConfig = "diskless.enable"

// withTopic runs f on a new topic with three replicas, once all partitions have taken a record. The named configs
// are true.
func (t *testbed) withTopic(ctx context.Context, partitions int32, enabled []string, f func(topic string) error) error {
	topic := fmt.Sprintf("bench-%d", time.Now().UnixNano())
	config := map[string]*string{"min.insync.replicas": value("2")}
	for _, name := range enabled {
		config[name] = value("true")
	}
	if _, err := t.admin.CreateTopic(ctx, partitions, clusterSize, config, topic); err != nil {
		return fmt.Errorf("create the topic: %w", err)
	}
	if _, err := t.awaitLeaders(ctx, topic); err != nil {
		return err
	}
	producer, err := t.client(kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	err = writeToFirst(ctx, producer, topic, partitions)
	if producer.Close(); err != nil {
		return err
	}
	flushPageCache()
	err = f(topic)
	_, deleteErr := t.admin.DeleteTopic(ctx, topic)
	return errors.Join(err, deleteErr)
}
