//go:build browser

package browser

import (
	"cmp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestAnOpenTransactionIsExplainedAndAborted(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const id = "checkout " + markup
		c.createTopic(t, "carts", 1)
		cl := c.client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute),
			kgo.DefaultProduceTopic("carts"))
		must(t, cl.BeginTransaction())
		must(t, cl.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr())
		b := c.visit(t)
		b.open("/console/transactions", "q", "checkout", "state", "Ongoing")
		b.see(id + " Ongoing")
		b.press("Hanging")
		b.seeNo("checkout")
		b.open("/console/transaction", "id", id)
		b.see("unless its producer ends it", "cannot read 2 records yet", "carts 0 0")
		b.press("Abort")
		b.confirm()
		b.see("Aborted the transaction")
		if err := cl.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
			t.Error("the producer could still commit")
		}
	})
}

// hang writes a transactional record of which the coordinator knows nothing, as a producer's late
// request does where partitions do not verify it.
func (c *cluster) hang(t *testing.T, id, topic string) {
	t.Helper()
	const verification = "transaction.partition.verification.enable"
	c.run(t, "config", "set", "cluster", verification+"=false")
	defer c.run(t, "config", "unset", "cluster", verification)
	producer, epoch, err := c.client(t, kgo.TransactionalID(id)).ProducerID(t.Context())
	must(t, err)
	records := batch.NewBuilder()
	records.ProducerID, records.ProducerEpoch = protocol.ProducerID(producer), protocol.ProducerEpoch(epoch)
	records.BaseSequence, records.Transactional = 0, true
	records.Add(time.Now().UnixMilli(), nil, []byte("late"))
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Topics = &id, []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records.Build(nil)}}},
	}
	cl := c.client(t, kgo.MaxVersions(kversion.V3_5_0())) // later versions of Produce add the partition
	eventually(t, func() error {
		topics, err := kadm.NewClient(cl).ListTopics(t.Context(), topic)
		if err = cmp.Or(err, topics.Error()); err != nil {
			return err
		}
		resp, err := req.RequestWith(t.Context(), cl.Broker(int(topics[topic].Partitions[0].Leader)))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func TestAHangingTransactionIsFoundAndAborted(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "ledger", 1)
		c.hang(t, "straggler", "ledger")
		b := c.visit(t)
		b.open("/console/transactions/hanging")
		b.await("straggler ledger 0 0")
		b.screenshot("transactions-hanging-found")
		b.pressInRow("straggler", "Abort")
		b.confirm()
		b.see("Aborted the transaction in ledger-0", "No hanging transactions")
		stable, err := kadm.NewClient(c.client(t)).ListCommittedOffsets(t.Context(), "ledger")
		if must(t, err); stable["ledger"][0].Offset != 2 {
			t.Errorf("the last stable offset is %+v, not behind the record and its marker", stable["ledger"][0])
		}
	})
}
