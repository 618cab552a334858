package handlers

import (
	"testing"
	"time"
)

func TestOnlyWrongPasswordsUseUpTheComparisons(t *testing.T) {
	var limit guessLimit
	for _, step := range []struct {
		second int64
		right  bool
		want   int
	}{{0, true, 100}, {0, false, 30}, {0, true, 0}, {1, false, 10}, {60, false, 30}} {
		answered := 0
		for range 100 {
			if limit.admit(time.Unix(step.second, 0), step.right) {
				answered++
			}
		}
		if answered != step.want {
			t.Errorf("%+v: %d of 100 were answered", step, answered)
		}
	}
}
