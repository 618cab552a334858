package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// manyPartitions times daily events in a cluster in which every partition has three replicas and a few records.
type manyPartitions struct {
	topics     int
	partitions int32 // of each topic
}

func (m manyPartitions) run(ctx context.Context, b broker, name string) (did work, err error) {
	c, err := b.program.startCluster(ctx)
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	s := script{cluster: c, each: 50, conns: 1}
	for i := range max(int(float64(m.topics)**scale), 1) {
		s.names = append(s.names, fmt.Sprintf("%s-%d", name, i))
	}
	if err := errors.Join(s.create(ctx, m.partitions), c.catchUp(ctx)); err != nil {
		return work{}, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProduceRequestTimeout(time.Minute))
	if err != nil {
		return work{}, err
	}
	defer client.Close()

	write := func() error { return m.writeToEach(ctx, client, s.names) }
	timed := func(name string, event func() error) error {
		began := time.Now()
		err := event()
		did.figures = append(did.figures, figure{name, time.Since(began).Seconds()})
		return err
	}
	for _, name := range []string{"the first record in each, s", "a further record in each, s"} {
		if err := timed(name, write); err != nil {
			return work{}, err
		}
	}
	rest, err := idle(ctx, c, s)
	if err != nil {
		return work{}, err
	}
	did.figures = append(did.figures, figure{"idle, % of a core", 100 * rest.counted.cpuS / rest.counted.seconds})
	victim := c.nodes[clusterSize-1]
	victim.Kill()
	if err := timed("a record in each after a kill, s", write); err != nil {
		return work{}, err
	}
	err = timed("the killed node is back in every ISR, s", func() error {
		if err := victim.start(ctx); err != nil {
			return err
		}
		return awaitFullISRs(ctx, kadm.NewClient(client), s.names)
	})
	return did, err
}

func (m manyPartitions) writeToEach(ctx context.Context, client *kgo.Client, topics []string) error {
	var records []*kgo.Record
	for _, topic := range topics {
		for partition := range m.partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, idBytes)})
		}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// awaitFullISRs asks for one topic at a time, so that its polling does not load the nodes.
func awaitFullISRs(ctx context.Context, admin *kadm.Client, topics []string) error {
	for len(topics) > 0 {
		details, err := admin.ListTopics(ctx, topics[0])
		if err := errors.Join(err, details.Error()); err != nil {
			return err
		}
		full := true
		details.EachPartition(func(p kadm.PartitionDetail) { full = full && len(p.ISR) == clusterSize })
		if full {
			topics = topics[1:]
		} else if err := pause(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
