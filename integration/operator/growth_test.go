package operator

// This file has the histories in which a topic gains partitions under a group with auto.offset.reset=latest.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const growingTopic, latestGroup = "growing", "latest"

type growth struct {
	*history
	partitions int32
	consumer   *kgo.Client // nil while the group is stopped
	options    []kgo.Opt
	polling    sync.WaitGroup
	// The group has an offset. Without one, it would be a new group after a stop.
	hasOffset bool

	mu     sync.Mutex
	unread map[string]bool // the acknowledged records of added partitions that the consumer has yet to get
}

// playGrowth is like play.
func playGrowth(p plan, tr *trace) *violation {
	p.kinds = []topicKind{plain}
	g := &growth{history: newHistory(p, tr), partitions: 1, unread: map[string]bool{}}
	return g.guard(func() {
		defer g.stopConsumer()
		// After a restart, franz-go can repeat a fetch without a pause. Without latency, the clock would then stand.
		g.network.SetLatency(time.Millisecond)
		g.setUp()
		g.begin()
		for range 6 + g.rng.IntN(6) {
			pick(g.history, g.grow, g.grow, g.switchConsumer, g.restartOne, g.restartAll)()
			time.Sleep(pick(g.history, 0, 0, time.Second, 15*time.Second))
		}
		g.grow()
		g.checkRead()
	})
}

// retry repeats a command while the cluster recovers from a restart.
func (g *growth) retry(line string, f func(context.Context, *kgo.Client) error) {
	g.eventually(adviceWorks, noticeWithin, func() error { return g.command(line, commandTimeout, f) })
}

func (g *growth) begin() {
	g.retry("ottla topic create "+growingTopic, func(ctx context.Context, cl *kgo.Client) error {
		_, err := kadm.NewClient(cl).CreateTopic(ctx, 1, -1, nil, growingTopic)
		return err
	})
	g.options = []kgo.Opt{
		kgo.ConsumerGroup(latestGroup), kgo.ConsumeTopics(growingTopic), kgo.MetadataMaxAge(10 * time.Second),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		// A commit during a rebalance waits for a mutex, which stops the bubble's clock. The coordinator's own
		// offsets for the added partitions must suffice.
		kgo.DisableAutoCommit(),
	}
	if g.chance(50) {
		g.options = append(g.options, kgo.ServerSideBalancer())
	}
	assigned := make(chan struct{})
	signal := sync.OnceFunc(func() { close(assigned) })
	g.startConsumer(kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { signal() }))
	select {
	case <-assigned:
		time.Sleep(time.Second)
	case <-time.After(noticeWithin):
		g.fail(adviceWorks, "the consumer gets no assignment")
	}
}

func (g *growth) startConsumer(opts ...kgo.Opt) {
	g.say("# the consumer starts")
	consumer := g.client(slices.Concat(g.options, opts)...)
	g.consumer = consumer
	g.polling.Go(func() {
		for {
			fetches := consumer.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			g.mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) { delete(g.unread, string(r.Value)) })
			g.mu.Unlock()
		}
	})
}

func (g *growth) stopConsumer() {
	if g.consumer == nil {
		return
	}
	g.say("# the consumer stops")
	g.consumer.Close()
	g.polling.Wait()
	g.consumer = nil
}

func (g *growth) switchConsumer() {
	switch {
	case g.consumer == nil:
		g.startConsumer()
	case g.hasOffset:
		g.stopConsumer()
	}
}

func (g *growth) restartOne() {
	g.restart(pick(g.history, g.machines...))
	g.awaitReplicas()
}

func (g *growth) restartAll() {
	g.restart(g.machines...)
	g.awaitReplicas()
}

// grow adds a partition and writes to it at once. While the group is stopped, it may also trim the first record.
func (g *growth) grow() {
	added := g.partitions
	g.partitions++
	line := fmt.Sprintf("ottla topic alter %s --partitions %d", growingTopic, g.partitions)
	g.retry(line, func(ctx context.Context, cl *kgo.Client) error {
		admin := kadm.NewClient(cl)
		topics, err := admin.ListTopics(ctx, growingTopic)
		if err != nil || len(topics[growingTopic].Partitions) == int(g.partitions) {
			return err
		}
		grown, err := admin.UpdatePartitions(ctx, int(g.partitions), growingTopic)
		return cmp.Or(err, grown.Error())
	})
	g.trace.count("partitions added")
	trims := g.consumer == nil && g.chance(50)
	for n := range 3 {
		value := fmt.Sprintf("%d/%d", added, n)
		if n > 0 || !trims {
			g.mu.Lock()
			g.unread[value] = true
			g.mu.Unlock()
		}
		g.eventually(adviceWorks, noticeWithin, func() error { return g.write(added, value) })
	}
	if trims {
		g.retry(fmt.Sprintf("ottla topic trim %s:%d", growingTopic, added), func(ctx context.Context, cl *kgo.Client) error {
			offsets := kadm.Offsets{}
			offsets.AddOffset(growingTopic, added, 1, -1)
			trimmed, err := kadm.NewClient(cl).DeleteRecords(ctx, offsets)
			return cmp.Or(err, trimmed.Error())
		})
		g.trace.count("added partitions trimmed")
	}
	g.hasOffset = true
}

func (g *growth) write(partition int32, value string) error {
	cl := g.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	return cl.ProduceSync(ctx, &kgo.Record{Topic: growingTopic, Partition: partition, Value: []byte(value)}).FirstErr()
}

func (g *growth) checkRead() {
	if g.consumer == nil {
		g.startConsumer()
	}
	g.eventually(addedPartitionsAreRead, noticeWithin, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.unread) > 0 {
			return fmt.Errorf("the group has skipped the records %v", slices.Sorted(maps.Keys(g.unread)))
		}
		return nil
	})
}
