package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAClientThatLeaksConnectionsLeavesTheLastOnesToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMem(t, Options{Dispatcher: dispatcherFunc(proving), MaxConnections: 320})
		defer f.shutdown()
		served := func(clientID string) bool {
			defer synctest.Wait()
			c := f.dial()
			send(t, c, requestFrom(clientID, keyEcho, 1, "hello"))
			_, _, err := readReply(c)
			return err == nil
		}
		if !f.LastFull().IsZero() {
			t.Error("an empty server was full")
		}
		leaked := 0
		for i := range 400 {
			if served(fmt.Sprint("producer-", i)) {
				leaked++
			}
		}
		if leaked != 310 || !served("billing") || !served("billing") {
			t.Errorf("%d connections were leaked, or another client was refused", leaked)
		}
		if !f.LastFull().Equal(time.Now()) {
			t.Errorf("the last refusal was at %v", f.LastFull())
		}
	})
}
