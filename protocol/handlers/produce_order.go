package handlers

// This file applies server.Overtaking to Produce.

import (
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/server"
)

var errOvertakes = protocol.Errorf(kerr.NotLeaderForPartition, "an earlier batch of the producer must come first")

func (p *produceCall) stream() server.Stream {
	return server.Stream{
		Topic:     crc32.Update(crc32.ChecksumIEEE(p.topicID[:]), crc32.IEEETable, p.topicName),
		Partition: p.batch.Partition, ProducerID: p.batch.Header.ProducerID, ProducerEpoch: p.batch.Header.ProducerEpoch,
	}
}

// overtakes reports whether p.batch follows one that this broker has just refused.
func (p *produceCall) overtakes() bool {
	o, now := p.c.Conn.Overtaking(), p.c.Received
	return o.Possible(now) && p.batch.Parsed && o.Overtakes(now, p.stream(), p.batch.Header.BaseSequence)
}

// awaitRetry takes the refusal of p.batch.
func (p *produceCall) awaitRetry(err error) {
	mayAcceptSoon := errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.NotEnoughReplicas) ||
		errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
	if mayAcceptSoon && err != errOvertakes && p.batch.Parsed && p.batch.Header.HasProducer() {
		p.c.Conn.Overtaking().Refused(p.c.Received, p.stream(), p.batch.Header.BaseSequence)
	}
}
