package txn

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// Records of __transaction_state are Kafka's: TransactionLogKey version 0, and TransactionLogValue version 1 (0 is
// read as well). Kafka skips our tagged fields. With lastEpochTag, a new coordinator recognizes a producer that asks
// again for the epoch that it got.
const (
	keyVersion   = 0
	valueVersion = 1
	lastEpochTag = 10_000 // an int16, absent for NoProducerEpoch
	topicsTag    = 10_001 // a compact string and a UUID for each of transaction.topics
)

// record is what says that a transactional id is t from now on; nil: it is forgotten.
func record(id string, t *transaction) runtime.Record {
	key := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	r := runtime.Record{Key: key.AppendTo(nil)}
	if t == nil {
		return r
	}
	v := kmsg.NewTxnMetadataValue()
	v.Version = valueVersion
	v.ProducerID, v.ProducerEpoch = int64(t.producer), int16(t.epoch)
	v.PreviousProducerID, v.NextProducerID = int64(t.previous), int64(t.next)
	v.TimeoutMillis, v.State, v.ClientTransactionVersion = t.timeoutMs, t.state, t.version
	v.StartTimestamp, v.LastUpdateTimestamp = t.startMs, t.updatedMs
	if t.state != kmsg.TransactionStateEmpty {
		v.Topics = []kmsg.TxnMetadataValueTopic{}
	}
	byTopic(t.partitions, func(topic string, partitions []int32) {
		v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: partitions})
	})
	if t.lastEpoch != protocol.NoProducerEpoch {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(t.lastEpoch)))
	}
	if len(t.topics) > 0 {
		v.UnknownTags.Set(topicsTag, encodeTopics(t.topics))
	}
	r.Value = v.AppendTo(nil)
	return r
}

// byTopic calls yield with the partitions of each topic; those of one topic are together.
func byTopic(tps []protocol.TopicPartition, yield func(topic string, partitions []int32)) {
	for len(tps) > 0 {
		topic := tps[0].Topic
		var partitions []int32
		for len(tps) > 0 && tps[0].Topic == topic {
			partitions = append(partitions, tps[0].Partition)
			tps = tps[1:]
		}
		yield(topic, partitions)
	}
}

// parse reads a record. ok is false for one of a kind that is not known; t is nil for a tombstone.
func parse(r runtime.Record) (id string, t *transaction, ok bool, err error) {
	if len(r.Key) < 2 {
		return "", nil, false, fmt.Errorf("key of %d bytes is too short", len(r.Key))
	}
	if binary.BigEndian.Uint16(r.Key) != keyVersion {
		return "", nil, false, nil
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(r.Key); err != nil {
		return "", nil, false, fmt.Errorf("key: %w", err)
	}
	if r.Value == nil {
		return k.TransactionalID, nil, true, nil
	}
	v := kmsg.NewTxnMetadataValue()
	if err := v.ReadFrom(r.Value); err != nil {
		return "", nil, false, fmt.Errorf("value of %q: %w", k.TransactionalID, err)
	}
	if v.Version < 0 || v.Version > valueVersion {
		return "", nil, false, fmt.Errorf("value of %q: unsupported version %d", k.TransactionalID, v.Version)
	}
	if v.State < kmsg.TransactionStateEmpty || v.State > kmsg.TransactionStateCompleteAbort {
		return "", nil, false, fmt.Errorf("value of %q: invalid transaction state %d", k.TransactionalID, v.State)
	}
	t = fromValue(&v)
	t.topics, err = decodeTopics(tagged.Value(&v.UnknownTags, topicsTag))
	if err != nil {
		return "", nil, false, fmt.Errorf("topic ids of %q: %w", k.TransactionalID, err)
	}
	return k.TransactionalID, t, true, nil
}

func fromValue(v *kmsg.TxnMetadataValue) *transaction {
	t := &transaction{
		producer: protocol.ProducerID(v.ProducerID), epoch: protocol.ProducerEpoch(v.ProducerEpoch),
		previous: protocol.ProducerID(v.PreviousProducerID), next: protocol.ProducerID(v.NextProducerID), lastEpoch: protocol.NoProducerEpoch,
		timeoutMs: v.TimeoutMillis, state: v.State, version: v.ClientTransactionVersion, startMs: v.StartTimestamp, updatedMs: v.LastUpdateTimestamp,
	}
	for _, topic := range v.Topics {
		for _, p := range topic.Partitions {
			t.partitions = append(t.partitions, protocol.TopicPartition{Topic: topic.Topic, Partition: p})
		}
	}
	t.partitions = ascending(t.partitions)
	if b := tagged.Value(&v.UnknownTags, lastEpochTag); len(b) == 2 {
		t.lastEpoch = protocol.ProducerEpoch(binary.BigEndian.Uint16(b))
	}
	return t
}
