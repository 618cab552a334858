package httpserver

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestABurstOfLoginsWaitsAndDelaysNoOtherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loginQueues
		var checks atomic.Int32
		alice, finish := loginSource{user: "alice"}, make(chan struct{})
		check := func() {
			checks.Add(1)
			<-finish
		}
		go l.run(t.Context(), alice, check)
		go l.run(t.Context(), alice, check)
		synctest.Wait()
		if l.run(t.Context(), alice, func() {}) || !l.run(t.Context(), loginSource{user: "bob"}, func() {}) {
			t.Error("only alice's login should time out")
		}
		for range 98 {
			go l.run(t.Context(), alice, check)
		}
		synctest.Wait()
		close(finish)
		synctest.Wait()
		if checks.Load() != 100 || len(l.queues) > 0 {
			t.Errorf("%d checks, %d queues left", checks.Load(), len(l.queues))
		}
	})
}
