package cluster

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

func TestANewDeadLetterIsNotTakenForALostOneThatWasDiscarded(t *testing.T) {
	withLosableTopic(t, "dlq.q", func(t *testing.T, n *node, begin, lose func()) {
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"}, "ottla.share.ttl.ms=1")
		n.expire(t, 2)
		begin()
		n.expire(t, 2)
		letters, err := groupadmin.DeadLetters(t.Context(), n.client(t), "q", groupadmin.LetterID{}, 10)
		if len(letters) != 4 {
			t.Fatalf("%d letters: %v", len(letters), err)
		}
		discard := func(want int64) {
			t.Helper()
			chosen := []groupadmin.LetterID{letters[1].ID(), letters[3].ID()}
			if got, err := groupadmin.DiscardLetters(t.Context(), n.client(t), "q", chosen); got != want || err != nil {
				t.Fatalf("discarded %d letters, want %d: %v", got, want, err)
			}
		}
		discard(2)
		lose()
		n.expire(t, 3)
		n.expectEndOffset(t, "dlq.q", 5)
		discard(0) // from a page that is out of date
		if sent := n.redrive(t, "q").Sent; sent != 4 {
			t.Errorf("sent %d letters, want all 4 but the one at offset 1", sent)
		}
	})
}

func TestAQueueDoesNotFinishRecordsWithoutADelivery(t *testing.T) {
	withLosableTopic(t, "dlq.q", func(t *testing.T, n *node, _, _ func()) {
		n.createQueue(t, groupadmin.QueueSpec{Name: "q"})
		n.produce(t, "q", 0, 1)
		topics, err := kadm.NewClient(n.client(t)).ListTopics(t.Context(), "q")
		if err != nil {
			t.Fatal(err)
		}
		req := sharestatus.NewRequest("q", map[protocol.TopicID][]int32{protocol.TopicID(topics["q"].ID): {0}},
			sharestatus.Query{Finish: &sharestatus.Range{To: 1}})
		resp, err := req.RequestWith(t.Context(), n.client(t).Broker(int(topics["q"].Partitions[0].Leader)))
		if err != nil {
			t.Fatal(err)
		}
		results, err := sharestatus.ParseResponse(resp)
		if len(results) != 1 || !errors.Is(results[0].Err, kerr.InvalidRequest) {
			t.Errorf("results %+v, error %v", results, err)
		}
	})
}
