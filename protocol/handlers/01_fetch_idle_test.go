package handlers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

// idleSession returns the next request of a session that has all records of partition 0.
func idleSession(t *testing.T) (*broker, *client, *kmsg.FetchRequest) {
	b := newBroker(t)
	b.p0.fill(t, 1)
	c := b.dialOver(t, memnet.New())
	full := fetchRequest(12, fetchOf("t", 0, 2), fetchOf("t", 1, 0))
	full.SessionEpoch = 0
	next := fetchRequest(12)
	next.SessionID, next.SessionEpoch = ask[*kmsg.FetchResponse](c, 12, full).SessionID, 1
	return b, c, next
}

func TestAnIncrementalFetchReadsOnlyPartitionsThatHaveChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c, next := idleSession(t)
		next.MaxWaitMillis = 500
		c.send(12, next)
		synctest.Wait()
		began := time.Now()
		b.p1.fill(t, 1)
		got := fetched(t, answerTo[*kmsg.FetchResponse](c, 12, next))
		if got.Partition != 1 || len(got.RecordBatches) == 0 || time.Since(began) > 0 {
			t.Errorf("after %v: %+v", time.Since(began), got)
		}
		with(func() {
			if b.p0.reads != 1 || b.p1.reads != 2 {
				t.Errorf("the partitions were read %d and %d times, want 1 and 2", b.p0.reads, b.p1.reads)
			}
		})
	})
}

func TestAnIncrementalFetchFindsEveryChangeOfAnIdlePartition(t *testing.T) {
	breakDisk := func(b *broker) { with(func() { b.p0.err = kerr.KafkaStorageError }) }
	for name, c := range map[string]struct {
		change func(*testing.T, *broker, *kmsg.FetchRequest)
		want   error // nil: records
	}{
		"records": {func(t *testing.T, b *broker, _ *kmsg.FetchRequest) { b.p0.fill(t, 1) }, nil},
		"a seek": {func(_ *testing.T, _ *broker, next *kmsg.FetchRequest) {
			next.Topics = fetchRequest(12, fetchOf("t", 0, 0)).Topics
		}, nil},
		"a revoked right": {func(_ *testing.T, b *broker, _ *kmsg.FetchRequest) {
			b.denyTopic(protocol.OpRead, "t")
		}, kerr.TopicAuthorizationFailed},
		"a failure": {func(_ *testing.T, b *broker, _ *kmsg.FetchRequest) {
			breakDisk(b)
			b.p0.waiters.Fail()
		}, kerr.KafkaStorageError},
		"new metadata": {func(_ *testing.T, b *broker, _ *kmsg.FetchRequest) {
			b.controller.image.Store(image.Empty())
		}, kerr.UnknownTopicOrPartition},
		"a change that no waiter hears of": {func(_ *testing.T, b *broker, _ *kmsg.FetchRequest) {
			breakDisk(b)
			time.Sleep(time.Second)
		}, kerr.KafkaStorageError},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, client, next := idleSession(t)
				c.change(t, b, next)
				resp := ask[*kmsg.FetchResponse](client, 12, next)
				if len(resp.Topics) == 0 {
					t.Fatal("the response is empty")
				}
				got := resp.Topics[0].Partitions[0]
				if got.ErrorCode != protocol.ErrorCode(c.want) || (c.want == nil && len(got.RecordBatches) == 0) {
					t.Errorf("got %+v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestASessionWaitsForATopicInTheTrashAndNotForOneThatIsGoneForGood(t *testing.T) {
	id := idOf("t")
	deletion := record.Of(&record.TopicRename{TopicId: id[:], Name: "hidden", Trashed: &record.Trashed{Name: "t"}})
	b := newBroker(t)
	c := b.dial(t)
	full, next := fetchRequest(13, fetchOf("t", 0, 0)), fetchRequest(13)
	full.SessionEpoch = 0
	next.SessionID = ask[*kmsg.FetchResponse](c, 13, full).SessionID
	expectIn := func(img *image.Image, want *kerr.Error) {
		t.Helper()
		b.controller.image.Store(img)
		next.SessionEpoch = max(next.SessionEpoch, 0) + 1
		if got := ask[*kmsg.FetchResponse](c, 13, next).Topics[0].Partitions[0].ErrorCode; got != want.Code {
			t.Errorf("got %v, want %v", kerr.ErrorForCode(got), want)
		}
	}
	trashed, _ := b.controller.Image().Apply(42, 1, []*record.Record{deletion})
	expectIn(trashed, kerr.UnknownTopicOrPartition)
	expectIn(image.Empty(), kerr.UnknownTopicID)
}
