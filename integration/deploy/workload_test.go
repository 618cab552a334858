//go:build deploy && linux

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const workloadTopic, workloadPartitions = "numbers", 3

// workload is an idempotent producer that writes 0, 1, 2 and so on to each partition until the test ends.
type workload struct {
	t       *testing.T
	options []kgo.Opt
	rounds  atomic.Int64 // how many numbers every partition has acknowledged
}

// startWorkload needs a cluster of three nodes. The options override those of a plaintext client in Kubernetes.
func (r *release) startWorkload(options ...kgo.Opt) *workload {
	inside := []kgo.Opt{kgo.SeedBrokers("ottla." + r.namespace + ".svc.cluster.local:9092"), kgo.Dialer(r.dial)}
	w := &workload{t: r.t, options: slices.Clip(append(inside, options...))}
	client := newTopic(r.t, workloadTopic, workloadPartitions, w.options...)
	var running sync.WaitGroup
	running.Go(func() { w.produce(r.t.Context(), client) })
	r.t.Cleanup(func() {
		client.Close()
		running.Wait()
	})
	w.awaitProgress()
	return w
}

func (w *workload) produce(ctx context.Context, client *kgo.Client) {
	for ctx.Err() == nil {
		var records []*kgo.Record
		for p := range int32(workloadPartitions) {
			records = append(records, &kgo.Record{Partition: p, Value: fmt.Append(nil, w.rounds.Load())})
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			w.t.Errorf("the producer failed: %v", err)
			return
		}
		w.rounds.Add(1)
		time.Sleep(50 * time.Millisecond)
	}
}

// awaitProgress returns once every partition has acknowledged a record that was sent after the call.
func (w *workload) awaitProgress() {
	w.t.Helper()
	before := w.rounds.Load()
	retry(w.t, "the producer", func() error {
		if w.rounds.Load() < before+2 {
			return fmt.Errorf("it is stuck after %d rounds", before)
		}
		return nil
	})
}

// check wants the producer to work, and each acknowledged record to be there once and in order.
func (w *workload) check() {
	w.t.Helper()
	w.awaitProgress()
	want := int(w.rounds.Load())
	client, err := kgo.NewClient(append(w.options, kgo.ConsumeTopics(workloadTopic))...)
	noError(w.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(w.t.Context(), hangTimeout)
	defer cancel()
	for read := make([]int, workloadPartitions); slices.Min(read) < want; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			w.t.Fatalf("after %v of %d records in each partition: %v", read, want, err)
		}
		for record := range fetches.RecordsAll() {
			if next := read[record.Partition]; string(record.Value) != strconv.Itoa(next) {
				w.t.Fatalf("partition %d has %s in place of %d", record.Partition, record.Value, next)
			}
			read[record.Partition]++
		}
	}
}
