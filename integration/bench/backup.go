package main

// This file measures what the continuous backup costs. README.md explains the method.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/base/marker"
)

const (
	backupDisturbance = "p99 with the backup, over the usual"
	backupCPU         = "extra CPU s per GB"
	momentAge         = "highest age of the newest moment, s"

	backupTopic = "events"
	// backupSpan is three rounds of the backup.
	backupSpan = 30 * time.Second
)

var backupWorkloads = []workload{
	{
		name: "backup-latency", what: "a steady producer beside 100 slow partitions, with and without the backup",
		variants: ottlaOnly, tiered: onBackupNode(100, backupLatency), cold: true,
		targets: map[string]figureTarget{backupDisturbance: {atMost: 1.2}, momentAge: {atMost: 60}},
	},
	{
		name: "backup-cpu", what: "1 GB in 128 KiB batches goes to 4 partitions, with and without the backup",
		variants: ottlaOnly, tiered: onBackupNode(4, backupCost), cold: true,
		targets: map[string]figureTarget{backupCPU: {atMost: 1}},
	},
	{
		name: "backup-requests", what: "the store's requests while 10,000 partitions each get a record every 10 s",
		variants: ottlaOnly, tiered: onBackupNode(10_000, backupRequests), cold: true,
	},
}

// backupNode is a single node with backupTopic. Its backup is off at first.
type backupNode struct {
	*tieredCluster
	partitions int32
}

// onBackupNode gives each round a new node.
func onBackupNode(
	partitions int32, measure func(context.Context, backupNode) ([]figure, error),
) func(context.Context, *objectStore) (tieredRound, error) {
	return func(_ context.Context, s *objectStore) (tieredRound, error) {
		round := 0
		return func(ctx context.Context) (_ []figure, err error) {
			round++
			c, err := startTieredNode(ctx, storeArgs(&s.Delayed, fmt.Sprint("backup-", round)))
			if err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, c.close()) }()
			if err := c.create(ctx, backupTopic, partitions, nil); err != nil {
				return nil, err
			}
			return measure(ctx, backupNode{c, partitions})
		}, nil
	}
}

// startBackup returns once the backup has its first moment.
func (n backupNode) startBackup(ctx context.Context) error {
	altered, err := n.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: marker.BackupEnable, Value: value("true")}})
	if err == nil {
		err = altered[0].Err
	}
	if err != nil {
		return fmt.Errorf("switch the backup on: %w", err)
	}
	return n.flush(ctx, "")
}

// trickle writes a record to each partition at every interval, and calls each after that.
func (n backupNode) trickle(ctx context.Context, interval, span time.Duration, each func() error) error {
	producer, err := (&testbed{nodes: []*testbedNode{{broker: n.nodes[0].broker}}}).client()
	if err != nil {
		return err
	}
	defer producer.Close()
	for end := time.Now().Add(span); err == nil && time.Now().Before(end); {
		next := time.Now().Add(interval)
		err = errors.Join(writeToFirst(ctx, producer, backupTopic, n.partitions), each(), pause(ctx, time.Until(next)))
	}
	return err
}

func backupLatency(ctx context.Context, n backupNode) ([]figure, error) {
	producer := steadyLoad{
		seeds: []string{n.nodes[0].address}, topic: "steady", recordBytes: steadyBytes, every: steadyEvery,
	}
	var oldest float64
	watchAge := func() error {
		age, err := n.sumMetric(ctx, "ottla_backup_age_seconds")
		oldest = max(oldest, age)
		return err
	}
	err := errors.Join(n.create(ctx, producer.topic, steadyPartitions, nil),
		n.trickle(ctx, time.Second, 2*time.Second, watchAge)) // creates the partitions' files
	if err != nil {
		return nil, err
	}
	beside := func() error { return n.trickle(ctx, time.Second, backupSpan, watchAge) }
	usual, err := producer.while(ctx, beside)
	if err == nil {
		err = n.startBackup(ctx)
	}
	if err != nil {
		return nil, err
	}
	flushPageCache()
	withBackup, err := producer.while(ctx, beside)
	if err != nil {
		return nil, err
	}
	if oldest == 0 {
		return nil, errors.New("the node has reported no age of its backup")
	}
	return []figure{
		{"usual p99, ms", usual.p99()},
		{"p99 with the backup, ms", withBackup.p99()},
		{backupDisturbance, withBackup.p99() / usual.p99()},
		{momentAge, oldest},
	}, nil
}

func backupCost(ctx context.Context, n backupNode) ([]figure, error) {
	b := n.nodes[0].broker
	var did work
	send := func() (err error) {
		did, err = produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: 1e9}.run(ctx, b, backupTopic)
		return err
	}
	var costs [3]span
	for i, phase := range []func() error{
		send,
		func() error { return n.startBackup(ctx) },
		func() error { return errors.Join(send(), n.flush(ctx, "")) },
	} {
		flushPageCache()
		var err error
		if costs[i], err = spent(b, phase); err != nil {
			return nil, err
		}
	}
	usual, firstCopy, withBackup, gb := costs[0], costs[1], costs[2], float64(did.bytes)/1e9
	return []figure{
		{"usual CPU s per GB", usual.cpuS / gb},
		{backupCPU, (withBackup.cpuS - usual.cpuS) / gb},
		{"first copy, CPU s per GB", firstCopy.cpuS / gb},
		{"first copy, MB/s", gb * 1e3 / firstCopy.seconds},
		{"broker's memory afterwards, MB", withBackup.rssMB},
	}, nil
}

func backupRequests(ctx context.Context, n backupNode) (figures []figure, err error) {
	const interval, month = 10 * time.Second, 30 * 24 * time.Hour
	nothing := func() error { return nil }
	if err := errors.Join(n.trickle(ctx, time.Second, time.Second, nothing), n.startBackup(ctx)); err != nil {
		return nil, err
	}
	operations := []string{"put", "list", "get"}
	count := func() (counts []float64) {
		for _, operation := range operations {
			sum, failure := n.sumMetric(ctx, fmt.Sprintf("ottla_storage_requests_total{operation=%q", operation))
			counts, err = append(counts, sum), errors.Join(err, failure)
		}
		return counts
	}
	before := count()
	cost, failure := spent(n.nodes[0].broker, func() error { return n.trickle(ctx, interval, 2*backupSpan, nothing) })
	for i, after := range count() {
		perMonth := (after - before[i]) / cost.seconds * month.Seconds()
		figures = append(figures, figure{operations[i] + " requests per month, millions", perMonth / 1e6})
	}
	return append(figures, figure{"broker's CPU, cores", cost.cpuS / cost.seconds}), errors.Join(err, failure)
}

func (n backupNode) sumMetric(ctx context.Context, series string) (sum float64, err error) {
	err = n.nodes[0].addMetrics(ctx, map[string]*float64{series: &sum})
	return sum, err
}
