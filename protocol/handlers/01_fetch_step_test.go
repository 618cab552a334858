package handlers

import "testing"

func TestChooseStep(t *testing.T) {
	io := []<-chan struct{}{make(chan struct{})}
	for name, c := range map[string]struct {
		found     fetchPass
		maxWaitMs int32
		want      fetchStep
	}{
		"enough bytes":            {fetchPass{available: 100, readable: true}, 500, respond},
		"too few bytes":           {fetchPass{available: 99, readable: true}, 500, awaitRecords},
		"max_wait_ms is 0":        {fetchPass{readable: true}, 0, respond},
		"no readable partition":   {fetchPass{}, 500, respond},
		"an error to report":      {fetchPass{readable: true, urgent: true}, 500, respond},
		"records on disk":         {fetchPass{available: 100, readable: true, io: io}, 0, awaitIO},
		"too few records on disk": {fetchPass{available: 1, readable: true, io: io}, 500, awaitRecords},
		"a load, and no max wait": {fetchPass{readable: true, loading: true}, 0, awaitRecords},
		"a load, and an error":    {fetchPass{readable: true, loading: true, urgent: true}, 500, respond},
		"an overdue load":         {fetchPass{available: 100, readable: true, urgent: true, overdue: true}, 0, awaitRecords},
	} {
		if got := chooseStep(c.found, 100, c.maxWaitMs); got != c.want {
			t.Errorf("%s: step %d, want %d", name, got, c.want)
		}
	}
}
