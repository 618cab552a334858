package handlers

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListOffsetsV0ListsFallingOffsets(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	with(func() { b.p0.offsets.LogStart, b.p0.offsets.HighWatermark, b.p0.offsets.LogEnd = 2, 20, 21 })
	for _, tt := range []struct {
		partition, most int32
		timestamp       int64
		want            []int64
		err             error
	}{
		{0, 1, -1, []int64{20}, nil}, {0, 9, -1, []int64{20, 2}, nil}, {0, 9, -2, []int64{2}, nil},
		{0, 9, 500, []int64{7, 2}, nil}, {0, 0, -1, nil, nil}, {0, -1, -1, nil, nil},
		{0, 1, -3, nil, kerr.UnsupportedVersion}, {2, 1, -1, nil, kerr.NotLeaderForPartition},
		{9, 1, -1, nil, kerr.UnknownTopicOrPartition},
	} {
		req := listRequest("t", tt.partition, tt.timestamp)
		asked := &req.Topics[0]
		asked.Partitions[0].MaxNumOffsets = tt.most
		asked.Partitions = append(asked.Partitions, asked.Partitions[0]) // only later versions refuse that
		got := ask[*kmsg.ListOffsetsResponse](c, 0, req).Topics[0].Partitions[1]
		if !slices.Equal(got.OldStyleOffsets, tt.want) || kerr.ErrorForCode(got.ErrorCode) != tt.err {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestRefusedVersionsGetAnErrorAndDoNothing(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	codes := []int16{
		ask[*kmsg.OffsetCommitResponse](c, 0, populated(8, 0)).Topics[0].Partitions[0].ErrorCode,
		ask[*kmsg.OffsetFetchResponse](c, 0, populated(9, 0)).Topics[0].Partitions[0].ErrorCode,
	}
	if !slices.Equal(codes, slices.Repeat([]int16{kerr.UnsupportedVersion.Code}, 2)) || len(b.groups.requests()) > 0 {
		t.Errorf("error codes %v, and the coordinator got %v", codes, b.groups.requests())
	}
}

func TestOldProducersGetAStorageErrorThatTheyRetry(t *testing.T) {
	each(t, 0, func(t *testing.T, b *broker, c *client, v int16) {
		with(func() { b.p0.err = kerr.KafkaStorageError })
		want := kerr.KafkaStorageError
		if v < 4 {
			want = kerr.NotLeaderForPartition
		}
		if got := only(t, ask[*kmsg.ProduceResponse](c, v, populated(0, v))); got.ErrorCode != want.Code {
			t.Errorf("got %+v", got)
		}
	})
}

func TestAnOldProduceWithoutMessagesAppendsNothing(t *testing.T) {
	b := newBroker(t)
	c := b.dial(t)
	for v := range int16(3) {
		req := populated(0, v).(*kmsg.ProduceRequest)
		req.Topics[0].Partitions[0].Records = []byte{}
		got := only(t, ask[*kmsg.ProduceResponse](c, v, req))
		if got.ErrorCode != 0 || got.BaseOffset != -1 || b.p0.state().appends != 0 {
			t.Errorf("version %d: %+v after %d appends", v, got, b.p0.state().appends)
		}
	}
}
