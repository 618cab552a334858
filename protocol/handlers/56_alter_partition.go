package handlers

// AlterPartition (key 56), versions 2 and 3, and AssignReplicasToDirs (key 73), version 0: a broker
// changes an ISR, or reports the directories of its replicas. Brokers send both inside Forward
// (10002_forward.go), so these keys are never advertised, and whoever sends one directly gets
// CLUSTER_AUTHORIZATION_FAILED, as from Apache Kafka's controllers.

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/server"
)

// forwardedOnly makes the row of a key that is refused on every connection.
func forwardedOnly(key kmsg.Key, v versions) row {
	r := direct(int16(key), v, 0, firstFrame, now, open("never served directly"), nil)
	r.refuse = refuseClient
	return r
}

// refuseClient answers a request that only nodes may send. Its response has a top-level error code.
func refuseClient(c *server.Call) {
	resp := kmsg.ResponseForKey(c.Key)
	reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").SetInt(int64(kerr.ClusterAuthorizationFailed.Code))
	c.Reply.SetError(kerr.ClusterAuthorizationFailed.Code)
	fill(c, resp)
	c.Done()
}
