package handlers

// This file saves the records of a refused batch with acks=0, if a Redirector knows where they belong.

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// Redirector writes the records of a producer that may write to their topic, but has outdated metadata.
type Redirector interface {
	Takes(topic string, refusal error) bool
	// Redirect returns when the records of one intact batch without a producer id are written.
	Redirect(ctx context.Context, to protocol.TopicPartition, batch []byte) error
}

// redirect takes the refusal of p.batch, and returns nil if its records are written after all. The connection waits
// meanwhile, so that no later record overtakes them.
func (p *produceCall) redirect(refusal error) error {
	t := p.batch.Topic.Topic
	if p.scanner.Acks != acksNone || p.h.Redirector == nil || t == nil || p.batch.Partition < 0 ||
		!p.h.Redirector.Takes(t.Name, refusal) {
		return refusal
	}
	records, isPlain := p.plainBatch()
	if !isPlain {
		return refusal
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	redirector, to := p.h.Redirector, protocol.TopicPartition{Topic: t.Name, Partition: p.batch.Partition}
	var result error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result = redirector.Redirect(ctx, to, records)
	}()
	if err := p.Hold(done); err != nil {
		return protocol.Errorf(kerr.BrokerNotAvailable, "the batch was waiting for a topic's swap: %v", err)
	}
	if result == nil {
		p.batch.Info.StoredBytes, p.batch.Info.Duplicate = 0, false // the leaders count what they store
		p.countWritten()
	}
	return result
}

// plainBatch returns a copy of p.batch in format 2, unless that is corrupt, or belongs to a producer id.
func (p *produceCall) plainBatch() (records []byte, isPlain bool) {
	if !p.batch.Parsed && p.c.Version < onlyBatchesSince {
		records, err := batch.FromMessages(p.batch.Records)
		return records, err == nil
	}
	h := &p.batch.Header
	isIntact := p.batch.Parsed && h.Size() == len(p.batch.Records) && batch.CheckCRC(p.batch.Records)
	if !isIntact || h.HasProducer() || h.Attributes.Control() || h.Attributes.Pointer() {
		return nil, false
	}
	return bytes.Clone(p.batch.Records), true
}
