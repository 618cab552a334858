package bucket_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottledAttemptsAreASecondApart(t *testing.T) {
	for scheme, interval := range map[string]time.Duration{"gs": time.Second, "s3": 0} {
		synctest.Test(t, func(t *testing.T) {
			var lastMs, requests atomic.Int64
			config := cloudMock(t, scheme, func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				nowMs := time.Now().UnixMilli()
				if gapMs := nowMs - lastMs.Swap(nowMs); gapMs < 1000 {
					t.Errorf("%s: an attempt after %d ms", scheme, gapMs)
				}
				refuse(w, r, http.StatusTooManyRequests, "SlowDown", "")
			})
			wantError(t, put(t, open(t, config)), "SlowDown")
			if requests.Load() < 4 || config.WriteInterval() != interval {
				t.Errorf("%s: %d requests, and an interval of %s", scheme, requests.Load(), config.WriteInterval())
			}
		})
	}
}
