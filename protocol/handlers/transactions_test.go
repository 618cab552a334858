package handlers

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/protocol"
)

// populatedTransaction is a request of each of the transactions' keys that would do something to id "tx", topic "t" and group "g"; nil for other keys.
func populatedTransaction(key int16) kmsg.Request {
	switch req := kmsg.RequestForKey(key).(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		req.TransactionalID, req.Topics = "tx", []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		t := kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: "t", Partitions: []int32{0}}
		req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: "tx", Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{t}}}
		return req
	case *kmsg.AddOffsetsToTxnRequest:
		req.TransactionalID, req.Group = "tx", "g"
		return req
	case *kmsg.EndTxnRequest:
		req.TransactionalID = "tx"
		return req
	case *kmsg.WriteTxnMarkersRequest:
		return markersOf("t", 0)
	case *kmsg.DescribeTransactionsRequest:
		req.TransactionalIDs = []string{"tx"}
		return req
	case *kmsg.ListTransactionsRequest:
		return req
	}
	return nil
}

func markersOf(topic string, partitions ...int32) *kmsg.WriteTxnMarkersRequest {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 7, ProducerEpoch: 1, Committed: true, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: partitions}}}}
	return req
}

// All partitions become part of a transaction, or none: then each is told whether it was to blame.
func TestAddPartitionsIsAllOrNothing(t *testing.T) {
	each(t, 24, func(t *testing.T, b *broker, c *client, v int16) {
		req := populatedTransaction(24).(*kmsg.AddPartitionsToTxnRequest)
		req.Topics[0].Partitions = []int32{0, 9}
		req.Transactions[0].Topics[0].Partitions = []int32{0, 9}
		resp := ask[*kmsg.AddPartitionsToTxnResponse](c, v, req)
		var got []int16
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				got = append(got, p.ErrorCode)
			}
		}
		for _, t := range resp.Transactions {
			for _, p := range t.Topics[0].Partitions {
				got = append(got, p.ErrorCode)
			}
		}
		if want := []int16{kerr.OperationNotAttempted.Code, kerr.UnknownTopicOrPartition.Code}; !slices.Equal(got, want) {
			t.Errorf("codes %v, want %v", got, want)
		}
	})
}

// Every partition answers for itself; the groups' are told by their coordinators.
func TestWriteTxnMarkers(t *testing.T) {
	each(t, 27, func(t *testing.T, b *broker, c *client, v int16) {
		b.controller.image.Store(testImage(topicRecords(offsetsTopic, int32(self))...))
		with(func() { b.partitions.led[protocol.TopicIDPartition{ID: idOf(offsetsTopic)}] = b.p1 })
		req := markersOf("t", 0, 9)
		req.Markers[0].Topics = append(req.Markers[0].Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: offsetsTopic, Partitions: []int32{0}})
		resp := ask[*kmsg.WriteTxnMarkersResponse](c, v, req)
		got := map[protocol.TopicPartition]int16{}
		for _, t := range resp.Markers[0].Topics {
			for _, p := range t.Partitions {
				got[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
			}
		}
		want := map[protocol.TopicPartition]int16{{Topic: "t"}: 0, {Topic: "t", Partition: 9}: kerr.UnknownTopicOrPartition.Code, {Topic: offsetsTopic}: 0}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("codes %v, want %v", got, want)
		}
		with(func() {
			if len(b.p0.ended) != 1 || !b.p0.ended[0].Commit || len(b.groups.ended) != 1 || len(b.p1.ended) != 0 {
				t.Errorf("told: the partition %v, the groups %v, their log %v", b.p0.ended, b.groups.ended, b.p1.ended)
			}
		})
	})
}

// slowGroups answers about markers when it is told to.
type slowGroups struct {
	Groups
	answer func(error)
}

func (g *slowGroups) EndTransaction(_ int32, _ log.TransactionEnd, done func(error)) { g.answer = done }

// A coordinator of groups that does not answer holds up no more than its own marker, and that not for ever.
func TestMarkersOfGroupsHaveATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t, topicRecords(offsetsTopic, int32(self))...)
		b.partitions.led[protocol.TopicIDPartition{ID: idOf(offsetsTopic)}] = b.p1
		groups := &slowGroups{Groups: b.groups}
		b.Groups = groups
		req := markersOf("t", 0)
		req.Markers[0].Topics = append(req.Markers[0].Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: offsetsTopic, Partitions: []int32{0}})
		for _, in := range []time.Duration{time.Second, time.Minute} {
			var got []int16
			b.WriteMarkers(req, func(resp *kmsg.WriteTxnMarkersResponse) {
				for _, t := range resp.Markers[0].Topics {
					got = append(got, t.Partitions[0].ErrorCode)
				}
			})
			time.Sleep(in)
			groups.answer(kerr.InvalidProducerEpoch)
			synctest.Wait()
			want := []int16{0, kerr.InvalidProducerEpoch.Code}
			if in > markersTimeout {
				want[1] = kerr.RequestTimedOut.Code
			}
			if !slices.Equal(got, want) {
				t.Errorf("answered after %v: codes %v, want %v", in, got, want)
			}
		}
	})
}

// movedPartitions are led in another epoch after each marker: their leadership was lost and came back.
type movedPartitions struct{ *fakePartitions }

type movedPartition struct{ *fakePartition }

func (ps movedPartitions) Leader(id protocol.TopicID, partition int32) (Partition, error) {
	return movedPartition{ps.led[protocol.TopicIDPartition{ID: id, Partition: partition}]}, nil
}

func (p movedPartition) EndTransaction(e log.TransactionEnd, info *log.AppendInfo) error {
	err := p.fakePartition.EndTransaction(e, info)
	with(func() { p.offsets.Epoch++; p.offsets.FirstEpoch++ })
	return err
}

// Where the leader has changed since the marker was appended, its offset may be another record's.
func TestMarkersOfALostLeadershipAreNotWritten(t *testing.T) {
	b := newBroker(t)
	b.Partitions = movedPartitions{b.partitions}
	done := make(chan int16, 1)
	b.WriteMarkers(markersOf("t", 0), func(resp *kmsg.WriteTxnMarkersResponse) { done <- resp.Markers[0].Topics[0].Partitions[0].ErrorCode })
	if code := <-done; code != kerr.NotLeaderForPartition.Code {
		t.Errorf("code %d", code)
	}
}

func TestMarkersThatFailAllSaySo(t *testing.T) {
	for _, topic := range markersFailed(markersOf("t", 0, 1), kerr.RequestTimedOut.Code).Markers[0].Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != kerr.RequestTimedOut.Code {
				t.Errorf("partition %d: code %d", p.Partition, p.ErrorCode)
			}
		}
	}
}
