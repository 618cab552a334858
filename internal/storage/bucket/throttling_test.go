package bucket_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
)

// anyMock is mock for any scheme.
func anyMock(t *testing.T, scheme string, handler http.HandlerFunc) bucket.Config {
	if scheme == "s3" {
		return mock(t, handler)
	}
	return cloudMock(t, scheme, handler)
}

func TestACallOutlastsThrottling(t *testing.T) {
	for _, c := range []struct {
		scheme string
		status int
		code   string
	}{
		{"s3", 503, "SlowDown"}, {"s3", 400, "Throttling"}, {"s3", 403, "RequestLimitExceeded"},
		{"s3", 409, "PriorRequestNotComplete"}, {"s3", 400, "KMS.ThrottlingException"}, {"s3", 503, ""},
		{"az", 503, "ServerBusy"}, {"az", 500, "OperationTimedOut"}, {"gs", 429, "SlowDown"}, {"gs", 503, ""},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				config := anyMock(t, c.scheme, func(w http.ResponseWriter, r *http.Request) {
					if since := time.Since(start); since < 25*time.Second || since > time.Minute {
						refuse(w, r, c.status, c.code, "")
						return
					}
					store(w, r)
					if c.scheme == "az" {
						w.WriteHeader(http.StatusCreated)
					}
				})
				config.Metrics = bucket.NewMetrics(nil)
				b := open(t, config)
				time.AfterFunc(20*time.Second, func() {
					if config.Metrics.Stats().FailingSince.IsZero() {
						t.Error("the store does not count as failing while the call waits")
					}
				})
				must(t, put(t, b))
				if s := config.Metrics.Stats(); !s.FailingSince.IsZero() || s.Total(bucket.OpPut) > 15 {
					t.Errorf("after the throttling: %+v", s)
				}
				time.Sleep(time.Minute)
				begun := time.Now()
				if err := put(t, b); err == nil || !strings.Contains(err.Error(), c.code) {
					t.Errorf("got %v", err)
				}
				if took := time.Since(begun); took < 30*time.Second || took > 40*time.Second {
					t.Errorf("the call gave up after %v", took)
				}
			})
		})
	}
}

func TestAThrottledCallKeepsToRetryAfterAndToItsContext(t *testing.T) {
	for _, scheme := range []string{"s3", "az"} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			b := open(t, anyMock(t, scheme, func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				w.Header().Set("Retry-After", "8")
				refuse(w, r, 503, "ServerBusy", "")
			}))
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			err := bucket.PutBytes(ctx, b, "key", nil)
			if !strings.Contains(fmt.Sprint(err), "ServerBusy") || time.Since(start)/time.Second != 16 || requests.Load() != 3 {
				t.Errorf("%d requests in %v, want 3 in 16s: %v", requests.Load(), time.Since(start), err)
			}
			ctx, cancel = context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			if err := bucket.PutBytes(ctx, b, "key", nil); err == nil || time.Since(start)/time.Second != 17 {
				t.Errorf("the canceled call ended after %v: %v", time.Since(start), err)
			}
		})
	}
}
