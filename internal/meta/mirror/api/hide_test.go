package api

import (
	"testing"

	"ottla/protocol"
)

func TestErrorsOfTheWholeMirrorDoNotNameHiddenTopics(t *testing.T) {
	for text, shown := range map[string]bool{
		"topic pay-roll: it was deleted": false, "pay-roll-12: no leader": false, "No topic pay-roll.": false,
		"topic pay: it was deleted": true, "cannot reach the source": true,
	} {
		m := Mirror{Topics: []Topic{{Name: "pay"}, {Name: "pay-roll"}}, Report: Report{Problems: []Finding{{Text: text}}}}
		m.Hide(func(_ protocol.ResourceType, name string) bool { return name == "pay" })
		if len(m.Topics) != 1 || len(m.Problems) != 1 || (m.Problems[0].Text == text) != shown {
			t.Errorf("%q: got %+v", text, m)
		}
	}
}
