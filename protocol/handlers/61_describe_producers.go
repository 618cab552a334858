package handlers

// DescribeProducers (key 61), version 0: the idempotent producers that partitions remember, and the transactions that they have open (KIP-664). Tools look for hanging transactions with it.
//
// Any replica answers, with what its own log holds.
//
// Read on the topic is needed, else its partitions are TOPIC_AUTHORIZATION_FAILED. INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER.
// Differs from Apache Kafka: producers come by id, where Kafka's order is that of a hash table.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/log/producer"
	"ottla/protocol"
)

func describeProducers(r *request, req *kmsg.DescribeProducersRequest) kmsg.Response {
	type out = kmsg.DescribeProducersResponseTopicPartition
	img := r.Controller.Image()
	fail := func(partition *int32, err error) out { // without words, as Kafka says it
		o := kmsg.NewDescribeProducersResponseTopicPartition()
		o.Partition, o.ErrorCode = *partition, r.code(err)
		return o
	}
	failTopic := func(partition *int32, err error) out {
		o := fail(partition, err)
		o.ErrorMessage = protocol.ErrorMessage(err)
		return o
	}
	describe := func(topic *image.Topic, partition int32) (out, error) {
		o := kmsg.NewDescribeProducersResponseTopicPartition()
		o.Partition = partition
		producers, err := r.producers(topic.ID, partition)
		for _, p := range producers {
			a := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
			a.ProducerID, a.ProducerEpoch, a.LastSequence, a.LastTimestamp = int64(p.ID), int32(p.Epoch), int32(p.LastSequence), p.LastTimestamp
			a.CoordinatorEpoch, a.CurrentTxnStartOffset = p.CoordinatorEpoch, int64(p.TxnFirst)
			o.ActiveProducers = append(o.ActiveProducers, a)
		}
		return o, err
	}

	resp := kmsg.NewPtrDescribeProducersResponse()
	for _, t := range req.Topics {
		answer := kmsg.NewDescribeProducersResponseTopic()
		answer.Topic = t.Topic
		if topic, err := r.producersOf(img, t.Topic); err != nil {
			answer.Partitions = failAll(t.Partitions, err, failTopic)
		} else {
			call := func(partition *int32) (out, error) { return describe(topic, *partition) }
			answer.Partitions = walkReplicas(topic, true, t.Partitions, func(p *int32) int32 { return *p }, call, fail)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

// producers returns the producer state of this broker's replica of a partition.
func (h *Handlers) producers(id protocol.TopicID, partition int32) ([]producer.Info, error) {
	l, _, err := h.Partitions.ReplicaLog(id, partition)
	if err != nil {
		return nil, err
	}
	return l.Producers()
}

// producersOf is the topic, for a caller who may read it. A name that no topic can have is told to everybody.
func (r *request) producersOf(img *image.Image, name string) (*image.Topic, error) {
	topic := img.Topic(name)
	switch err := unknownTopic(name); {
	case err != kerr.UnknownTopicOrPartition:
		return nil, err
	case !r.mayTopic(protocol.OpRead, name):
		return nil, kerr.TopicAuthorizationFailed
	case topic == nil:
		return nil, err
	}
	return topic, nil
}
