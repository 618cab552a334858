package main

import (
	"bufio"
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// replicatedProduce sends batches with acks=all to a topic with three replicas. The last record of each batch carries
// an id. The batch's checksum, which the consumer verifies, ties the other records to that one.
type replicatedProduce struct {
	batch, record int     // bytes of the values of a batch, and of one value
	conns         int     // to each leader; 0 is one
	bytes         float64 // in all, at scale 1
}

// inFlight is the most requests that Kafka's idempotent producers keep in flight on a connection.
const inFlight = 5

func (p replicatedProduce) run(ctx context.Context, t *testbed, topic string) (work, error) {
	leaders, err := t.awaitLeaders(ctx, topic)
	if err != nil {
		return work{}, err
	}
	records := p.batch / p.record
	load := &batchLoad{topic: topic, batch: repeatedBatch(untrackedValue(p.record), records), records: int64(records)}
	load.total = max(uint64(p.bytes**scale)/uint64(len(load.batch)), 1)
	did := work{bytes: int64(load.total) * int64(len(load.batch))}
	did.counted, err = t.spent(func() error {
		g, ctx := errgroup.WithContext(ctx)
		for _, leader := range leaders {
			for n := range max(p.conns, 1) {
				g.Go(func() error { return load.sendTo(ctx, leader, n) })
			}
		}
		return g.Wait()
	})
	if err != nil {
		return work{}, err
	}
	return did, t.verify(ctx, topic, load.acks)
}

// untrackedValue returns a record value with id 0. It is not all zeros, which a virtual disk may
// store more cheaply than real data.
func untrackedValue(size int) []byte {
	v := make([]byte, size)
	for i := range size - idBytes {
		v[i] = byte(i)
	}
	return v
}

// batchLoad is the state that the connections of one run share.
type batchLoad struct {
	topic   string
	batch   []byte
	records int64  // in a batch
	total   uint64 // batches to send
	lastID  atomic.Uint64

	mu   sync.Mutex
	acks []ack
}

// sendTo sends batches to the partitions of one leader in turn, from the one at first, until the total is reached.
func (b *batchLoad) sendTo(ctx context.Context, leader leadership, first int) error {
	conn, err := dial(ctx, leader.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var requests [][]byte
	for _, partition := range leader.partitions {
		requests = append(requests, encodeProduce(b.topic, partition, b.batch, ""))
	}
	var acks []ack
	var baseOffsets []int64
	l := &line{conn: conn, r: bufio.NewReaderSize(conn, 64<<10), depth: inFlight}
	l.acked = func(baseOffset int64) { baseOffsets = append(baseOffsets, baseOffset) }
	err = l.send(ctx, func() []byte {
		id := b.lastID.Add(1)
		if id > b.total {
			return nil
		}
		turn := (first + len(acks)) % len(requests)
		acks = append(acks, ack{position: position{partition: leader.partitions[turn]}, id: id})
		request := requests[turn]
		stampBatch(request[len(request)-len(b.batch)-tagsBehind:][:len(b.batch)], id)
		return request
	})
	if err != nil {
		return err
	}
	for i, base := range baseOffsets { // responses arrive in the order of the requests
		acks[i].offset = base + b.records - 1
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acks = append(b.acks, acks...)
	return nil
}

// stampBatch sets the id of the last record of an encoded batch and renews the checksum.
func stampBatch(batch []byte, id uint64) {
	setID(batch[:len(batch)-1], id) // the last byte is the record's count of headers
	seal(batch)
}
