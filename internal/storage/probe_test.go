package storage

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket/buckettest"
)

func TestACheckDeletesOldProbesButNotThoseOfAConcurrentCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := buckettest.NewMemory()
		s := newService(Options{Broker: 1, Store: &Store{Bucket: m}})
		defer s.Close()
		put := func(name string) { m.Set(s.ownProbes()+name, []byte(s.ownProbes()+name)) }
		put("interrupted")
		m.Set("probes/1-mars", []byte("another program's"))
		time.Sleep(2 * probeMaxAge)
		put("slow")
		time.Sleep(time.Minute)
		put("fast")
		if err := s.deleteProbes(t.Context(), "fast"); err != nil {
			t.Fatal(err)
		}
		if left := m.Keys(probesPrefix); !slices.Equal(left, []string{"probes/1-mars", "probes/1-slow"}) {
			t.Errorf("the probes %q are left", left)
		}
	})
}
