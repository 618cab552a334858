package handlers

import (
	"net"
	"slices"
	"strconv"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/listener"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// Listener is what the handlers know about one of this node's listeners.
type Listener struct {
	Name string
	// Advertised says that the operator chose its address.
	Advertised bool
	// Shared says that the nodes reach each other here without security. Another node's first endpoint
	// then stands for this listener whatever its name: a node with one listener may call it anything.
	Shared bool
}

// listenerOf returns the listener that a call came in on. Without Options.Listeners it is the only one.
func (h *Handlers) listenerOf(c *server.Call) Listener {
	name := c.Conn.Listener()
	for _, l := range h.Listeners {
		if l.Name == name {
			return l
		}
	}
	return Listener{Name: name, Advertised: true, Shared: true}
}

// endpointFor finds, among a node's endpoints, the one for the listener that a call came in on.
func (h *Handlers) endpointFor(list []image.Endpoint, c *server.Call) (e image.Endpoint, found bool) {
	for i := range list {
		if list[i].Listener == c.Conn.Listener() {
			return list[i], true
		}
	}
	if len(list) > 0 && list[0].SecurityProtocol == int16(listener.Plaintext) && h.listenerOf(c).Shared {
		return list[0], true
	}
	return image.Endpoint{}, false
}

// hasListener reports whether the caller can be sent to a broker. As in Kafka, a broker that lacks the
// caller's listener is treated as if it were down.
func (h *Handlers) hasListener(b *image.Broker, c *server.Call) bool {
	_, found := h.endpointFor(b.Endpoints, c)
	return found || b.ID == h.Broker
}

// reachable reports whether a broker is registered, not fenced, and has the caller's listener.
func (h *Handlers) reachable(img *image.Image, id protocol.BrokerID, c *server.Call) bool {
	b := img.Broker(id)
	return b != nil && !b.Fenced && h.hasListener(b, c)
}

// lacksListener reports whether a broker is registered without the caller's listener.
func (h *Handlers) lacksListener(img *image.Image, id protocol.BrokerID, c *server.Call) bool {
	b := img.Broker(id)
	return b != nil && !h.hasListener(b, c)
}

// address is where the caller finds a broker that has its listener. A sole broker that advertises
// nothing answers with the address at which the caller has reached it.
func (h *Handlers) address(b *image.Broker, c *server.Call) (host string, port int32) {
	e, _ := h.endpointFor(b.Endpoints, c)
	if b.ID == h.Broker && (e.Host == "" || !h.listenerOf(c).Advertised && len(h.Controller.Image().Brokers()) <= 1) {
		return hostPort(c.Conn.LocalAddr())
	}
	return e.Host, e.Port
}

func hostPort(a net.Addr) (host string, port int32) {
	host, p, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String(), 0
	}
	n, _ := strconv.ParseUint(p, 10, 16)
	return host, int32(n)
}

// liveBrokers is every broker that clients may be sent to. It is never empty: librdkafka 2.13 stays offline for ever after a Metadata answer without brokers, so before this
// broker's registration has been applied it names itself.
func (h *Handlers) liveBrokers(img *image.Image) []*image.Broker {
	var live []*image.Broker
	for _, b := range img.Brokers() {
		if !b.Fenced {
			live = append(live, b)
		}
	}
	if len(live) == 0 {
		live = append(live, h.self(img))
	}
	return live
}

// reachableBrokers is liveBrokers without those that lack the caller's listener. It is never empty either.
func (h *Handlers) reachableBrokers(img *image.Image, c *server.Call) []*image.Broker {
	live := slices.DeleteFunc(h.liveBrokers(img), func(b *image.Broker) bool { return !h.hasListener(b, c) })
	if len(live) == 0 {
		live = append(live, h.self(img))
	}
	return live
}

// self is this broker's registration; before there is one, an empty one that is answered with the local address.
func (h *Handlers) self(img *image.Image) *image.Broker {
	if b := img.Broker(h.Broker); b != nil {
		return b
	}
	return &image.Broker{ID: h.Broker}
}

func alive(img *image.Image, id protocol.BrokerID) bool {
	b := img.Broker(id)
	return b != nil && !b.Fenced
}

// currentLeader is what a client that came to the wrong broker, or with a stale epoch, is told (KIP-951); nothing if the leader is not known.
//
// It goes by the state by which this broker does not lead: in one before that it may still do so, and the client would come again.
func (h *Handlers) currentLeader(to []wire.NodeEndpoint, topic protocol.TopicID, partition int32, c *server.Call) (wire.CurrentLeader, []wire.NodeEndpoint) {
	img := h.Partitions.Newest().Live()
	if img == nil {
		return wire.CurrentLeader{}, to
	}
	p := img.Partition(topic, partition)
	if p == nil || img.Unfinished(topic) { // a client that knows the leader retries without a pause
		return wire.CurrentLeader{}, to
	}
	leader := h.leaderIn(zoneOf(c, img, img.TopicByID(topic)), c, img, p)
	if leader == h.Broker && leader != p.Leader {
		return wire.CurrentLeader{}, to // a zone replica that refuses may be cut off, so the client needs new metadata
	}
	return wire.CurrentLeader{ID: leader, Epoch: p.LeaderEpoch, Told: true}, h.endpoint(to, img, leader, c)
}

// endpoint appends a leader's address unless it is there already.
func (h *Handlers) endpoint(to []wire.NodeEndpoint, img *image.Image, id protocol.BrokerID, c *server.Call) []wire.NodeEndpoint {
	b := img.Broker(id)
	if b == nil || b.Fenced || !h.hasListener(b, c) {
		return to
	}
	for i := range to {
		if to[i].NodeID == id {
			return to
		}
	}
	host, port := h.address(b, c)
	return append(to, wire.NodeEndpoint{NodeID: id, Host: host, Port: port, Rack: b.Rack})
}
