// Package kafkago reads partitions with segmentio/kafka-go, a strict client for compacted logs. It
// cannot get past a response that holds only empty batches, and misreads two empty batches in a row.
package kafkago

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/segmentio/kafka-go"
)

// Record identifies a record. kafka-go also returns transaction markers and aborted records.
type Record struct {
	Offset     int64
	Key, Value string
}

// Options describes a read of partition 0.
type Options struct {
	Topic         string
	MaxBytes      int // of each fetch
	ReadCommitted bool
}

// ReadAll reads from the start of the partition to its high watermark, over a connection to its
// leader, which it closes. Where an application would stall or loop, ReadAll returns an error.
func ReadAll(c net.Conn, o Options) (records []Record, err error) {
	conn := kafka.NewConn(c, o.Topic, 0)
	defer func() { err = errors.Join(err, conn.Close()) }()
	at, end, err := conn.ReadOffsets()
	if err != nil {
		return nil, fmt.Errorf("list offsets: %w", err)
	}
	if _, err := conn.Seek(at, kafka.SeekAbsolute); err != nil {
		return nil, fmt.Errorf("seek to offset %d: %w", at, err)
	}
	config := kafka.ReadBatchConfig{MinBytes: 1, MaxBytes: o.MaxBytes, MaxWait: time.Second}
	if o.ReadCommitted {
		config.IsolationLevel = kafka.ReadCommitted
	}
	for at < end {
		if records, err = fetch(conn, config, records); err != nil {
			return records, fmt.Errorf("fetch at offset %d: %w", at, err)
		}
		next, _ := conn.Offset()
		if next <= at {
			return records, fmt.Errorf("stalled: the fetch at offset %d of %d led to offset %d", at, end, next)
		}
		at = next
	}
	return records, nil
}

// fetch appends the records of one response.
func fetch(conn *kafka.Conn, config kafka.ReadBatchConfig, records []Record) ([]Record, error) {
	batch := conn.ReadBatchWith(config)
	for {
		m, err := batch.ReadMessage()
		if errors.Is(err, io.EOF) {
			return records, batch.Close()
		}
		if err != nil {
			return records, errors.Join(err, batch.Close())
		}
		records = append(records, Record{m.Offset, string(m.Key), string(m.Value)})
	}
}
