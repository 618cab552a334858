package table

import (
	"testing"

	"ottla/internal/meta/iceberg/state"
)

func TestBothNamesOfAMetadataFileGiveItsVersion(t *testing.T) {
	for file, legacy := range map[string]bool{"o1234567-0123456789abcdef": true, "1234567-0123456789abcdef": false} {
		o := state.Object{Key: "tables/t/metadata/" + file + ".metadata.json"}
		if got := AnnouncedKey(o); got != "tables/t/metadata/v1234567.metadata.json" || HasLegacyName(o) != legacy {
			t.Errorf("%s is announced as %s, and legacy: %v", file, got, HasLegacyName(o))
		}
	}
	const foreign = "tables/t/metadata/00001-0b7e4a52-6d1c-4f6e-9a53-2f1d8c7b9e10.metadata.json"
	if n := parseName(foreign); n.pattern != "" {
		t.Errorf("an external catalog's file counts as ours: %+v", n)
	}
}
