package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kind is what is promised of what a producer sends.
type kind int

const (
	anything      kind = iota // the same batches again and again: the cheapest client
	plain                     // as little, by a client that does what the others do: what a broker needs depends on who shares its processors
	idempotent                // once, and in order
	transactional             // that, and committed every 100 ms
)

const commitEvery = 100 * time.Millisecond

// once is an idempotent producer, which may have a transactional id; without a producer id it is a plain one.
type once struct {
	*line
	transaction string
	id          int64
	epoch       int16
	out         []stream
	at          int // in out
}

// stream is what a producer sends to one partition: the same batch, under the next sequence.
type stream struct {
	request, batch []byte // batch is within request
	records, next  int32
}

func (p produce) exactlyOnce(ctx context.Context, l *line, topic string, partitions int32, raw []byte, number int, more func() bool) error {
	o := &once{line: l, at: number, id: -1, epoch: -1}
	if p.as == transactional {
		o.transaction, raw = fmt.Sprint(topic, "-", number), slices.Clone(raw)
		binary.BigEndian.PutUint16(raw[21:], 1<<4)
	}
	if p.as != plain {
		if err := o.begin(); err != nil {
			return err
		}
	}
	for partition := range partitions {
		request := encodeProduce(topic, partition, raw, o.transaction)
		o.out = append(o.out, stream{request: request, batch: request[len(request)-len(raw)-tagsBehind:][:len(raw)], records: int32(binary.BigEndian.Uint32(raw[57:]))})
	}
	if p.as != transactional {
		return o.send(ctx, func() []byte {
			if !more() {
				return nil
			}
			return o.request()
		})
	}
	for more() {
		if err := o.transact(ctx, more); err != nil {
			return err
		}
	}
	return nil
}

// tagsBehind is the bytes of a request with one batch that follow it: no tags of the partition, the topic and the request.
const tagsBehind = 3

// request is the next one, to the partitions in turn.
func (o *once) request() []byte {
	o.at = (o.at + 1) % len(o.out)
	s := &o.out[o.at]
	binary.BigEndian.PutUint64(s.batch[43:], uint64(o.id))
	binary.BigEndian.PutUint16(s.batch[51:], uint16(o.epoch))
	sequence := s.next
	if o.id < 0 {
		sequence = -1
	}
	binary.BigEndian.PutUint32(s.batch[53:], uint32(sequence))
	s.next += s.records
	seal(s.batch)
	return s.request
}

// transact is one transaction, whose first batch is counted already. That is sent alone until it is taken: the transaction before may still be ending.
func (o *once) transact(ctx context.Context, more func() bool) error {
	ends := time.Now().Add(commitEvery)
	for first := o.request(); ; {
		if _, err := o.conn.Write(first); err != nil {
			return err
		}
		_, err := readProduced(o.r)
		if err == nil {
			break
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	err := o.send(ctx, func() []byte {
		if time.Now().After(ends) || !more() {
			return nil
		}
		return o.request()
	})
	if err != nil {
		return err
	}
	return o.commit()
}

// begin gets a producer id.
func (o *once) begin() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionTimeoutMillis = 4, 60_000
	if o.transaction != "" {
		req.TransactionalID = &o.transaction
	}
	resp := &kmsg.InitProducerIDResponse{}
	if err := o.askUntilDone(req, resp, func() int16 { return resp.ErrorCode }); err != nil {
		return fmt.Errorf("get a producer id: %w", err)
	}
	o.id, o.epoch = resp.ProducerID, resp.ProducerEpoch
	return nil
}

// commit ends the transaction; the next one has another epoch.
func (o *once) commit() error {
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = 5, o.transaction, o.id, o.epoch, true
	resp := &kmsg.EndTxnResponse{}
	if err := o.askUntilDone(req, resp, func() int16 { return resp.ErrorCode }); err != nil {
		return fmt.Errorf("commit the transaction: %w", err)
	}
	o.id, o.epoch = resp.ProducerID, resp.ProducerEpoch
	for i := range o.out {
		o.out[i].next = 0
	}
	return nil
}

// askUntilDone asks again while the coordinator is not ready, or is still ending a transaction.
func (o *once) askUntilDone(req kmsg.Request, resp kmsg.Response, code func() int16) error {
	resp.SetVersion(req.GetVersion())
	for {
		if _, err := o.conn.Write(encode(req)); err != nil {
			return err
		}
		body, err := readFrame(o.r, nil)
		if err != nil {
			return err
		}
		if err := resp.ReadFrom(body[1:]); err != nil { // one byte of header tags
			return err
		}
		if err := kerr.ErrorForCode(code()); err == nil || !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		time.Sleep(time.Millisecond)
	}
}
