package admin

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAPositionWaitsBrieflyForANewLeadersHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for failures, want := range map[int]error{3: nil, 1000: kerr.OffsetNotAvailable} {
			_, err := awaitHighWatermark(t.Context(), func() (int, error) {
				if failures--; failures < 0 {
					return 0, nil
				}
				return 0, Cannot("list the offsets of topic t", kerr.OffsetNotAvailable, "")
			})
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
