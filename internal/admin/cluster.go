package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Cluster describes a cluster's membership. Its JSON form is the output of `ottla cluster describe`.
type Cluster struct {
	ID         string    `json:"id"`
	Controller int32     `json:"controller"` // the leader of the metadata quorum
	Nodes      []Node    `json:"nodes"`
	Quorum     *Quorum   `json:"quorum"`
	Features   []Feature `json:"features"` // those that the answering broker supports
	// Stale says that the quorum cannot be reached. Controller is then -1, Quorum is nil, and the nodes
	// are as the answering broker last knew them.
	Stale bool `json:"stale,omitempty"`
}

// Node is a registered broker, a voter of the metadata quorum, or both.
type Node struct {
	ID      int32   `json:"id"`
	Roles   string  `json:"roles"` // in the syntax of process.roles
	Address string  `json:"address"`
	Rack    *string `json:"rack"`
	Fenced  bool    `json:"fenced"`
	// NoAnswer marks a broker that is not fenced and does not answer; see Watch.Survey.
	NoAnswer bool `json:"no_answer,omitempty"`
}

// Feature is a feature's finalized level and the range that the answering broker supports (KIP-584).
type Feature struct {
	Name  string `json:"name"`
	Level int16  `json:"level"` // 0 means disabled
	Min   int16  `json:"min"`
	Max   int16  `json:"max"`
}

// DescribeCluster returns the nodes, the metadata quorum and the feature levels. o is what a Watch
// knows; without a quorum the result is Stale.
func DescribeCluster(ctx context.Context, r kmsg.Requestor, o Outage) (*Cluster, error) {
	resp, err := describeEndpoints(ctx, r, brokerEndpoints)
	if err != nil {
		return nil, err
	}
	c := &Cluster{ID: resp.ClusterID, Nodes: []Node{}, Controller: -1, Stale: o.Stale()}
	controllers := map[int32]string{}
	for _, id := range o.controllers {
		controllers[id] = ""
	}
	if !c.Stale {
		if c.Quorum, err = describeQuorum(ctx, r); err != nil {
			return nil, err
		}
		c.Controller, controllers = c.Quorum.Leader, maps.Clone(c.Quorum.addresses)
	}
	c.addNodes(resp.Brokers, controllers, o)
	if c.Features, err = describeFeatures(ctx, r); err != nil {
		return nil, err
	}
	return c, nil
}

// Endpoint types of a DescribeCluster request (KIP-919).
const brokerEndpoints, controllerEndpoints = 1, 2

// describeEndpoints lists the brokers, including fenced ones, or the controllers. A node of the
// other kind answers MISMATCHED_ENDPOINT_TYPE.
func describeEndpoints(ctx context.Context, r kmsg.Requestor, kind int8) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType, req.IncludeFencedBrokers = kind, kind == brokerEndpoints
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("describe cluster: %w", err)
	}
	return resp, nil
}

// addNodes merges the brokers with the controllers and their addresses.
func (c *Cluster) addNodes(brokers []kmsg.DescribeClusterResponseBroker, controllers map[int32]string, o Outage) {
	for _, b := range brokers {
		roles := protocol.RoleBroker
		if _, both := controllers[b.NodeID]; both {
			roles |= protocol.RoleController
			delete(controllers, b.NodeID)
		}
		c.Nodes = append(c.Nodes, Node{ID: b.NodeID, Roles: roles.String(), Address: joinHostPort(b.Host, b.Port),
			Rack: b.Rack, Fenced: b.IsFenced, NoAnswer: !b.IsFenced && o.IsSilent(b.NodeID)})
	}
	for id, address := range controllers {
		c.Nodes = append(c.Nodes, Node{ID: id, Roles: protocol.RoleController.String(), Address: address})
	}
	slices.SortFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
}

func joinHostPort[P int32 | uint16](host string, port P) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

func apiVersions(ctx context.Context, r kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "ottla", "1"
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

func describeFeatures(ctx context.Context, r kmsg.Requestor) ([]Feature, error) {
	resp, err := apiVersions(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("describe features: %w", err)
	}
	levels := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	features := []Feature{}
	for _, f := range resp.SupportedFeatures {
		features = append(features, Feature{f.Name, levels[f.Name], f.MinVersion, f.MaxVersion})
	}
	return features, nil
}

// errorWithMessage returns the error for a response's code, led by the broker's message if it sent one.
func errorWithMessage(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s (%w)", *message, err)
	}
	return err
}
