package promotion

import (
	"testing"
	"time"
)

func TestRhythmTellsSlowProducersFromBusyOnes(t *testing.T) {
	for name, c := range map[string]struct {
		bursts [][2]int64 // in seconds
		pause  int64
	}{
		"two writes":             {[][2]int64{{0, 0}, {60, 60}}, 0},
		"regular":                {[][2]int64{{0, 0}, {20, 20}, {40, 40}}, 20},
		"irregular":              {[][2]int64{{0, 0}, {30, 30}, {55, 55}, {60, 60}, {64, 64}}, 25},
		"pairs of writes":        {[][2]int64{{0, 0}, {2, 2}, {60, 60}, {62, 62}, {120, 120}, {122, 122}}, 58},
		"a long job":             {[][2]int64{{0, 40}, {60, 100}, {120, 160}}, 20},
		"one outage":             {[][2]int64{{0, 0}, {5, 5}, {900, 900}, {905, 905}}, 5},
		"busy after two trials":  {[][2]int64{{0, 0}, {100, 100}, {200, 230}}, 0},
		"busy with old restarts": {[][2]int64{{0, 900}, {930, 1800}, {1830, 2700}}, 0},
	} {
		var a Activity
		for _, b := range c.bursts {
			a.Bursts = append(a.Bursts, Burst{b[0] * 1000, b[1] * 1000})
		}
		if got := Merge(a, a).Rhythm().Pause; got != time.Duration(c.pause)*time.Second {
			t.Errorf("%s: the pause is %v, want %ds", name, got, c.pause)
		}
	}
}
