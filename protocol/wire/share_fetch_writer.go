package wire

import (
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// ShareFetchWriter appends the body of a ShareFetch response of version 1 or 2. As with FetchWriter,
// the caller sends the records from wherever they are, and keeps this order:
//
//	Begin { Topic { Partition, the records, EndPartition }... EndTopic }... End
type ShareFetchWriter struct{}

// ShareError is an error code with its nullable message.
type ShareError struct {
	Code    int16
	Message *string
}

func (e ShareError) appendTo(b []byte) []byte {
	return appendNullableString(appendInt16(b, e.Code), e.Message, true)
}

// ShareFetchResult is the part of a partition's response that comes before its records.
type ShareFetchResult struct {
	Partition          int32
	Fetch, Acknowledge ShareError
	Leader             CurrentLeader // always written, whether or not it is Told
	RecordsSize        int
}

// Begin opens the body.
func (ShareFetchWriter) Begin(b []byte, throttleMs int32, err ShareError, lockMs int32, topics int) []byte {
	b = err.appendTo(appendInt32(b, throttleMs))
	return appendLength(appendInt32(b, lockMs), topics, true)
}

// Topic opens a topic.
func (ShareFetchWriter) Topic(b []byte, id protocol.TopicID, partitions int) []byte {
	return appendLength(append(b, id[:]...), partitions, true)
}

// Partition appends a partition up to the length of its records.
func (ShareFetchWriter) Partition(b []byte, r *ShareFetchResult) []byte {
	b = r.Acknowledge.appendTo(r.Fetch.appendTo(appendInt32(b, r.Partition)))
	b = appendInt32(appendInt32(b, int32(r.Leader.ID)), int32(r.Leader.Epoch))
	return appendLength(append(b, 0), r.RecordsSize, true)
}

// EndPartition closes a partition after its records.
func (ShareFetchWriter) EndPartition(b []byte, acquired []sharefetch.Acquired) []byte {
	b = appendLength(b, len(acquired), true)
	for _, a := range acquired {
		b = appendInt64(appendInt64(b, int64(a.First)), int64(a.Last))
		b = append(appendInt16(b, a.DeliveryCount), 0)
	}
	return append(b, 0)
}

// EndTopic closes a topic.
func (ShareFetchWriter) EndTopic(b []byte) []byte { return append(b, 0) }

// End closes the body with the addresses of the leaders that it names.
func (ShareFetchWriter) End(b []byte, endpoints []NodeEndpoint) []byte {
	return append(appendEndpointArray(b, endpoints), 0)
}
