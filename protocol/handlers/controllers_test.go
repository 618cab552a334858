package handlers

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
)

// controllerRecord registers a controller. Node 9 is none of the brokers.
func controllerRecord(id int32, host string) *record.Record {
	return record.Of(&record.ControllerRegistration{NodeId: id, RaftId: uint64(id), DirectoryId: make([]byte, 16), Endpoints: []*record.Endpoint{{Name: "PLAINTEXT", Host: host, Port: 9093}},
		Features: []*record.FeatureRange{{Name: "of.controllers", Min: 1, Max: 2}}})
}

// controllerAlone is a node that is a controller and no broker, and leads the quorum.
func controllerAlone(t *testing.T) *broker {
	b := newBroker(t, controllerRecord(8, "h8"), controllerRecord(9, "h9"), record.Of(&record.ControllerChange{NodeId: 9}))
	o := b.Options
	o.Broker, o.Roles, o.Partitions, o.Groups = 9, protocol.RoleController, nil, nil
	b.Handlers = New(o)
	return b
}

// A controller alone tells clients the keys that Apache Kafka's controllers have, as far as they are built, and its own features; others close the connection.
func TestKeysOfAControllerAlone(t *testing.T) {
	b := controllerAlone(t)
	c := b.dial(t)
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "a", "1"
	resp := ask[*kmsg.ApiVersionsResponse](c, 4, req)
	var keys []int16
	for _, k := range resp.ApiKeys {
		keys = append(keys, k.ApiKey)
	}
	if want := []int16{1, 17, 18, 19, 20, 29, 30, 31, 32, 33, 36, 37, 38, 39, 40, 41, 43, 44, 45, 46, 49, 50, 51, 55, 57, 60, 64, 80, 81, 94}; !slices.Equal(keys, want) {
		t.Errorf("keys %v, want %v", keys, want)
	}
	if len(resp.SupportedFeatures) != 1 || resp.SupportedFeatures[0].Name != "of.controllers" {
		t.Errorf("features %+v", resp.SupportedFeatures)
	}
	for version, req := range map[int16]kmsg.Request{12: kmsg.NewPtrMetadataRequest(), 11: kmsg.NewPtrFetchRequest()} {
		c := b.dial(t)
		c.send(version, req)
		c.closed()
	}
}

func TestControllersDescribeControllers(t *testing.T) {
	b := controllerAlone(t)
	c := b.dial(t)
	req := kmsg.NewPtrDescribeClusterRequest()
	for endpoint, want := range map[int8]int16{1: kerr.MismatchedEndpointType.Code, 9: kerr.UnsupportedEndpointType.Code} {
		req.EndpointType = endpoint
		if resp := ask[*kmsg.DescribeClusterResponse](c, 2, req); resp.ErrorCode != want || resp.EndpointType != 1 || len(resp.Brokers) != 0 {
			t.Errorf("endpoint type %d: %+v", endpoint, resp)
		}
	}
	req.EndpointType = 2
	resp := ask[*kmsg.DescribeClusterResponse](c, 2, req)
	if resp.ErrorCode != 0 || resp.EndpointType != 2 || resp.ClusterID != clusterID || resp.ControllerID != 9 || len(resp.Brokers) != 2 || resp.Brokers[0].NodeID != 8 || resp.Brokers[0].Host != "h8" || resp.Brokers[1].Port != 9093 {
		t.Errorf("%+v", resp)
	}
	b.authorizer.deny(protocol.OpAlter, protocol.ResourceCluster, protocol.Cluster.Name)
	if resp = ask[*kmsg.DescribeClusterResponse](c, 2, req); resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code || len(resp.Brokers) != 0 {
		t.Errorf("denied: %+v", resp)
	}
}

// Clients look for the controller among the brokers: where the leader of the quorum is none, they are sent to one that passes requests on.
func TestBrokersNameABrokerAsTheController(t *testing.T) {
	b := newBroker(t, controllerRecord(9, "h9"), record.Of(&record.ControllerChange{NodeId: 9}))
	c := b.dial(t)
	if resp := ask[*kmsg.MetadataResponse](c, 12, kmsg.NewPtrMetadataRequest()); resp.ControllerID != 1 {
		t.Errorf("Metadata names %d", resp.ControllerID)
	}
	if resp := ask[*kmsg.DescribeClusterResponse](c, 2, kmsg.NewPtrDescribeClusterRequest()); resp.ControllerID != 1 {
		t.Errorf("DescribeCluster names %d", resp.ControllerID)
	}
}
