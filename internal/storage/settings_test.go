package storage

import (
	"testing"

	"ottla/protocol/config"
)

func TestTheIndexOfTheSpoolShrinksWithTheObjects(t *testing.T) {
	for objectBytes, want := range map[string]int{"67108864": 1 << 19, "4194304": 1 << 15} {
		v := config.Values{Static: map[string]string{"ottla.storage.object.bytes": objectBytes}}
		if got := tierSettings(v).SpoolRuns; got != want {
			t.Errorf("%d runs with objects of %s bytes, want %d", got, objectBytes, want)
		}
	}
}
