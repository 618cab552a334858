package operator

// This file has the application's two clients that behave like Java's and librdkafka's, where franz-go does not. They
// follow the topic's name, keep their state across its deletion, and ignore metadata with a lower leader epoch.

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	maxInFlight    = 5
	requestTimeout = 3 * time.Second
	maxPartitions  = 3
)

// metadataCache is what one client knows of ordersTopic.
type metadataCache struct {
	app        *application
	isFresh    bool
	partitions int
	leaders    [maxPartitions]kmsg.MetadataResponseTopicPartition
	// told has the highest leader epochs by broker. One broker may lag behind another, but not behind itself.
	told      map[int32][maxPartitions]int32
	addresses map[int32]string
}

func newMetadataCache(a *application) metadataCache {
	return metadataCache{app: a, told: map[int32][maxPartitions]int32{}, addresses: map[int32]string{}}
}

// refresh asks any broker, unless the cache is fresh.
func (c *metadataCache) refresh(ctx context.Context, cl *kgo.Client, rng *rand.Rand, create bool) {
	if c.isFresh {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	broker := 1 + rng.IntN(c.app.h.nodes)
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(ordersTopic)}}}
	req.AllowAutoTopicCreation = create
	resp, err := req.RequestWith(ctx, cl.Broker(broker))
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		return
	}
	for _, b := range resp.Brokers {
		c.addresses[b.NodeID] = fmt.Sprint(b.Host, ":", b.Port)
	}
	c.isFresh, c.partitions = true, len(resp.Topics[0].Partitions)
	told := c.told[int32(broker)]
	for _, p := range resp.Topics[0].Partitions {
		if p.LeaderEpoch < told[p.Partition] {
			c.app.fail(epochsRise, "broker %d has told the leader epoch %d for partition %d, and then %d",
				broker, told[p.Partition], p.Partition, p.LeaderEpoch)
		}
		told[p.Partition] = p.LeaderEpoch
		if p.LeaderEpoch >= c.leaders[p.Partition].LeaderEpoch {
			c.leaders[p.Partition] = p
		}
	}
	c.told[int32(broker)] = told
}

// rawReader has no group, and reads from the start when its position is out of range.
type rawReader struct {
	metadataCache
	positions [maxPartitions]int64
}

func (r *rawReader) round(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	r.refresh(ctx, cl, rng, false)
	for n := range int32(r.partitions) {
		if r.fetch(ctx, cl, n) != nil {
			r.isFresh = false
		}
	}
	return nil
}

func (r *rawReader) fetch(ctx context.Context, cl *kgo.Client, n int32) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = n, r.positions[n], 1<<20
	p.CurrentLeaderEpoch = r.leaders[n].LeaderEpoch
	req.Topics = []kmsg.FetchRequestTopic{{Topic: ordersTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, cl.Broker(int(r.leaders[n].Leader)))
	if err != nil {
		return err
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: p.FetchOffset}
	got, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	r.positions[n] = next
	if got.Err == kerr.OffsetOutOfRange {
		r.positions[n] = 0
	}
	for _, record := range got.Records {
		r.app.change([]int{orderNumber(record)}, func(o *order) { o.read = true })
	}
	return got.Err
}

// rawProducer is idempotent, never raises its epoch, and sends a batch until it is acknowledged.
type rawProducer struct {
	metadataCache
	// forgets makes it count from 0 again in a partition that has vanished, as older librdkafka does.
	forgets bool
	queues  [maxPartitions]sendQueue
}

// sendQueue has a partition's unacknowledged batches. Each has one order.
type sendQueue struct {
	orders    []order
	sequence  protocol.Sequence // of the first
	mayBeKept bool              // a broker may have stored some of them
}

func (p *rawProducer) round(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	id, _, err := cl.ProducerID(ctx)
	if err != nil {
		return err // only the first call can fail
	}
	p.refresh(ctx, cl, rng, true)
	if p.partitions == 0 {
		return nil
	}
	key := rng.IntN(keysPerProducer)
	q := &p.queues[key%p.partitions]
	for range min(1+rng.IntN(maxInFlight), maxInFlight-len(q.orders)) {
		q.orders = append(q.orders, p.app.newOrder(fmt.Sprint("r-", key), inDoubt))
	}
	for n := range int32(maxPartitions) {
		if len(p.queues[n].orders) > 0 && p.send(ctx, rng, protocol.ProducerID(id), n) != nil {
			p.isFresh = false
		}
	}
	return nil
}

// send writes all batches of a partition before it reads the first response.
func (p *rawProducer) send(ctx context.Context, rng *rand.Rand, id protocol.ProducerID, n int32) error {
	dialing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := p.app.h.network.Dial(dialing, "tcp", p.addresses[p.leaders[n].Leader])
	if err != nil {
		return err
	}
	defer conn.Close()
	q := &p.queues[n]
	wasNotKept := !q.mayBeKept
	q.mayBeKept = true
	for i, o := range q.orders {
		if _, err := conn.Write(produceRequest(id, n, q.sequence+protocol.Sequence(i), o)); err != nil {
			return err
		}
		retry.Sleep(ctx, time.Duration(rng.IntN(30))*time.Millisecond)
	}
	if deaf := p.app.deafFor(); deaf > 0 || rng.IntN(10) == 0 {
		retry.Sleep(ctx, time.Duration(rng.Int64N(1+int64(max(deaf, 0)))))
		return io.ErrUnexpectedEOF
	}
	if err := conn.SetReadDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	for len(q.orders) > 0 {
		switch err := readProduceResponse(conn); {
		case err == nil:
			p.app.change([]int{q.orders[0].number}, acknowledge)
			q.orders, q.sequence, wasNotKept = q.orders[1:], q.sequence+1, false
			continue
		case err == kerr.UnknownTopicOrPartition && p.forgets && wasNotKept:
			p.app.h.say("# the raw producer counts from 0 again in partition %d", n)
			q.sequence = 0
		case isFatal(err):
			p.app.fail(restoreEnds, "the raw producer gets %v for sequence %d of partition %d", err, q.sequence, n)
		}
		return io.ErrUnexpectedEOF
	}
	q.mayBeKept = false
	return nil
}

func isFatal(err error) bool {
	code, ok := err.(*kerr.Error)
	return ok && !code.Retriable
}

// produceVersion is the last whose headers have no tagged fields.
const produceVersion = 8

func produceRequest(id protocol.ProducerID, n int32, sequence protocol.Sequence, o order) []byte {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = id, 0, sequence
	b.Add(o.sentAt.UnixMilli(), []byte(o.key), fmt.Append(nil, o.number))
	req := &kmsg.ProduceRequest{Version: produceVersion, Acks: -1, TimeoutMillis: 30_000}
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: ordersTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: n, Records: b.Build(nil)}}},
	}
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
}

func readProduceResponse(conn net.Conn) error {
	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body, resp := make([]byte, header.Size-4), kmsg.ProduceResponse{Version: produceVersion}
	_, err := io.ReadFull(conn, body)
	if err := cmp.Or(err, resp.ReadFrom(body)); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}
