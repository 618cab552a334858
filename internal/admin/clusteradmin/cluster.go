package clusteradmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
)

// Cluster describes a cluster's membership. Its JSON form is the output of `ottla cluster describe`.
type Cluster struct {
	ID         string          `json:"id"`
	Controller int32           `json:"controller"` // the leader of the metadata quorum
	Nodes      []Node          `json:"nodes"`
	Quorum     *Quorum         `json:"quorum"`
	Features   []admin.Feature `json:"features"` // those that the answering broker supports
	// Stale says that the quorum cannot be reached. Controller is then -1, Quorum is nil, and the nodes
	// are as the answering broker last knew them.
	Stale bool `json:"stale,omitempty"`
}

// Node is a registered broker, a member of the metadata quorum, or both.
type Node struct {
	ID      int32   `json:"id"`
	Roles   string  `json:"roles"` // in the syntax of process.roles
	Address string  `json:"address"`
	Rack    *string `json:"rack"`
	Fenced  bool    `json:"fenced"`
	// NoAnswer marks a broker that is not fenced and does not answer; see Watch.Survey.
	NoAnswer bool `json:"no_answer,omitempty"`
}

// DescribeCluster returns the nodes, the metadata quorum and the feature levels. o is what a Watch
// knows; without a quorum the result is Stale.
func DescribeCluster(ctx context.Context, r kmsg.Requestor, o admin.Outage) (*Cluster, error) {
	resp, err := admin.DescribeEndpoints(ctx, r, admin.BrokerEndpoints)
	if err != nil {
		return nil, err
	}
	c := &Cluster{ID: resp.ClusterID, Nodes: []Node{}, Controller: -1, Stale: o.Stale()}
	controllers := map[int32]string{}
	for _, id := range o.Controllers {
		controllers[id] = ""
	}
	if !c.Stale {
		if c.Quorum, err = describeQuorum(ctx, r); err != nil {
			return nil, err
		}
		c.Controller, controllers = c.Quorum.Leader, maps.Clone(c.Quorum.addresses)
		// The leader gives the addresses of voters only. A follower that is no broker is a learner.
		for _, r := range c.Quorum.Followers {
			isBroker := func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == r.ID }
			if r.ID >= 0 && !slices.ContainsFunc(resp.Brokers, isBroker) {
				controllers[r.ID] = ""
			}
		}
	}
	c.addNodes(resp.Brokers, controllers, o)
	if c.Features, err = admin.DescribeFeatures(ctx, r); err != nil {
		return nil, err
	}
	return c, nil
}

// addNodes merges the brokers with the controllers and their addresses.
func (c *Cluster) addNodes(brokers []kmsg.DescribeClusterResponseBroker, controllers map[int32]string, o admin.Outage) {
	for _, b := range brokers {
		roles := protocol.RoleBroker
		if _, both := controllers[b.NodeID]; both {
			roles |= protocol.RoleController
			delete(controllers, b.NodeID)
		}
		c.Nodes = append(c.Nodes, Node{ID: b.NodeID, Roles: roles.String(), Address: admin.JoinHostPort(b.Host, b.Port),
			Rack: b.Rack, Fenced: b.IsFenced, NoAnswer: !b.IsFenced && o.IsSilent(b.NodeID)})
	}
	for id, address := range controllers {
		c.Nodes = append(c.Nodes, Node{ID: id, Roles: protocol.RoleController.String(), Address: address})
	}
	slices.SortFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
}
