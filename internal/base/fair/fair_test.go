package fair

import (
	"slices"
	"testing"
)

func TestNamesThatAnApplicationGeneratesAreOneFamily(t *testing.T) {
	for family, names := range map[string][]string{
		"console-consumer-": {"console-consumer-4711", "console-consumer-815"},
		"app-":              {"app-f81d4fae-7dec", "app-xkqjz", "app-0-12"},
		"worker":            {"worker", "worker7"},
		"":                  {"f81d4fae-7dec", "12", "deadbeef"},
	} {
		for _, name := range names {
			if got := Family(name); got != family {
				t.Errorf("%s is of the family %q, want %q", name, got, family)
			}
		}
	}
}

func TestOnlyAFamilyWithAQuarterOfTheNamesFillsALimit(t *testing.T) {
	fills := func(name string, names []string) bool {
		return Fills(Held(name, OneEach(slices.Values(names)), len(names)), int64(len(names)))
	}
	held := slices.Concat(slices.Repeat([]string{"leak-1"}, 10), []string{"billing-1", "billing-2", "shipping"})
	for _, names := range [][]string{held, slices.Repeat(held, 100)} {
		for name, want := range map[string]bool{"leak-2": true, "billing-3": false, "shipping": false, "new": false} {
			if got := fills(name, names); got != want {
				t.Errorf("%s among %d names: %v", name, len(names), got)
			}
		}
	}
	if fills("alone", []string{"alone"}) {
		t.Error("a single name fills the limit")
	}
}
