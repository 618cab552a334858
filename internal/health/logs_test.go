package health

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ottla/log"
	"ottla/protocol"
)

func TestCorruptReplicaMessageTellsTheStateAndTheNextStep(t *testing.T) {
	for _, c := range []struct {
		offline, replicated bool
		next                string
	}{
		{false, false, "ottla topic trim"}, {true, false, "restore a backup"},
		{false, true, "--election-type unclean"}, {true, true, "--election-type unclean"},
	} {
		got := describeCorrupt("t", Repair{Alone: true, Offline: c.offline}, c.replicated)
		if strings.Contains(got, "stay readable") == c.offline || strings.Contains(got, "is offline") != c.offline ||
			!strings.Contains(got, c.next) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// DeleteRecords is refused for internal topics.
func TestTheAdviceForACorruptInternalTopicCanBeFollowed(t *testing.T) {
	got := describeCorrupt("__consumer_offsets", Repair{Alone: true}, false)
	if strings.Contains(got, "ottla topic trim") || !strings.Contains(got, "delete the topic, which loses") {
		t.Error(got)
	}
}

func TestACorruptCatalogIsRestoredRatherThanDeleted(t *testing.T) {
	got := describeCorrupt(protocol.CatalogTopic, Repair{Offline: true}, false)
	if !strings.Contains(got, "ottla cluster restore") || strings.Contains(got, "delete") {
		t.Errorf("got %q", got)
	}
}

func TestLostProducerStateIsNoReasonToDeleteRecords(t *testing.T) {
	repair := Repair{Alone: true, RecordsIntact: true, Why: "a producer snapshot is lost"}
	for _, replicated := range []bool{false, true} {
		got := describeCorrupt("t", repair, replicated)
		if !strings.Contains(got, "records are intact") || strings.Contains(got, "trim") || strings.Contains(got, "unclean") {
			t.Error(got)
		}
	}
}

func describeCorrupt(topic string, r Repair, replicated bool) string {
	r.Topic, r.Replicated = topic, replicated
	return message(corruptReplica(1, r))
}

func TestFailedCompactionIsReported(t *testing.T) {
	now := time.UnixMilli(100_000_000)
	failure := &log.Uncompacted{
		Since: now.Add(-3 * time.Hour), Next: now.Add(10 * time.Minute), Err: errors.New("CRC is wrong"),
	}
	const want = "compaction of t-3 on node 2 has been failing for 3h0m, so the log keeps growing: CRC is wrong. " +
		"The next attempt is in 10m0s"
	found := listed(Uncompacted(2, protocol.TopicPartition{Topic: "t", Partition: 3}, failure, now))
	if len(found) != 1 || found[0].Message != want {
		t.Errorf("%+v", found)
	}
}
