package fair

import (
	"fmt"
	"maps"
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

func TestOnlyAFamilyWithAQuarterOfTheNamesDominates(t *testing.T) {
	held := slices.Concat(slices.Repeat([]string{"leak-1"}, 10), []string{"billing-1", "billing-2", "shipping"})
	for name, want := range map[string]bool{"leak-2": true, "billing-3": false, "shipping": false, "new": false} {
		if got := Dominates(name, slices.Values(held)); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if Dominates("alone", slices.Values([]string{"alone"})) {
		t.Error("a single name dominates")
	}
}

func TestALargeHolderAmongManyCountsExactly(t *testing.T) {
	holders := map[string]int64{"billing-value": 500, "billing-key": 7, "billing-eu-value": 90}
	for i := range 10 * Sample {
		holders[fmt.Sprint("leak-", i)] = 2
	}
	for name, want := range map[string]int64{"billing-value": 507, "leak-0": 20 * Sample, "new": 0} {
		if got := Held(name, maps.All(holders), func(_ string, n int64) int64 { return n }); got != want {
			t.Errorf("the family of %s holds %d, want %d", name, got, want)
		}
	}
}
