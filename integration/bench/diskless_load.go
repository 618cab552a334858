package main

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	// fleetSize producers reach fleetRate with 16 KiB batches for 10 partitions, and five requests in flight.
	fleetSize = 10 * clusterSize
	fleetRate = 40e6 // bytes a second
	// The most that a batch's header and a record's framing add to the values.
	batchOverhead, recordOverhead = 100, 11
)

// fleet is idempotent franz-go producers, spread over the racks, that send full batches at fleetRate. The last
// record of each batch carries an id.
type fleet struct {
	bed        *testbed
	topic      string
	partitions int32
	batch      int     // bytes
	bytes      float64 // in all, at scale 1

	producers []*pacedProducer
	// What the producers have had acknowledged, and what all clients have exchanged with their own rack's node.
	sentBatches, sentBytes, localBytes atomic.Int64
}

// with connects the producers, and closes them after use.
func (f *fleet) with(ctx context.Context, use func() error) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range fleetSize {
		client, err := f.client(i%clusterSize, kgo.ProducerBatchMaxBytes(int32(f.batch)),
			kgo.ProducerLinger(100*time.Millisecond), kgo.WithHooks(f))
		if err != nil {
			return err
		}
		defer client.Close()
		f.producers = append(f.producers, &pacedProducer{client: client})
		g.Go(func() error { return writeToAll(ctx, client, f.topic) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	f.sentBatches.Store(0)
	f.sentBytes.Store(0)
	return use()
}

// client returns a client in the rack of a node.
func (f *fleet) client(node int, more ...kgo.Opt) (*kgo.Client, error) {
	dialer := kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err == nil && address == f.bed.nodes[node].address {
			conn = meteredConn{conn, &f.localBytes}
		}
		return conn, err
	})
	return f.bed.client(append(more, inRackOf(node), dialer)...)
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (f *fleet) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	f.sentBatches.Add(1)
	f.sentBytes.Add(int64(m.UncompressedBytes))
}

func (f *fleet) batches() uint64 { return max(uint64(f.bytes**scale)/uint64(f.batch), 1) }

func (f *fleet) sentGB() float64 { return float64(f.sentBytes.Load()) / 1e9 }

// send returns the acknowledgements of all tracked records. A batch succeeds or fails as a whole.
func (f *fleet) send(ctx context.Context) (acks []ack, _ error) {
	filler, records := untrackedValue(recordBytes), (f.batch-batchOverhead)/(recordBytes+recordOverhead)
	began, interval := time.Now(), time.Duration(f.batch)*time.Second/fleetRate
	for i := uint64(0); i < f.batches() && ctx.Err() == nil; i++ {
		time.Sleep(time.Until(began.Add(time.Duration(i) * interval)))
		// Each producer goes through all partitions, from a start of its own.
		producer, turn := int32(i%fleetSize), int32(i/fleetSize)
		p, partition := f.producers[producer], (turn+producer*f.partitions/fleetSize)%f.partitions
		for range records - 1 {
			p.client.Produce(ctx, &kgo.Record{Topic: f.topic, Partition: partition, Value: filler}, nil)
		}
		last := &kgo.Record{Topic: f.topic, Partition: partition, Value: slices.Clone(filler)}
		setID(last.Value, i+1)
		p.client.Produce(ctx, last, p.note)
	}
	for _, p := range f.producers {
		if err := p.flush(ctx); err != nil {
			return nil, err
		}
		acks = append(acks, p.acks...)
	}
	return acks, nil
}

// meteredConn counts the bytes of both directions.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

func (c meteredConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.bytes.Add(int64(n))
	return n, err
}
