package handlers

import (
	"net"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol/config"
)

// RecordCheck checks the records of one Produce request against the schema registry.
type RecordCheck interface {
	// Append calls try, which appends one batch to a topic with these overrides, until the result is not
	// batch.ErrUndecided. In between it asks the registry, and calls await to wait for the answers.
	Append(topic string, overrides map[string]string, try func(batch.Checker) error,
		await func(done <-chan struct{}) error) error
}

// checksRecords reports whether a topic's batches go through appendChecked.
func (p *produceCall) checksRecords(topic string) bool {
	return p.h.NewRecordCheck != nil && config.ChecksSchemas(p.img.Config(config.Topic, topic))
}

func (p *produceCall) checker() RecordCheck {
	if p.recordCheck == nil {
		p.recordCheck = p.h.NewRecordCheck()
	}
	return p.recordCheck
}

// withChecker calls try with the topic's checker, or with nil if it has none.
func (p *produceCall) withChecker(topic string, try func(batch.Checker) error) error {
	if !p.checksRecords(topic) {
		return try(nil)
	}
	return p.checker().Append(topic, p.img.Config(config.Topic, topic), try, p.holdConnection)
}

func (p *produceCall) appendChecked(topic string, part Partition, records []byte, o log.AppendOptions) error {
	return p.checker().Append(topic, p.img.Config(config.Topic, topic), func(c batch.Checker) error {
		checked := o
		checked.Checker = c
		return part.Append(records, p.scanner.Acks, checked, &p.info)
	}, p.holdConnection)
}

// holdConnection holds up the connection, whose later batches must not overtake this one.
func (p *produceCall) holdConnection(done <-chan struct{}) error {
	if p.scanner.Acks != acksNone {
		return p.c.Await(done)
	}
	select { // Await gives up when the client hangs up, as this one may once it has sent its records
	case <-done:
		return nil
	case <-p.c.Conn.Disconnected():
		return net.ErrClosed
	}
}
