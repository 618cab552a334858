package handlers

// DescribeCluster (key 60), versions 0 to 2: cluster id, controller and brokers (KIP-700). Everybody may ask; the bit field of authorized operations, if asked for,
// is 0 for those who may not Describe the cluster.
//
//	v0  as above
//	v1  endpoint type: 1 brokers, 2 controllers (KIP-919). MISMATCHED_ENDPOINT_TYPE for what this node is not, UNSUPPORTED_ENDPOINT_TYPE for others
//	v2  fenced brokers as well, if asked for (KIP-1073)
//
// A controller listener describes the controllers, to those who may Alter the cluster (else CLUSTER_AUTHORIZATION_FAILED), and the one that leads the quorum.
//
// Differs from Apache Kafka: the controller that a broker names is the node that leads the metadata quorum if that is a broker too, where Kafka names any live broker.
// A request with a tag of private.Table is one of ottla's own admin requests, and gets its answer instead (private.go).
// With protocol.ContactTag, a broker also says whether it is in contact with the quorum (contact.go).

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

const brokerEndpoints, controllerEndpoints = 1, 2

func describeCluster(r *request, req *kmsg.DescribeClusterRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterAuthorizedOperations = operationsNotAsked
	if c := r.findPrivate(req); c != nil {
		return c.answer(resp)
	}
	if err := r.checkEndpointType(req.EndpointType); err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return resp
	}
	resp.EndpointType = req.EndpointType
	img := r.Controller.Image()
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = r.clusterOperations()
	}
	resp.ClusterID = img.ClusterID()
	if !hasBroker(&r.Options) {
		r.describeControllers(img, resp)
		return resp
	}
	r.tellContact(img, req, resp)
	resp.ControllerID = int32(r.controllerFor(img, r.call))
	brokers := r.reachableBrokers(img, r.call)
	if req.IncludeFencedBrokers && len(img.Brokers()) > 0 {
		brokers = img.Brokers()
	}
	for _, b := range brokers {
		if !r.hasListener(b, r.call) {
			continue
		}
		d := kmsg.NewDescribeClusterResponseBroker()
		d.NodeID, d.Rack, d.IsFenced = int32(b.ID), b.Rack, b.Fenced
		d.Host, d.Port = r.address(b, r.call)
		resp.Brokers = append(resp.Brokers, d)
	}
	return resp
}

// checkEndpointType refuses questions about nodes of the other kind, and those who may not ask a controller. Version 0 asks about brokers.
func (r *request) checkEndpointType(asked int8) error {
	if hasBroker(&r.Options) {
		return mismatch(asked, brokerEndpoints)
	}
	if !r.mayCluster(protocol.OpAlter) {
		return kerr.ClusterAuthorizationFailed
	}
	return mismatch(asked, controllerEndpoints)
}

func mismatch(asked, own int8) error {
	names := map[int8]string{brokerEndpoints: "BROKER", controllerEndpoints: "CONTROLLER"}
	switch {
	case asked == own:
		return nil
	case names[asked] == "":
		return protocol.Errorf(kerr.UnsupportedEndpointType, "Unsupported endpoint type %d", asked)
	}
	return protocol.Errorf(kerr.MismatchedEndpointType, "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s", names[own], names[asked])
}

// clusterOperations is what the caller may do with the cluster; nothing for those who may not even describe it.
func (r *request) clusterOperations() int32 {
	if !r.mayCluster(protocol.OpDescribe) {
		return 0
	}
	return r.operations(protocol.Cluster)
}
