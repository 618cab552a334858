package handlers

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestCallersShareOneBarrierThatWasSubmittedAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		controller := &fakeController{}
		var shared sharedBarriers
		expectSubmitted := func(want int) {
			t.Helper()
			synctest.Wait()
			if got := len(controller.requests()); got != want {
				t.Fatalf("%d barriers were submitted, want %d", got, want)
			}
		}
		first := shared.join(controller)
		expectSubmitted(1)
		second := shared.join(controller)
		if second == first || shared.join(controller) != second {
			t.Fatal("later callers must share the next barrier")
		}
		expectSubmitted(1)

		controller.late(nil, kerr.RequestTimedOut)
		expectSubmitted(2)
		controller.late(nil, nil)
		<-first.done
		<-second.done
		if first.err == nil || second.err != nil {
			t.Errorf("the barriers ended with %v and %v", first.err, second.err)
		}

		expectSubmitted(2)
		shared.join(controller)
		expectSubmitted(3)
	})
}
