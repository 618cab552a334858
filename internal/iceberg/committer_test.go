package iceberg

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestACommitterWaitsForItsBrokerToRegister(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.registered = make(chan struct{})
		for broker := range worldSize {
			w.restart(broker)
		}
		hasTable := func() bool { return w.image.Table(worldTopic) != nil }

		time.Sleep(time.Minute)
		if locked(w, hasTable) {
			t.Fatal("a broker has created the table before it registered")
		}
		close(w.registered)
		time.Sleep(time.Second)
		if !locked(w, hasTable) {
			t.Error("no broker has created the table")
		}
	})
}
