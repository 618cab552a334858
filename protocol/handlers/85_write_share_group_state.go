package handlers

// WriteShareGroupState (key 85), version 0: a broker calls the share coordinator of another (KIP-932).
//
// Only nodes of the cluster may call it; every partition of another caller gets
// CLUSTER_AUTHORIZATION_FAILED. Differs from Apache Kafka: this one key carries all operations on
// share state, in tagged fields (see group/share/state). Keys 83, 84, 86 and 87 are not served.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// ShareCoordinator answers other brokers' calls about the state of share partitions. It keeps
// nothing of req, and calls done once, from any goroutine and possibly before it returns.
type ShareCoordinator interface {
	Serve(req *kmsg.WriteShareGroupStateRequest, done func(*kmsg.WriteShareGroupStateResponse))
}

func writeShareGroupStateRow() row {
	r := api(upTo(0, 0), nodesOnly, adminFrame, later, open("a node of the cluster, which has proved it"),
		writeShareGroupState)
	r.refuse = refuseShareGroupState
	return r.when(func(o *Options) bool { return o.Nodes != nil && o.Nodes.ShareCoordinator != nil })
}

func writeShareGroupState(r *request, req *kmsg.WriteShareGroupStateRequest) kmsg.Response {
	return await(r, defaultTimeout, func(done func(*kmsg.WriteShareGroupStateResponse, error)) {
		r.Nodes.ShareCoordinator.Serve(req, func(resp *kmsg.WriteShareGroupStateResponse) { done(resp, nil) })
	}, func(resp *kmsg.WriteShareGroupStateResponse, err error) kmsg.Response {
		if err != nil { // the caller retries the operations that have no result
			r.code(err)
			return kmsg.NewPtrWriteShareGroupStateResponse()
		}
		return resp
	})
}

func refuseShareGroupState(c *server.Call) {
	var req kmsg.WriteShareGroupStateRequest
	if err := wire.Decode(&req, c.Version, c.Body); err != nil {
		c.Close(err)
		return
	}
	denied := kerr.ClusterAuthorizationFailed.Code
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	for _, t := range req.Topics {
		out := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions,
				kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: denied})
		}
		resp.Topics = append(resp.Topics, out)
	}
	c.Reply.SetError(denied)
	fill(c, resp)
	c.Done()
}
