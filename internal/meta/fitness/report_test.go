package fitness

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

func TestAReportArrivesWholeOrNotAtAll(t *testing.T) {
	sent := &Report{
		Disks: []Disk{{protocol.DirectoryID{7}, Gauge{Latency{ms, 2 * ms, time.Hour}, 4, 5}}},
		CPU:   Gauge{Latency{6 * ms, 7 * ms, 8 * ms}, 9, 10}, Traffic: 11,
		Links: []Link{{2, 7, Latency{12 * ms, 13 * ms, 14 * ms}}, {3, 7, Latency{}}},
	}
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	sent.AddTo(req)
	if got, ok := ReportIn(req); !ok || !reflect.DeepEqual(got, sent) {
		t.Fatalf("read %+v, %v", got, ok)
	}
	body := tagged.Value(&req.UnknownTags, heartbeatTag)
	for size := range len(body) {
		req.UnknownTags.Set(heartbeatTag, body[:size])
		if got, ok := ReportIn(req); ok {
			t.Errorf("read %+v from %d of %d bytes", got, size, len(body))
		}
	}
}

func TestNeighborsAreMutualAndBounded(t *testing.T) {
	for _, size := range []int{2, 3, maxNeighbors + 1, maxNeighbors + 2, 100} {
		var ids []protocol.BrokerID
		for n := range size {
			ids = append(ids, protocol.BrokerID(3*n))
		}
		for _, id := range ids {
			neighbors := Neighbors(ids, id)
			if len(neighbors) != min(size-1, maxNeighbors) || slices.Contains(neighbors, id) {
				t.Fatalf("of %d brokers, %d has the neighbors %v", size, id, neighbors)
			}
			for _, other := range neighbors {
				if !slices.Contains(Neighbors(ids, other), id) {
					t.Fatalf("of %d brokers, %d does not measure %d", size, other, id)
				}
			}
		}
	}
}

func TestABrokerIsStaleOnlyWhileItIsDisplacedAndStuck(t *testing.T) {
	var s Staleness
	for second, step := range []struct {
		applied, newest  protocol.Offset
		displaced, stale bool
	}{
		{5, 5, false, false}, {5, 6, false, false}, {5, 6, false, false}, {5, 6, false, false},
		{5, 7, true, true}, {6, 7, true, false}, {6, 7, true, false}, {6, 7, true, true},
		{7, 7, true, false}, {7, 7, true, false}, {7, 7, true, false}, {7, 8, true, false},
	} {
		if got := s.Observe(time.Unix(int64(second), 0), step.applied, step.newest, step.displaced); got != step.stale {
			t.Errorf("second %d: stale is %v", second, got)
		}
	}
}

func TestAStaleBrokerAsksToBeFencedOnlyAfterALongStandstill(t *testing.T) {
	for isMarked, want := range map[bool][2]int64{false: {2, 12}, true: {10, 20}} {
		s, got := Staleness{IsMarked: isMarked}, [2]int64{}
		for second := range int64(30) {
			now := time.Unix(second, 0)
			isStale := s.Observe(now, 5, 6, true)
			if !isStale {
				got[0]++
			}
			if !isStale || !s.WantsFence(now) {
				got[1]++
			}
		}
		if got != want {
			t.Errorf("marked %v: stale after %d s and fenced after %d s, want %v", isMarked, got[0], got[1], want)
		}
	}
}
