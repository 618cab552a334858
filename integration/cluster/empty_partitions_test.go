package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAGroupThatResetsToTheEndGetsWhatArrivesInEmptyPartitionsDuringItsRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		n := c.nodes[0]
		n.topic(t, "orders", 6)
		producer := n.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		produce := func(partitions ...int32) {
			for _, p := range partitions {
				r := &kgo.Record{Topic: "orders", Partition: p, Value: []byte("order")}
				same(t, "producing", producer.ProduceSync(t.Context(), r).FirstErr(), nil)
			}
		}
		join := func() *kgo.Client {
			cl := n.client(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
				kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			time.Sleep(10 * time.Second)
			return cl
		}
		poll := func(cl *kgo.Client) (records int) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			for ctx.Err() == nil {
				records += cl.PollFetches(ctx).NumRecords()
			}
			return records
		}

		first := join()
		produce(0)
		same(t, "records before the restart", poll(first), 1)
		same(t, "committing", first.CommitUncommittedOffsets(t.Context()), nil)
		first.Close()
		time.Sleep(time.Second)
		produce(1, 2, 3, 4, 5)
		same(t, "records after the restart", poll(join()), 5)
	})
}
