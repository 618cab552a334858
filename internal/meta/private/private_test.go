package private

import (
	"encoding/json"
	"testing"

	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

func TestEveryRowIsComplete(t *testing.T) {
	seen := map[uint32]bool{}
	for _, row := range Table {
		if seen[row.Tag] || row.Name == "" || row.Needs == 0 {
			t.Errorf("tag %d has two rows, no name or no right", row.Tag)
		}
		seen[row.Tag] = true
		if row.effect != nil && row.Audit == "" && row.Tag != protocol.RegistryTag {
			t.Errorf("the changes of %s are not audited", row.Name)
		}
	}
	if Table[0].Tag != protocol.ReportTag {
		t.Error("a request for the report can carry another one past the gate of a stale node")
	}
}

func TestEffects(t *testing.T) {
	id, err := json.Marshal(protocol.TopicID{1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		tag            uint32
		body           string
		change, quorum bool
	}{
		{trash.Tag, `{"action":"list"}`, false, false},
		{trash.Tag, `{"action":"purge"}`, true, true},
		{trash.Tag, `{`, false, false},
		{protocol.MirrorCommandTag, `{"op":"create"}`, true, true},
		{protocol.MirrorCommandTag, `{"op":"create","dry_run":true}`, false, true},
		{protocol.MirrorStatusTag, `{"op":"describe"}`, false, false},
		{topicrestore.Tag, `{"topic":"a","as":"b"}`, true, false},
		{topicrestore.Tag, `{"topic":"a","as":"b","id":` + string(id) + `}`, false, false},
		{FindingsTag, ``, false, false},
	} {
		row, found := Lookup(c.tag)
		if got := row.Effect([]byte(c.body)); !found || (got.Change != "") != c.change || got.NeedsQuorum != c.quorum {
			t.Errorf("%s %s: got %+v", row.Name, c.body, got)
		}
	}
}
