package clusteradmin

import (
	"strings"
	"testing"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

func TestCorruptReplicaMessageTellsTheStateAndTheNextStep(t *testing.T) {
	for _, c := range []struct {
		offline, replicated bool
		next                string
	}{
		{false, false, "ottla topic trim"}, {true, false, "restore a backup"},
		{false, true, "--election-type unclean"}, {true, true, "--election-type unclean"},
	} {
		got := corruptReplicaMessage(protocol.TopicPartition{Topic: "t"}, 1,
			handlers.Repair{Alone: true, Offline: c.offline}, c.replicated)
		if strings.Contains(got, "stay readable") == c.offline || strings.Contains(got, "is offline") != c.offline ||
			!strings.Contains(got, c.next) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// DeleteRecords is refused for internal topics.
func TestTheAdviceForACorruptInternalTopicCanBeFollowed(t *testing.T) {
	got := corruptReplicaMessage(protocol.TopicPartition{Topic: "__consumer_offsets"}, 1,
		handlers.Repair{Alone: true}, false)
	if strings.Contains(got, "ottla topic trim") || !strings.Contains(got, "delete the topic, which loses") {
		t.Error(got)
	}
}

func TestACorruptCatalogIsRestoredRatherThanDeleted(t *testing.T) {
	got := corruptReplicaMessage(protocol.TopicPartition{Topic: protocol.CatalogTopic}, 1,
		handlers.Repair{Offline: true}, false)
	if !strings.Contains(got, "ottla cluster restore") || strings.Contains(got, "delete") {
		t.Errorf("got %q", got)
	}
}

func TestLostProducerStateIsNoReasonToDeleteRecords(t *testing.T) {
	repair := handlers.Repair{Alone: true, Why: log.ErrProducerStateLost.Error() + " until tomorrow"}
	for _, replicated := range []bool{false, true} {
		got := corruptReplicaMessage(protocol.TopicPartition{Topic: "t"}, 1, repair, replicated)
		if !strings.Contains(got, "records are intact") || strings.Contains(got, "trim") || strings.Contains(got, "unclean") {
			t.Error(got)
		}
	}
}
