package config

import "testing"

func TestConfluentsTopicConfigsAreDescribedOnlyWhereSet(t *testing.T) {
	v := Values{Override: map[string]string{ConfluentValueValidation: "true"}}
	for name, want := range map[string]bool{ConfluentValueValidation: true, ConfluentKeyValidation: false} {
		if got := v.Describes(Lookup(Topic, name)); got != want {
			t.Errorf("%s is described: %v, want %v", name, got, want)
		}
	}
}
