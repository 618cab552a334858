package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestRefusalsCountOnlyUnderOneActiveController(t *testing.T) {
	const timeout = 5 * time.Second
	for name, c := range map[string]struct {
		interrupt func(*refusals, *refusal)
		outlasts  bool
	}{
		"no interruption":      {func(*refusals, *refusal) {}, true},
		"another controller":   {func(_ *refusals, next *refusal) { next.controller++ }, false},
		"another term":         {func(_ *refusals, next *refusal) { next.term++ }, false},
		"no controller":        {func(r *refusals, _ *refusal) { r.note(refusal{err: kerr.NotController}) }, false},
		"a search in vain":     {func(r *refusals, _ *refusal) { r.expectSince(time.Now()) }, false},
		"a request that waits": {func(*refusals, *refusal) { time.Sleep(2 * slowRefusal) }, false},
		"a paused process": {func(_ *refusals, next *refusal) {
			time.Sleep(time.Minute)
			next.sent = time.Now()
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r refusals
			next := refusal{err: kerr.DuplicateBrokerRegistration}
			for second := range 7 {
				if next.sent = time.Now(); second == 3 {
					c.interrupt(&r, &next)
				}
				r.note(next)
				time.Sleep(time.Second)
			}
			if err := r.outlasting(timeout); (err != nil) != c.outlasts {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
