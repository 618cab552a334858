package image

import (
	"testing"

	"ottla/controller/record"
)

func sealerOf(key byte, unreadable *int) *Sealer {
	return &Sealer{Key: func() SealingKey { return SealingKey{key} }, Seals: true, Unreadable: func() { *unreadable++ }}
}

func TestSecretsAreSealedFromTheirLevelOn(t *testing.T) {
	unreadable := 0
	level := func(n int16) *record.Record {
		return record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(n)})
	}
	key := record.Of(&record.AccessKey{Id: "id", User: "u", Secret: "secret"})
	before, _ := EmptyWith(sealerOf(1, &unreadable)).Apply(1, 1, []*record.Record{level(record.LevelOfCustody - 1), key})
	if before.Seal(key) != key || before.SecretsOutdatedAt() != 0 {
		t.Error("a release without the level could not read the key")
	}
	after, _ := before.Apply(2, 1, []*record.Record{level(record.LevelOfCustody)})
	sealed := after.Seal(key)
	if !IsSealed(sealed.GetAccessKey().Secret) || after.SecretsOutdatedAt() != 2 {
		t.Fatalf("after the upgrade the key is stored as %v, and is outdated at %d", sealed, after.SecretsOutdatedAt())
	}

	moved := record.Of(&record.AccessKey{Id: "other", Secret: sealed.GetAccessKey().Secret})
	for name, c := range map[string]struct {
		sealer *Sealer
		stored *record.Record
		opens  bool
	}{
		"the same secret": {sealerOf(1, &unreadable), sealed, true},
		"another secret":  {sealerOf(2, &unreadable), sealed, false},
		"another place":   {sealerOf(1, &unreadable), moved, false},
		"a tool":          {nil, sealed, false},
	} {
		img, _ := EmptyWith(c.sealer).Apply(1, 1, []*record.Record{level(record.LevelOfCustody), c.stored})
		got := img.AccessKey(c.stored.GetAccessKey().Id).Secret
		if c.opens && got != "secret" || !c.opens && got != sealed.GetAccessKey().Secret || img.SecretsOutdatedAt() != 0 {
			t.Errorf("%s: got %q, outdated at %d", name, got, img.SecretsOutdatedAt())
		}
	}
	if unreadable != 2 {
		t.Errorf("%d values were reported as unreadable, want 2", unreadable)
	}
}
