package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/server"
)

// hasBroker tells whether a node is a broker: one that is a controller alone answers what Apache Kafka's controllers do, to clients that connect with --bootstrap-controller.
func hasBroker(o *Options) bool { return o.Roles != protocol.RoleController }

// controllerFor is the node that clients are to send requests for the controller to. Every broker passes them on, so it is the leader of the quorum only if that is one: what is no broker would be
// looked for in vain.
func (h *Handlers) controllerFor(img *image.Image, c *server.Call) protocol.BrokerID {
	leader := img.ControllerID()
	if h.reachable(img, leader, c) || len(img.Brokers()) == 0 {
		return leader
	}
	return h.reachableBrokers(img, c)[0].ID
}

// describeControllers fills in the nodes that have a part in the quorum, as its clients connect to them, and who leads it.
func (r *request) describeControllers(img *image.Image, resp *kmsg.DescribeClusterResponse) {
	resp.ControllerID = int32(protocol.NoBroker)
	for _, c := range img.Controllers() {
		e, found := r.endpointFor(c.Endpoints, r.call)
		if !found {
			continue
		}
		d := kmsg.NewDescribeClusterResponseBroker()
		d.NodeID, d.Host, d.Port = int32(c.ID), e.Host, e.Port
		if c.ID == r.Broker && !r.listenerOf(r.call).Advertised && len(img.Controllers()) == 1 {
			d.Host, d.Port = hostPort(r.call.Conn.LocalAddr())
		}
		resp.Brokers = append(resp.Brokers, d)
		if c.ID == img.ControllerID() {
			resp.ControllerID = d.NodeID
		}
	}
}

// ForControllerListener returns the options with which a node that has both roles answers on its
// controller listeners: as a node that is only a controller does.
func (o Options) ForControllerListener() Options {
	o.Roles = protocol.RoleController
	o.Partitions, o.Groups, o.Explainer, o.Transactions, o.Telemetry = nil, nil, nil, nil, nil
	o.Shares, o.Registry = nil, nil
	return o
}

type quorumListener = kmsg.DescribeQuorumResponseNodeListener

// quorumListeners keeps those of a controller's listeners that the caller is to use: the controller
// listeners, as in Kafka, or else the caller's own listener if the quorum meets on the brokers'.
func (r *request) quorumListeners(all []quorumListener) []quorumListener {
	for _, names := range [][]string{r.ControllerListeners, {r.call.Conn.Listener()}} {
		kept := slices.DeleteFunc(slices.Clone(all), func(l quorumListener) bool { return !slices.Contains(names, l.Name) })
		if len(kept) > 0 {
			return kept
		}
	}
	return all
}

// understood is the features that this node has registered.
func (h *Handlers) understood(img *image.Image) map[string]image.FeatureRange {
	if c := img.Controller(h.Broker); c != nil && img.Broker(h.Broker) == nil {
		return c.Features
	}
	return h.self(img).Features
}
