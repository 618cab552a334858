package httpserver

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

func TestLocksAreSampledOnlyDuringOneProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		codes := make(chan int, 2)
		profile := func() {
			w := httptest.NewRecorder()
			ContentionProfile(w, httptest.NewRequest(http.MethodGet, "/debug/pprof/mutex?seconds=5", nil))
			codes <- w.Code
		}
		go profile()
		synctest.Wait()
		during := runtime.SetMutexProfileFraction(-1)
		profile()
		if second, first := <-codes, <-codes; first != http.StatusOK || second != http.StatusConflict {
			t.Errorf("the first request got %d, and the second %d", first, second)
		}
		if after := runtime.SetMutexProfileFraction(-1); during != contentionSample || after != 0 {
			t.Errorf("the sampling rate was %d during the profile, and %d after it", during, after)
		}
	})
}

func TestAMutexProfileWithoutADurationSaysThatSamplingIsOff(t *testing.T) {
	w := httptest.NewRecorder()
	ContentionProfile(w, httptest.NewRequest(http.MethodGet, "/debug/pprof/mutex?debug=1", nil))
	if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "sampling period=0\n") {
		t.Errorf("the request got %d: %s", w.Code, w.Body)
	}
}
