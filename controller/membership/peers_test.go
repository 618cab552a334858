package membership

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/raftnet"
	"ottla/controller/record"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/memnet"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// atLevel is metadata that has only a level of ottla.metadata.
type atLevel struct {
	Metadata
	level int16
}

func (m atLevel) Image() *image.Image {
	level := record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(m.level)})
	img, _ := image.Empty().Apply(1, 1, []*record.Record{level})
	return img
}

// principals is a controller that notes the principal of each forwarded request.
type principals chan protocol.Principal

func (p principals) Forward(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, protocol.Offset, error)) {
	p <- by.Principal
	go done(req.ResponseKind(), protocol.NoOffset, nil)
}

// startForwarding returns a forwarder that is connected to a controller. Both run until the test ends.
func startForwarding(t *testing.T, controller principals) *raftnet.Forwarder {
	network, target := memnet.New(), client.Target{Node: 1, Address: "10.0.0.1:9092"}
	secret, secretErr := peer.ParseSecret("correct horse battery")
	l, err := network.Listen(target.Address)
	if err := errors.Join(secretErr, err); err != nil {
		t.Fatal(err)
	}
	node := func(id protocol.BrokerID) func() peer.Identity {
		return func() peer.Identity {
			return peer.Identity{ClusterID: "c", Node: protocol.Node{ID: id, Roles: protocol.RoleController}}
		}
	}
	nodes := &handlers.Nodes{Secret: secret, Identity: node(1), Forwarder: controller}
	s := server.New(server.Options{
		Dispatcher: handlers.New(handlers.Options{Nodes: nodes, Purgatory: purgatory.New()}),
		MaxFrame:   handlers.MaxFrame(1 << 20), MaxPeerFrame: handlers.MaxPeerFrame(1 << 20),
	})
	f := raftnet.NewForwarder(raftnet.ForwarderOptions{
		Connection: client.Options{Dial: network.Dial, Secret: secret, Self: node(2)},
		Leader:     func() (client.Target, bool) { return target, true },
	})
	var running sync.WaitGroup
	var serveErr, runErr error
	running.Go(func() { serveErr = s.Serve(t.Context(), l, "NODES") })
	running.Go(func() { runErr = f.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		if err := errors.Join(serveErr, runErr, s.Shutdown(context.Background())); err != nil {
			t.Error(err)
		}
	})
	return f
}

func TestATokensGroupsAreForwardedOnlyOnceAllNodesKnowGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		controller := make(principals, 1)
		p := &Peers{forwarder: startForwarding(t, controller)}
		carol := protocol.Principal{Type: "User", Name: "carol", Groups: protocol.OneGroup("payments")}
		for level, want := range map[int16]protocol.Principal{
			record.LevelOfTeams - 1: carol.WithoutGroups(), record.LevelOfTeams: carol,
		} {
			p.metadata = atLevel{level: level}
			outcome := make(chan error, 1)
			p.Submit(protocol.Caller{Principal: carol}, kmsg.NewPtrCreateTopicsRequest(),
				func(_ kmsg.Response, err error) { outcome <- err })
			if err := <-outcome; err != nil {
				t.Fatal(err)
			}
			if got := <-controller; got != want {
				t.Errorf("at level %d the controller got %s in the groups %q", level, got, got.Groups.Names())
			}
		}
	})
}
