package httpserver

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"sync"
)

// contentionSample is how many contended unlocks share one sample.
const contentionSample = 10

// sampling is held during a profile, because the sampling rate is the whole process's.
var sampling sync.Mutex

// ContentionProfile serves Go's mutex profile. It samples only during a request with the parameter "seconds", so
// that locks cost nothing extra at other times.
func ContentionProfile(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("seconds") == "" {
		pprof.Handler("mutex").ServeHTTP(w, r) // continuous profilers ask like this, and must not get an error
		return
	}
	if !sampling.TryLock() {
		http.Error(w, "another mutex profile is being taken", http.StatusConflict)
		return
	}
	defer sampling.Unlock()
	previous := runtime.SetMutexProfileFraction(contentionSample)
	defer runtime.SetMutexProfileFraction(previous)
	pprof.Handler("mutex").ServeHTTP(w, r)
}
