package handlers

// FindCoordinator (key 10), versions 0 to 6: which broker coordinates a group, or a transactional id.
//
//	v0  one group
//	v1  key type: 0 groups, 1 transactions, 2 share groups; throttle time, error message
//	v2  throttling after the response (KIP-219)
//	v3  flexible (KIP-482)
//	v4  many keys (KIP-699)
//	v5  TRANSACTION_ABORTABLE (KIP-890), which is never the answer here
//	v6  share groups (KIP-932)
//
// Describe on the group or the id is needed. A group's coordinator leads the group's partition of __consumer_offsets, a transactional id's that of __transaction_state. The topic is created when
// somebody first asks for it; COORDINATOR_NOT_AVAILABLE while the partition has no leader, or the topic cannot be created, and for transactions while a node of an earlier version is registered, which
// might become the leader and knows none.
//
// Key type 2 names a share partition as "group:topicId:partition" and needs ClusterAction. Its
// coordinator leads a partition of __share_group_state. Until share.version is finalized the answer is
// INVALID_REQUEST, which clients take as final.
//
// Differs from Apache Kafka: the answer waits until the topic exists, where Kafka answers
// COORDINATOR_NOT_AVAILABLE and lets the client ask again.

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// The types of keys, and the first version that asks about many of them.
const (
	groupKey            = 0
	transactionKey      = 1
	shareKey            = 2
	manyCoordinators    = 4
	shareKeySince       = 6
	createTopicsTimeout = 10 * time.Second // clients wait 30 s
)

func findCoordinator(r *request, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	f := &coordinatorSearch{request: r, of: req.CoordinatorType, keys: req.CoordinatorKeys}
	if r.version() < manyCoordinators {
		f.keys = []string{req.CoordinatorKey}
	}
	if f.wantsTopic() {
		return r.createTopic(f.topic(), createTopicsTimeout, f.answer)
	}
	return f.answer()
}

// coordinatorSearch is one request on its way.
type coordinatorSearch struct {
	*request
	of   int8
	keys []string
}

// wantsTopic tells whether the internal topic has to be created first: it is missing, and for somebody who may know about a group.
func (f *coordinatorSearch) wantsTopic() bool {
	if img := f.Controller.Image(); img.Topic(f.topic()) != nil || f.of == transactionKey && !knowTransactions(img) {
		return false
	}
	return slices.ContainsFunc(f.keys, func(key string) bool { return f.check(key) == nil })
}

// topic is the internal topic whose partitions' leaders coordinate.
func (f *coordinatorSearch) topic() string {
	switch f.of {
	case transactionKey:
		return transactionsTopic
	case shareKey:
		return shareStateTopic
	}
	return offsetsTopic
}

// knowTransactions tells whether every node coordinates transactions.
func knowTransactions(img *image.Image) bool {
	return img.MetadataLevel() >= record.LevelOfTransactions
}

// check is what is wrong with asking for key.
func (f *coordinatorSearch) check(key string) error {
	switch {
	case f.of == groupKey && !f.mayGroup(protocol.OpDescribe, key):
		return kerr.GroupAuthorizationFailed
	case f.of == groupKey:
		return nil
	case f.of == transactionKey && !f.mayTransact(protocol.OpDescribe, key):
		return kerr.TransactionalIDAuthorizationFailed
	case f.of == transactionKey && f.Transactions != nil:
		return nil
	case f.of == shareKey && f.version() >= shareKeySince && !f.mayCluster(protocol.OpClusterAction):
		return kerr.ClusterAuthorizationFailed
	case f.of == shareKey && f.version() >= shareKeySince && isSharePartitionKey(key) &&
		f.Controller.Image().Feature(protocol.ShareFeature) >= protocol.ShareGroupsLevel:
		return nil
	}
	return kerr.InvalidRequest
}

// isSharePartitionKey reports whether key has the form "group:topicId:partition". The group id may
// contain colons.
func isSharePartitionKey(key string) bool {
	last := strings.LastIndexByte(key, ':')
	middle := strings.LastIndexByte(key[:max(last, 0)], ':')
	if middle < 0 || strings.TrimSpace(key[:middle]) == "" {
		return false
	}
	_, idErr := protocol.ParseID(key[middle+1 : last])
	_, partitionErr := strconv.ParseInt(key[last+1:], 10, 32)
	return idErr == nil && partitionErr == nil
}

func (f *coordinatorSearch) answer() kmsg.Response {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	for _, key := range f.keys {
		resp.Coordinators = append(resp.Coordinators, f.find(key))
	}
	if f.version() < manyCoordinators {
		c := &resp.Coordinators[0]
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = c.ErrorCode, c.NodeID, c.Host, c.Port
		resp.ErrorMessage = protocol.ErrorMessage(kerr.ErrorForCode(c.ErrorCode))
		if c.ErrorCode == 0 {
			resp.ErrorMessage = new("NONE") // Kafka's name for it
		}
	}
	return resp
}

func (f *coordinatorSearch) find(key string) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port, c.ErrorMessage = key, int32(protocol.NoBroker), -1, new(string) // empty and not null, as Kafka sends it
	if err := f.check(key); err != nil {
		c.ErrorCode = f.code(err)
		if f.of < groupKey || f.of > shareKey {
			c.ErrorMessage = protocol.ErrorMessage(err)
		}
		return c
	}
	img := f.Controller.Image()
	t := img.Topic(f.topic())
	if t == nil || f.of == transactionKey && !knowTransactions(img) {
		c.ErrorCode = f.code(kerr.CoordinatorNotAvailable)
		return c
	}
	leader := img.Broker(t.Partitions[protocol.Shard(key, len(t.Partitions))].Leader)
	if leader == nil || leader.Fenced || !f.hasListener(leader, f.call) {
		c.ErrorCode = f.code(kerr.CoordinatorNotAvailable)
		return c
	}
	c.NodeID = int32(leader.ID)
	c.Host, c.Port = f.address(leader, f.call)
	return c
}
