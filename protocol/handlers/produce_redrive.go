package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
)

// checkRedrive guards the producer ids that are reserved for a redrive, which sends the dead letters of a queue (a
// share group) back to it. Only a client that may redrive the queue can use them. Any other producer could hide a
// record from the topic's other readers, or make the next redrive skip dead letters as already sent.
func (p *produceCall) checkRedrive() error {
	id := p.batch.Header.ProducerID
	if !p.batch.Parsed || !id.IsRedrive() {
		return nil
	}
	var queue string // the id has only a checksum of the name
	err := batch.Visit(p.batch.Records, batch.MaxDecompressed, func(first *batch.Record) bool {
		queue = string(first.Headers.Last(queueheader.RedriveGroup))
		return false
	})
	if err != nil {
		return err
	}
	if id != protocol.RedriveProducer(queue, uint32(id), id.IsForOneQueue()) {
		return protocol.InvalidRecordf("The producer id %d is reserved for the redrive of a queue.", id)
	}
	progress := protocol.Resource{Type: protocol.ResourceGroup, Name: protocol.RedrivePrefix + queue}
	if !p.h.allowed(p.row, p.c, protocol.OpRead, progress) {
		return kerr.GroupAuthorizationFailed
	}
	// Compaction keeps such a record until its key is written again, also after the key's tombstone.
	if id.IsForOneQueue() && config.Compacted(p.h.topicValues(p.img, p.batch.Topic.Name)) {
		return protocol.Errorf(kerr.PolicyViolation, "The topic is compacted, and would keep a redriven value after its "+
			"key was deleted. Send the letters to another topic with --to, or as new values with --all-readers.")
	}
	return nil
}
