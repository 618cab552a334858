package write

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestABatchIsRefusedIfTheStoreIsClaimedDuringItsUpload(t *testing.T) {
	withRig(t, func(r *rig) {
		r.setPutTimes(slices.Repeat([]time.Duration{4 * time.Second}, 2)...)
		answer := r.send(0, 0)
		time.Sleep(2 * time.Second)
		r.disowned.Store(true)
		r.expect(kerr.KafkaStorageError, answer)
		r.expectLog(0)

		r.disowned.Store(false)
		time.Sleep(stallTimeout + 2*maxProbePause)
		r.expect(nil, r.send(0, 0))
	})
}
