package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/liveness"
	"ottla/controller/quorum"
	"ottla/log/vfs"
	"ottla/protocol"
)

// A sole voter keeps its leadership through a stall, such as a slow sync or a slow subscriber.
func TestAStalledDriverFencesOnlySilentBrokers(t *testing.T) {
	const session, interval = 2 * time.Second, 250 * time.Millisecond
	const live, silent = 2, 3
	for stall := session / 2; stall < 2*session; stall += 70 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, vfs.NewMem(), Options{
				Liveness: liveness.New(session, liveness.Self{ID: 1}),
				Published: func(_ *image.Image, d *image.Delta) {
					for _, c := range d.Brokers {
						if c.Old != nil && c.New.ID == live && c.New.Fenced {
							t.Errorf("a stall of %v has fenced a live broker", stall)
						}
					}
				},
			})
			defer n.stop(t)
			heartbeat := func(id byte) kmsg.Request {
				epoch := int64(n.registerBroker(t, id))
				req := &kmsg.BrokerHeartbeatRequest{BrokerID: int32(id), BrokerEpoch: epoch, CurrentMetadataOffset: epoch}
				if ask[*kmsg.BrokerHeartbeatResponse](t, n, req).IsFenced {
					t.Fatalf("broker %d is not in service", id)
				}
				return req
			}
			heartbeat(silent)
			req := heartbeat(live)
			synctest.Wait()
			n.queue.call(func(*quorum.Machine) { time.Sleep(stall) })
			for range (stall+session)/interval + 2 {
				time.Sleep(interval)
				n.Submit(protocol.Itself, req, func(kmsg.Response, error) {})
			}
			if !n.Image().Broker(silent).Fenced {
				t.Errorf("a silent broker is in service a session after a stall of %v", stall)
			}
		})
	}
}
