//go:build deploy && linux

package deploy

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// newTopic waits until a cluster has that many brokers, and creates a topic with a partition and a replica on each. It
// returns a client that produces to the topic.
func newTopic(t *testing.T, topic string, brokers int, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	noError(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	retry(t, "brokers", func() error {
		listed, err := admin.ListBrokers(t.Context())
		if err == nil && len(listed) != brokers {
			err = fmt.Errorf("the cluster has %v, want %d", listed, brokers)
		}
		return err
	})
	_, err = admin.CreateTopic(t.Context(), int32(brokers), int16(brokers), nil, topic)
	noError(t, err)
	return client
}

// produceToEach writes the value to each partition, and waits for the acknowledgements.
func produceToEach(ctx context.Context, client *kgo.Client, partitions int, value string) error {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Partition: p, Value: []byte(value)})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// wantInEach reads the topic, and wants each partition to begin with the values.
func wantInEach(t *testing.T, client *kgo.Client, topic string, partitions int, values ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	client.AddConsumeTopics(topic)
	read := make([]int, partitions)
	for missing := partitions * len(values); missing > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %v of %d records in each partition: %v", read, len(values), err)
		}
		for _, r := range fetches.Records() {
			if i := read[r.Partition]; i >= len(values) || string(r.Value) != values[i] {
				t.Fatalf("partition %d has the unexpected record %.20q at position %d", r.Partition, r.Value, i)
			}
			read[r.Partition]++
			missing--
		}
	}
}

// exercise checks that a cluster has that many brokers, and that a client can write to and read from each.
func exercise(t *testing.T, topic string, brokers int, options ...kgo.Opt) {
	t.Helper()
	client := newTopic(t, topic, brokers, options...)
	defer client.Close()
	noError(t, produceToEach(t.Context(), client, brokers, "hello"))
	wantInEach(t, client, topic, brokers, "hello")
}
