package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAThrottleLeavesALeaderChangeItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o outage
		o.note(ErrThrottled)
		time.Sleep(stallTime)
		o.note(kerr.NotLeaderForPartition)
		if err := o.lasting(); err != nil {
			t.Errorf("the first failure counts as lasting: %v", err)
		}
		time.Sleep(stallTime)
		o.note(kerr.LeaderNotAvailable)
		if o.lasting() == nil {
			t.Error("the outage is not reported")
		}
	})
}
