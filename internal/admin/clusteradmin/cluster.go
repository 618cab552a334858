package clusteradmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/meta/report"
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
	// SteppedAside is set by Cluster.ReadMarks.
	SteppedAside *report.SteppedAside `json:"stepped_aside,omitempty"`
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

// ReadMarks finds the brokers that have stepped aside. It finds none if the caller may not describe the cluster.
func (c *Cluster) ReadMarks(ctx context.Context, cl *kgo.Client) {
	// Two brokers are enough: one may have stale metadata, or be slow to answer.
	var asked []admin.NodeReport
	for _, n := range c.Nodes {
		isBroker := n.Roles != protocol.RoleController.String()
		if isBroker && !n.Fenced && !n.NoAnswer && len(asked) < 2 {
			asked = append(asked, admin.NodeReport{ID: n.ID})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	async.Each(asked, func(i int, n admin.NodeReport) { asked[i].Read(ctx, cl.Broker(int(n.ID)), false) })
	found := newestMarks(asked...)
	for i := range c.Nodes {
		c.Nodes[i].SteppedAside = found[c.Nodes[i].ID]
	}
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
	admin.Sort(c.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
}
