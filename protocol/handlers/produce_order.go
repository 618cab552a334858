package handlers

// This file applies server.Overtaking to Produce.

import (
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/server"
)

const overtakes = "an earlier batch of the producer must come first"

var (
	errOvertakes            = protocol.Errorf(kerr.NotLeaderForPartition, overtakes)
	errOvertakesBelowMinISR = protocol.Errorf(kerr.NotEnoughReplicas, overtakes)
)

func (p *produceCall) stream() server.Stream {
	return server.Stream{
		Topic:     crc32.Update(crc32.ChecksumIEEE(p.topicID[:]), crc32.IEEETable, p.topicName),
		Partition: p.batch.Partition, ProducerID: p.batch.Header.ProducerID, ProducerEpoch: p.batch.Header.ProducerEpoch,
	}
}

// checkOrder reports whether p.batch follows one that this broker has refused, and refuses it if that was just now.
func (p *produceCall) checkOrder() (followsRefused bool, _ error) {
	o := p.c.Conn.Overtaking()
	if !o.Possible() || !p.batch.Parsed {
		return false, nil
	}
	return o.Follows(p.c.Received, p.stream(), p.batch.Header.BaseSequence)
}

// awaitRetry takes the refusal of p.batch.
func (p *produceCall) awaitRetry(err error) {
	if err == errOvertakes || err == errOvertakesBelowMinISR || !p.batch.Parsed || !p.batch.Header.HasProducer() {
		return
	}
	o, sequence := p.c.Conn.Overtaking(), p.batch.Header.BaseSequence
	switch {
	case errors.Is(err, kerr.NotEnoughReplicas):
		o.Refused(p.c.Received, p.stream(), sequence, errOvertakesBelowMinISR)
	case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.UnknownTopicOrPartition),
		errors.Is(err, kerr.UnknownTopicID):
		o.Refused(p.c.Received, p.stream(), sequence, errOvertakes)
	}
}
