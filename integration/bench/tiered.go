package main

// This file has what the workloads of tiered storage share. README.md explains their method.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/integration/seaweed"
	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
)

var tieredWorkloads = []workload{
	{
		name: "tiered-read", what: "one consumer reads 2 GB from the bucket with a cold cache, beside a producer",
		variants: ottlaOnly, tiered: tieredRead{bytes: 2e9}.load,
		targets: map[string]figureTarget{readShare: {atLeast: 0.8}, readDisturbance: {atMost: 1.5}},
	},
	{
		name: "tiered-upload", what: "1 GB in 128 KiB batches goes to 4 partitions, with and without tiering",
		variants: ottlaOnly, tiered: tieredUpload{bytes: 1e9}.load, cold: true,
		targets: map[string]figureTarget{extraCPU: {atMost: 1}},
	},
	{
		name: "tiered-rejoin", what: "one of three nodes returns empty, with 1 GB (small) and 10 GB (large) tiered",
		variants: ottlaOnly, tiered: tieredRejoin{bytes: 1e9}.load, cold: true,
		targets: map[string]figureTarget{rejoinRatio: {atMost: 1.5}},
	},
	{
		name: "tiered-memory", what: "the memory of a node with 2,000 objects (small) and with 20,000 (large)",
		variants: ottlaOnly, tiered: tieredMemory{objects: 2000}.load, cold: true,
	},
}

const (
	// tieredTimeout turns a load or a round that hangs into an error.
	tieredTimeout = 10 * time.Minute
	// largeFactor is the size of a workload's large case over that of its small one.
	largeFactor = 10
	// loadStep is how many bytes are produced before they are uploaded and deleted from the local disk.
	loadStep = 512e6

	tieredTopic = "tiered"
)

// tieredRound measures once.
type tieredRound func(ctx context.Context) ([]figure, error)

// runTiered starts a store, loads the data of w once, and runs the rounds.
func runTiered(ctx context.Context, w workload, counted *report) (err error) {
	s, err := startObjectStore()
	if err != nil {
		return fmt.Errorf("start the object store for %s: %w", w.name, err)
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	return runLoaded(ctx, w, counted, func(ctx context.Context) (tieredRound, error) { return w.tiered(ctx, s) })
}

// runLoaded runs the rounds of a workload whose data is loaded once.
func runLoaded(
	ctx context.Context, w workload, counted *report, load func(context.Context) (tieredRound, error),
) error {
	timeout := time.Duration(float64(tieredTimeout) * max(*scale, 1))
	loading, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	round, err := load(loading)
	if err != nil {
		return fmt.Errorf("load the data of %s: %w", w.name, err)
	}
	run := func(to *report) error {
		flushPageCache()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		figures, err := round(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		to.add(w, ottlaDefault, measured{Figures: figures})
		return nil
	}
	for began, warm := time.Now(), w.cold; !warm; warm = time.Since(began) >= *warmup {
		if err := run(newReport()); err != nil {
			return err
		}
	}
	for range *rounds {
		if err := run(counted); err != nil {
			return err
		}
	}
	return nil
}

// tieredCluster is one node or three that use a prefix of the store.
type tieredCluster struct {
	*cluster
	client *kgo.Client
	admin  *kadm.Client
}

// storeArgs returns the arguments with which a node uses the store, and has further settings. No upload is
// due by age during a workload.
func storeArgs(store *seaweed.Server, prefix string, settings ...string) (args []string) {
	for name, value := range store.Settings(prefix) {
		settings = append(settings, name+"="+value)
	}
	for _, s := range append(settings, "ottla.storage.upload.interval.ms=86400000") {
		args = append(args, "--set", s)
	}
	return args
}

// startTieredNode starts a single node. The caller closes it.
func startTieredNode(ctx context.Context, args []string) (_ *tieredCluster, err error) {
	n := &node{broker: broker{program: programOf(ottla)}, args: args}
	c := &cluster{nodes: []*node{n}}
	if c.dir, err = os.MkdirTemp("", "ottla-bench"); err != nil {
		return nil, err
	}
	n.data = filepath.Join(c.dir, "data")
	if n.address, err = process.FreeAddress(); err == nil {
		n.http, err = process.FreeAddress()
	}
	if err == nil {
		err = n.start(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return connectTiered(c)
}

// connectTiered takes over c.
func connectTiered(c *cluster) (*tieredCluster, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
	if err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return &tieredCluster{cluster: c, client: client, admin: kadm.NewClient(client)}, nil
}

func (c *tieredCluster) close() error {
	c.client.Close()
	return c.stop()
}

// create creates a topic with one replica, and waits until its leaders serve.
func (c *tieredCluster) create(ctx context.Context, topic string, partitions int32, config map[string]*string) error {
	if _, err := c.admin.CreateTopic(ctx, partitions, 1, config, topic); err != nil {
		return fmt.Errorf("create the topic %s: %w", topic, err)
	}
	_, err := partitionsOf(ctx, c.nodes[0].broker, topic)
	return err
}

// configure sets configs of a topic.
func (c *tieredCluster) configure(ctx context.Context, topic string, config map[string]*string) error {
	var changes []kadm.AlterConfig
	for _, name := range slices.Sorted(maps.Keys(config)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: config[name]})
	}
	altered, err := c.admin.AlterTopicConfigs(ctx, changes, topic)
	if err == nil {
		_, err = altered.On(topic, func(r *kadm.AlterConfigsResponse) error { return r.Err })
	}
	if err != nil {
		return fmt.Errorf("configure the topic %s: %w", topic, err)
	}
	return c.catchUp(ctx)
}

// flush uploads all records of a topic.
func (c *tieredCluster) flush(ctx context.Context, topic string) error {
	flushed, err := storageadmin.FlushStorage(ctx, c.client, topic)
	if err != nil {
		return err
	}
	return storageadmin.JoinLines(flushed.Problems)
}

// await waits until the leader of each partition of tieredTopic has claimed it and ready is true, and
// returns the partitions.
func (c *tieredCluster) await(
	ctx context.Context, what string, ready func(storageadmin.TieredPartition) bool,
) (partitions []storageadmin.TieredPartition, err error) {
	err = poll(ctx, what, func() error {
		status, err := storageadmin.DescribeStorage(ctx, c.client, tieredTopic)
		if err != nil {
			return err
		}
		partitions = status.Partitions
		for _, p := range partitions {
			if !p.Claimed || p.Held || !ready(p) {
				return fmt.Errorf("%+v", p.Partition)
			}
		}
		return storageadmin.JoinLines(status.Missing)
	})
	return partitions, err
}

// awaitBucketOnly waits until no leader has a record of tieredTopic on its disk.
func (c *tieredCluster) awaitBucketOnly(ctx context.Context) ([]storageadmin.TieredPartition, error) {
	return c.await(ctx, "local retention", func(p storageadmin.TieredPartition) bool { return p.LocalStart == p.HighWatermark })
}

// loadBucket creates tieredTopic with one replica and fills it, so that its records are only in the bucket.
// The topic's configs make that quick, and keep little on the local disk.
func (c *tieredCluster) loadBucket(ctx context.Context, partitions int32, bytes int64) error {
	err := c.create(ctx, tieredTopic, partitions, map[string]*string{
		"remote.storage.enable": value("true"), "retention.ms": value("-1"), "local.retention.ms": value("-1"),
		"local.retention.bytes": value(fmt.Sprint(64 << 20)), "segment.bytes": value(fmt.Sprint(64 << 20)),
		"file.delete.delay.ms": value("0"), "ottla.durability": value("memory"),
	})
	for ; err == nil && bytes > 0; bytes -= loadStep {
		if err = c.fill(ctx, min(bytes, loadStep)); err == nil {
			_, err = c.await(ctx, "uploads", func(p storageadmin.TieredPartition) bool {
				return p.LagBytes <= max(loadStep/2/int64(partitions), 64<<20)
			})
		}
	}
	if err == nil {
		err = c.flush(ctx, tieredTopic)
	}
	if err == nil {
		err = c.configure(ctx, tieredTopic, map[string]*string{"local.retention.ms": value("1")})
	}
	if err == nil {
		_, err = c.awaitBucketOnly(ctx)
	}
	return err
}

// fill produces to tieredTopic in batches of 128 KiB.
func (c *tieredCluster) fill(ctx context.Context, bytes int64) error {
	return watched{cluster: c.cluster, admin: c.admin, filled: tieredTopic}.fill(ctx, bytes)
}

// restart stops and starts a single node, and waits until it serves tieredTopic.
func (c *tieredCluster) restart(ctx context.Context) ([]storageadmin.TieredPartition, error) {
	n := c.nodes[0]
	if err := n.Stop(ctx); err != nil {
		return nil, err
	}
	if err := n.start(ctx); err != nil {
		return nil, err
	}
	return c.await(ctx, "the restarted leader", func(storageadmin.TieredPartition) bool { return true })
}
