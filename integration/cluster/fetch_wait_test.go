package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/vfs"
)

const (
	fetchMaxWait = 5 * time.Second
	batchBytes   = 100_000 // of the value in each batch; a segment holds ten
)

// minBytesCase is one fetch, and the batches that are appended before it and while it waits.
type minBytesCase struct {
	name                             string
	before, during                   []int // batches, by partition
	offset                           int64
	minBytes, partitionMax, maxBytes int32
	waits                            bool // for all of fetchMaxWait
}

// The expected results are those of Apache Kafka's DelayedFetch.
var minBytesCases = []minBytesCase{
	{"whole batches fall short of the partition limit", []int{8}, nil, 0, 250_000, 250_000, 1 << 24, false},
	{"whole batches fall short of the request limit", []int{8}, nil, 0, 250_000, 1 << 24, 250_000, false},
	{"min bytes above the request limit", []int{8}, nil, 0, 1 << 24, 1 << 24, 250_000, false},
	{"end of a closed segment", []int{11}, nil, 9, 900_000, 1 << 24, 1 << 24, false},
	{"partitions add up", []int{3, 3, 3}, nil, 0, 450_000, 150_000, 1 << 24, false},
	{"a partition whose batch does not fit counts", []int{1, 1}, nil, 0, 150_000, 1 << 24, 150_000, false},
	{"too little is available", []int{2}, nil, 0, 250_000, 1 << 24, 1 << 24, true},
	{"a partition counts up to its limit", []int{8, 0}, nil, 0, 300_000, 250_000, 1 << 24, true},
	{"appends add to what was available", []int{2, 0}, []int{0, 1}, 0, 250_000, 150_000, 1 << 24, false},
	{"appends fall short", []int{1}, []int{1}, 0, 250_000, 1 << 24, 1 << 24, true},
	{"appends count up to the partition limit", []int{0, 0}, []int{8, 0}, 0, 300_000, 250_000, 1 << 24, true},
	{"the segment is closed during the wait", []int{10}, []int{1}, 9, 900_000, 1 << 24, 1 << 24, false},
}

func (c *minBytesCase) request() *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(fetchMaxWait.Milliseconds()), c.minBytes, c.maxBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = "t"
	for i := range c.before {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), c.offset, c.partitionMax
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// fetchWaits sends the request, calls during one second later, and tells whether the response took
// all of fetchMaxWait in the bubble's time.
func (n *node) fetchWaits(t *testing.T, req *kmsg.FetchRequest, during func()) (*kmsg.FetchResponse, bool) {
	t.Helper()
	topics, err := n.admin(t).ListTopics(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	for i := range req.Topics {
		req.Topics[i].TopicID = topics["t"].ID
	}
	broker := n.client(t).SeedBrokers()[0]
	var resp *kmsg.FetchResponse
	took := make(chan time.Duration, 1)
	go func() {
		began := time.Now()
		resp, err = req.RequestWith(t.Context(), broker)
		took <- time.Since(began)
	}()
	time.Sleep(time.Second)
	during()
	waited := <-took >= fetchMaxWait
	if err != nil || resp.ErrorCode != 0 || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
		t.Fatalf("the fetch returned no records: %+v, %v", resp, err)
	}
	return resp, waited
}

func (n *node) batchProducer(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	return n.client(t, append(opts, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// produceBatches appends counts[i] batches with a value of size bytes to partition i.
func produceBatches(t *testing.T, cl *kgo.Client, size int, counts ...int) {
	t.Helper()
	for partition, count := range counts {
		for range count {
			r := &kgo.Record{Partition: int32(partition), Value: make([]byte, size)}
			if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestFetchWaitsOnlyWhileTooFewBytesAreAvailable(t *testing.T) {
	for _, c := range minBytesCases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startBubbleNode(t, vfs.NewMem(), nil)
				n.topic(t, "t", int32(len(c.before)), "segment.bytes", "1048576")
				cl := n.batchProducer(t)
				produceBatches(t, cl, batchBytes, c.before...)
				req := c.request()
				req.SessionEpoch = 0
				resp, waited := n.fetchWaits(t, req, func() { produceBatches(t, cl, batchBytes, c.during...) })
				if waited != c.waits {
					t.Fatalf("waited %v, want %v", waited, c.waits)
				}
				// The session remembers offsets and limits, so an incremental fetch finds the same bytes.
				req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, 1, nil
				if _, waited := n.fetchWaits(t, req, func() {}); waited != c.waits {
					t.Errorf("the incremental fetch waited %v, want %v", waited, c.waits)
				}
			})
		})
	}
}

// The fetch arrives after the transaction's records, and a second transaction stays open behind them.
func TestReadCommittedFetchCountsTheBytesOfACommit(t *testing.T) {
	for minBytes, waits := range map[int32]bool{2 * batchBytes: false, 3 * batchBytes: true} {
		synctest.Test(t, func(t *testing.T) {
			n := startBubbleNode(t, vfs.NewMem(), nil)
			n.topic(t, "t", 1)
			first := n.batchProducer(t, kgo.TransactionalID("first"))
			second := n.batchProducer(t, kgo.TransactionalID("second"))
			for _, cl := range []*kgo.Client{first, second} {
				if err := cl.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
			}
			produceBatches(t, first, batchBytes, 2)
			produceBatches(t, second, batchBytes/10, 20)
			c := minBytesCase{before: []int{0}, minBytes: minBytes, partitionMax: 1 << 24, maxBytes: 1 << 24}
			req := c.request()
			req.IsolationLevel = 1
			_, waited := n.fetchWaits(t, req, func() {
				if err := first.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
					t.Fatal(err)
				}
			})
			if waited != waits {
				t.Errorf("min bytes %d: waited %v, want %v", minBytes, waited, waits)
			}
		})
	}
}
