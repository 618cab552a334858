package server

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol/memnet"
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

func TestAListenersLimitIsJudgedByItsOwnConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMem(t, Options{Dispatcher: dispatcherFunc(proving)})
		defer f.shutdown()
		f.SetLimits(Limits{Connections: 10_000, PerIP: 10_000, PerListener: map[string]int{"TEST": 320}})
		network := memnet.New()
		other, err := network.Listen("10.0.0.1:9093")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = f.ServeListener(t.Context(), other, ListenerOptions{Name: "OTHER"}) }() // ends with the server
		served := func(c net.Conn, clientID string) bool {
			defer synctest.Wait()
			send(t, c, requestFrom(clientID, keyEcho, 1, "hello"))
			_, _, err := readReply(c)
			return err == nil
		}
		for i := range 2000 {
			c, err := network.Dial(t.Context(), "tcp", "10.0.0.1:9093")
			if err != nil || !served(c, fmt.Sprint("web-", i)) {
				t.Fatalf("connection %d to the other listener was refused: %v", i, err)
			}
		}
		leaked := 0
		for i := range 400 {
			if served(f.dial(), fmt.Sprint("leak-", i)) {
				leaked++
			}
		}
		if leaked != 310 || !served(f.dial(), "web-0") {
			t.Errorf("%d connections were leaked, or another client was refused", leaked)
		}
	})
}
