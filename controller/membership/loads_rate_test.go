package membership

import (
	"maps"
	"testing"
	"time"

	"ottla/controller/decide"
	"ottla/controller/placement"
	"ottla/protocol"
)

// The controller has the previous leader's figures. The new leader must not replace them with a rate
// that is too low, and must replace them if the partition is idle.
func TestANewLeaderReportsOnceItKnowsTheWriteRate(t *testing.T) {
	for _, rate := range []int64{0, 8 << 20} {
		r, tp := newLoadReporter(), protocol.TopicIDPartition{Partition: 3}
		now, size := time.Unix(1000, 0), int64(1<<40)
		sample := func() bool { return r.sample(now, maps.All(map[protocol.TopicIDPartition]int64{tp: size})) }
		if sample() {
			t.Fatalf("rate %d: %+v is reported after one sample", rate, r.unreported[tp].Load)
		}
		now, size = now.Add(sampleInterval), size+rate*int64(sampleInterval/time.Second)
		if !sample() {
			t.Fatalf("rate %d: nothing is reported after two samples", rate)
		}
		want := decide.Load{Size: placement.Step(size), Rate: placement.Step(rate)}
		if got := r.unreported[tp].Load; got != want {
			t.Errorf("rate %d: reported %+v, want %+v", rate, got, want)
		}
	}
}
