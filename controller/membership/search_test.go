package membership

import (
	"context"
	"errors"
	"slices"
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
)

func controllerAt(host string) *image.Controller {
	return &image.Controller{
		ID: 2, Directory: protocol.DirectoryID{2}, Endpoints: []image.Endpoint{{Host: host, Port: 1}},
	}
}

func TestTheRegisteredAddressWinsWhileItsControllerAnswers(t *testing.T) {
	c := controllerAt("old")
	answer := func(id protocol.BrokerID, directory protocol.DirectoryID) probe {
		return probe{node: peer.Identity{Node: protocol.Node{ID: id, Directory: directory}}}
	}
	itself, down := answer(c.ID, c.Directory), probe{err: errors.New("refused")}
	for name, tt := range map[string]struct {
		old, new probe
		want     string
	}{
		"a copy runs beside it":           {itself, itself, "old:1"},
		"it has moved":                    {down, itself, "new:1"},
		"another node has its address":    {answer(3, protocol.DirectoryID{3}), itself, "new:1"},
		"its id is on another directory":  {down, answer(c.ID, protocol.DirectoryID{9}), ""},
		"its directory has another id":    {down, answer(3, c.Directory), ""},
		"nothing answers at either place": {down, down, ""},
	} {
		got, ok := choose(c, "old:1", "new:1", map[string]probe{"old:1": tt.old, "new:1": tt.new})
		if got != tt.want || ok != (tt.want != "") {
			t.Errorf("%s: chose %q, %t; want %q", name, got, ok, tt.want)
		}
	}
}

func TestAFoundAddressHoldsUntilTheRegistrationChanges(t *testing.T) {
	book, c := newAddressBook(listener.Route{}), controllerAt("old")
	if !book.setAddress(c, "found:1") || book.setAddress(c, "found:1") || book.address(c) != "found:1" {
		t.Errorf("the move was not recorded exactly once: the address is %s", book.address(c))
	}
	if got := book.address(controllerAt("newer")); got != "newer:1" {
		t.Errorf("after a new registration the address is %s", got)
	}
	if book.setAddress(c, "old:1") || book.address(c) != "old:1" {
		t.Errorf("after a move back the address is %s", book.address(c))
	}
}

func TestSeedsAreResolvedForEverySearch(t *testing.T) {
	names := map[string][]string{}
	d := NewDiscovery(NewSelf(protocol.RoleController, protocol.NewID(), peer.Secret{}, nil), DiscoveryOptions{
		Seeds: Seeds{Addresses: []string{"nodes:9092", "10.0.0.9:1", "unknown:2"}},
		LookupHost: func(_ context.Context, host string) ([]string, error) {
			if ips := names[host]; ips != nil {
				return ips, nil
			}
			return nil, errors.New("no such host")
		},
	})
	for _, tt := range []struct{ ips, want []string }{
		{[]string{"10.0.0.1", "fd00::2"}, []string{"10.0.0.1:9092", "[fd00::2]:9092", "10.0.0.9:1", "unknown:2"}},
		{[]string{"10.0.0.3"}, []string{"10.0.0.3:9092", "10.0.0.9:1", "unknown:2"}},
	} {
		names["nodes"] = tt.ips
		if got := d.resolveSeeds(t.Context()); !slices.Equal(got, tt.want) {
			t.Errorf("got %v, want %v", got, tt.want)
		}
	}
}
