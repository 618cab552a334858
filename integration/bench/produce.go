package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"ottla/log/batch"
)

// produce replays one encoded batch to the partitions of a topic in turn.
type produce struct {
	batch        int // bytes of the records of a batch
	conns, depth int
	bytes        float64 // in all, at scale 1
	as           kind
	codec        batch.Codec
	acked        func(bytes int) // called for each batch of a plain producer, if set
}

const recordBytes = 1000

func (p produce) run(ctx context.Context, b broker, topic string) (work, error) {
	return p.replay(ctx, b, topic, encodeBatch(p.batch))
}

// replay is run with the caller's uncompressed batch.
func (p produce) replay(ctx context.Context, b broker, topic string, raw []byte) (_ work, err error) {
	if p.codec != batch.None {
		if raw, err = batch.Recompress(raw, p.codec, batch.DefaultLevel, math.MaxInt32); err != nil {
			return work{}, err
		}
	}
	total := max(int64(p.bytes**scale)/int64(len(raw)), 1)
	partitions, err := partitionsOf(ctx, b, topic)
	if err != nil {
		return work{}, err
	}
	var sent atomic.Int64
	more := func() bool { return sent.Add(1) <= total }
	g, ctx := errgroup.WithContext(ctx)
	for i := range p.conns {
		g.Go(func() error {
			conn, err := b.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			l := &line{conn: conn, r: bufio.NewReaderSize(conn, 64<<10), depth: p.depth}
			if p.as != anything {
				return p.exactlyOnce(ctx, l, topic, partitions, raw, i, more)
			}
			if p.acked != nil {
				l.acked = func(int64) { p.acked(len(raw)) }
			}
			var requests [][]byte
			for partition := range partitions {
				requests = append(requests, encodeProduce(topic, partition, raw, ""))
			}
			return l.send(ctx, func() []byte {
				if !more() {
					return nil
				}
				i++
				return requests[i%len(requests)]
			})
		})
	}
	return work{bytes: total * int64(len(raw)), requests: total}, g.Wait()
}

// line is a connection that produces.
type line struct {
	conn  net.Conn
	r     *bufio.Reader
	depth int                    // the most requests in flight
	acked func(baseOffset int64) // called for each response, if set
}

// send sends requests until next returns nil, and waits for all responses.
func (l *line) send(ctx context.Context, next func() []byte) error {
	window := make(chan struct{}, l.depth-1) // the reader holds one more while it waits
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(window)
		for request := next(); request != nil; request = next() {
			select {
			case window <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err() // if the reader failed, Wait returns its error
			}
			if _, err := l.conn.Write(request); err != nil {
				return err
			}
		}
		return nil
	})
	g.Go(func() error {
		for range window {
			baseOffset, err := readProduced(l.r)
			if err != nil {
				return fmt.Errorf("produce: %w", err)
			}
			if l.acked != nil {
				l.acked(baseOffset)
			}
		}
		return nil
	})
	return g.Wait()
}

// produceVersion is one that both brokers know: the first with which a transaction's partitions need no request of their own.
const produceVersion = 12

// encodeProduce is a request with one batch; transaction is empty for who has none.
func encodeProduce(topic string, partition int32, raw []byte, transaction string) []byte {
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Partition, rp.Records = partition, raw
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic, rt.Partitions = topic, append(rt.Partitions, rp)
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis, r.Topics = produceVersion, -1, 30000, append(r.Topics, rt)
	if transaction != "" {
		r.TransactionID = &transaction
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, r, 0)
}

// readProduced reads the response to a request with one batch.
func readProduced(r *bufio.Reader) (baseOffset int64, err error) {
	body, err := readFrame(r, nil)
	if err != nil {
		return 0, err
	}
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = produceVersion
	if err := resp.ReadFrom(body[1:]); err != nil { // one byte of header tags
		return 0, err
	}
	p := &resp.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

// readFrame reads a reply's body behind its correlation id, into buf if it is large enough.
func readFrame(r io.Reader, buf []byte) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(head[:])) - 4
	if cap(buf) < n {
		buf = make([]byte, n)
	}
	_, err := io.ReadFull(r, buf[:n])
	return buf[:n], err
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return conn, nil
}

// encodeBatch builds one batch of records of 1000 bytes, half random and half zero, as logs and JSON compress.
func encodeBatch(size int) []byte {
	rng := rand.New(rand.NewPCG(1, 1))
	var records []byte
	n := 0
	for ; len(records)+recordBytes <= max(size, recordBytes+100); n++ {
		v := make([]byte, recordBytes)
		for i := range v {
			if i%16 < 8 {
				v[i] = byte(rng.Uint32())
			}
		}
		if size <= recordBytes {
			v = v[:size-100]
		}
		records = appendRecord(records, n, v)
	}
	return wrapRecords(records, n)
}

// repeatedBatch builds an uncompressed batch of n records with the same value.
func repeatedBatch(value []byte, n int) []byte {
	var records []byte
	for i := range n {
		records = appendRecord(records, i, value)
	}
	return wrapRecords(records, n)
}

func appendRecord(records []byte, offsetDelta int, value []byte) []byte {
	r := kmsg.Record{OffsetDelta: int32(offsetDelta), Value: value}
	r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of zero takes one byte
	return r.AppendTo(records)
}

// wrapRecords puts a batch header in front of n encoded records.
func wrapRecords(records []byte, n int) []byte {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(n - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(n), Records: records}
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	seal(raw)
	return raw
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal puts the checksum into a batch.
func seal(raw []byte) { binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], castagnoli)) }
