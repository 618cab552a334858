package image

// Every cluster counts its producer ids from 0, so the producer state that a mirror copies can name an id that
// this cluster has given to another producer. A leader could then drop that producer's batch as a duplicate.
// With its first mirror a cluster therefore retires all its ids, and goes on in a random range.

import (
	"strconv"

	"ottla/controller/record"
	"ottla/protocol"
)

// retiredProducerIDs is an internal config with the id that follows the retired ones.
const retiredProducerIDs = "producer.ids.retired"

// RetireProducerIDs returns the records that retire the ids handed out so far, and skip a number of further
// ones. There are none if the cluster has done that before.
func (i *Image) RetireProducerIDs(skip int64) []*record.Record {
	if _, done := i.Config(internalScope, "")[retiredProducerIDs]; done {
		return nil
	}
	next := int64(i.producers)
	return []*record.Record{
		internalConfig(retiredProducerIDs, strconv.FormatInt(next, 10)),
		record.Of(&record.ProducerIDs{Next: next + skip, BrokerId: int32(protocol.NoBroker), BrokerEpoch: -1}),
	}
}

// ProducerIDRetired reports whether the cluster allocated id before its first mirror.
func (i *Image) ProducerIDRetired(id protocol.ProducerID) bool {
	value, ok := i.Config(internalScope, "")[retiredProducerIDs]
	if !ok || id < 0 {
		return false
	}
	end, err := strconv.ParseInt(value, 10, 64)
	return err == nil && int64(id) < end
}

// CheckProducerID refuses a retired id for a topic that a mirror has created. The error is INVALID_RECORD,
// because clients answer the errors about producer ids by retrying with the same id.
func (i *Image) CheckProducerID(topic protocol.TopicID, id protocol.ProducerID) error {
	t := i.TopicByID(topic)
	if t == nil || !t.FromMirror || !i.ProducerIDRetired(id) {
		return nil
	}
	return protocol.InvalidRecordf("Topic %s was copied from another cluster, where the producer id %d "+
		"may belong to another producer. Restart this producer, so that it gets a new id.", t.Name, id)
}
