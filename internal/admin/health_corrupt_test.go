package admin

import (
	"strings"
	"testing"

	"ottla/protocol/handlers"
)

func TestCorruptReplicaMessageTellsTheStateAndTheNextStep(t *testing.T) {
	for _, c := range []struct {
		offline, replicated bool
		next                string
	}{
		{false, false, "kafka-delete-records.sh"}, {true, false, "restore a backup"},
		{false, true, "--election-type unclean"}, {true, true, "--election-type unclean"},
	} {
		got := corruptReplicaMessage("t-0", 1, handlers.Repair{Alone: true, Offline: c.offline}, c.replicated)
		if strings.Contains(got, "stay readable") == c.offline || strings.Contains(got, "is offline") != c.offline ||
			!strings.Contains(got, c.next) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
