package copier

import "testing"

func TestAllFetchesTogetherFitTheMemory(t *testing.T) {
	for _, c := range []struct{ limit, mirrors, brokers, most int }{
		{0, 1, 100, 96 << 20}, {128 << 20, 1, 3, 12 << 20}, {128 << 20, 1, 100, 12 << 20}, {256 << 20, 16, 3, 24 << 20},
	} {
		lanes := c.mirrors * c.brokers * int(laneKinds)
		if total := lanes * int(fetchSize(int64(c.limit), c.mirrors, c.brokers)); total > c.most || total < c.most/2 {
			t.Errorf("%+v: %d bytes", c, total)
		}
	}
}

func TestFetchesShrinkToWhatAQuotaAllowsAndGrowAgain(t *testing.T) {
	var h halvings
	for _, allowed := range []int{minFetchBytes, 1 << 20, maxFetchBytes} {
		served := 0
		for range 20 {
			if size := int(h.limit(maxFetchBytes)); size > allowed {
				h.note(0, true)
			} else {
				served = size
				h.note(size, false)
			}
		}
		if served != allowed {
			t.Errorf("%d bytes are allowed, and %d were served", allowed, served)
		}
	}
}
