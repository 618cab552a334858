package record

import (
	"maps"
	"slices"
	"testing"
)

// A record of an earlier build must stay what that build reads: the kinds and fields that came later, and only those, have a later level.
func TestLevelIsThatOfTheNewestPart(t *testing.T) {
	later := map[int16][]string{}
	for _, r := range every() {
		m := r.ProtoReflect()
		switch level := Level(r); {
		case level < MinLevel || level > MaxLevel:
			t.Errorf("level %d of %v", level, r)
		case level > MinLevel:
			later[level] = append(later[level], string(m.WhichOneof(kinds()).Name()))
		}
	}
	want := map[int16][]string{
		2: {"controller_registration", "controller_registration", "controller_unregistration", "node_assignment", "broker_registration", "broker_fencing"},
		4: {"partition", "partition_change", "topic_change"},
		5: {"client_quota", "client_quota"},
		6: {
			"access_control_entry", "scram_credential", "scram_credential_removal", "delegation_token",
			"delegation_token_removal", "config", "config",
		},
		7: {
			"access_key", "access_key_removal", "mirror", "mirror_property", "mirror_removal", "mirror_topic",
			"mirror_partition", "mirror_end", "topic", "access_control_entry", "table", "table_removal",
		},
		8: {"topic_rename", "topic"},
	}
	if !maps.EqualFunc(later, want, slices.Equal) {
		t.Errorf("later levels: %v", later)
	}
}
