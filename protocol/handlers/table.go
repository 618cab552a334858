package handlers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// table is the only registry of the API keys that clients use, in key order (nodes.go has those of nodes).
// CONTRIBUTING.md explains a row. ApiVersions, dispatch, frame limits, metric labels and the manual's table derive
// from it.
//
// A key that is not here, or that needs a component which this node lacks, is not advertised. A request for it
// closes the connection, as in Apache Kafka.
func table() []row {
	return []row{
		direct(0, upTo(0, 13), everywhere, dataFrame, later, // 0 Produce
			asks(onTopic(protocol.OpWrite), onTransactionalID(protocol.OpWrite), onGroup(protocol.OpRead)),
			(*Handlers).produce).when(hasBroker),
		direct(1, upTo(0, 18), everywhere, metadataFrame, later, // 1 Fetch
			asks(onTopic(protocol.OpRead)), (*Handlers).fetch),
		api(upTo(0, 11), everywhere, metadataFrame, later, // 2 ListOffsets
			asks(onTopic(protocol.OpDescribe)), listOffsets).when(hasBroker),
		api(upTo(0, 13), everywhere, metadataFrame, later, // 3 Metadata
			asks(onTopic(protocol.OpDescribe), onTopic(protocol.OpCreate), optional(onCluster(protocol.OpCreate)),
				optional(onCluster(protocol.OpDescribe))), metadata).when(hasBroker),
		api(upTo(1, 10), everywhere, metadataFrame, later, // 8 OffsetCommit
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpRead)), offsetCommit).when(hasGroups),
		api(upTo(1, 10), everywhere, metadataFrame, later, // 9 OffsetFetch
			asks(onGroup(protocol.OpDescribe), onTopic(protocol.OpDescribe)), offsetFetch).when(hasGroups),
		api(upTo(0, 6), everywhere, adminFrame, later, // 10 FindCoordinator
			asks(onGroup(protocol.OpDescribe), onTransactionalID(protocol.OpDescribe),
				onCluster(protocol.OpClusterAction)), findCoordinator).when(hasGroups),
		api(upTo(0, 9), everywhere, dataFrame, later, // 11 JoinGroup
			asks(onGroup(protocol.OpRead)), joinGroup).when(hasGroups),
		api(upTo(0, 4), everywhere, adminFrame, later, // 12 Heartbeat
			asks(onGroup(protocol.OpRead)), heartbeat).when(hasGroups),
		api(upTo(0, 5), everywhere, adminFrame, later, // 13 LeaveGroup
			asks(onGroup(protocol.OpRead)), leaveGroup).when(hasGroups),
		api(upTo(0, 5), everywhere, dataFrame, later, // 14 SyncGroup
			asks(onGroup(protocol.OpRead)), syncGroup).when(hasGroups),
		api(upTo(0, 6), everywhere, adminFrame, later, // 15 DescribeGroups
			asks(onGroup(protocol.OpDescribe)), describeGroups).when(hasGroups),
		api(upTo(0, 5), everywhere, adminFrame, later, // 16 ListGroups
			asks(optional(onCluster(protocol.OpDescribe)), optional(onGroup(protocol.OpDescribe)),
				onTopic(protocol.OpRead)), listGroups).when(hasGroups),
		direct(keySASLHandshake, upTo(0, 1), everywhere, firstFrame, now, // 17 SASLHandshake
			open("begins a login"), (*Handlers).saslHandshake),
		direct(keyAPIVersions, upTo(0, 5), everywhere, firstFrame, now, // 18 ApiVersions
			open("asked before authentication"), (*Handlers).apiVersions),
		api(upTo(0, 7), everywhere, adminFrame, later, // 19 CreateTopics
			asks(optional(onCluster(protocol.OpCreate)), onTopic(protocol.OpCreate),
				optional(onTopic(protocol.OpDescribeConfigs)), onTopic(protocol.OpRead)), createTopics),
		api(upTo(0, 6), everywhere, adminFrame, later, // 20 DeleteTopics
			asks(optional(onCluster(protocol.OpDelete)), onTopic(protocol.OpDelete), onTopic(protocol.OpDescribe)),
			deleteTopics),
		api(upTo(0, 2), everywhere, metadataFrame, later, // 21 DeleteRecords
			asks(onTopic(protocol.OpDelete), onTopic(protocol.OpAlterConfigs)), deleteRecords).when(hasBroker),
		api(upTo(0, 5), everywhere, adminFrame, later, // 22 InitProducerID
			asks(optional(onCluster(protocol.OpIdempotentWrite)), optional(onTopic(protocol.OpWrite)),
				onTransactionalID(protocol.OpWrite)), initProducerID).when(hasBroker),
		api(upTo(0, 4), everywhere, metadataFrame, later, // 23 OffsetForLeaderEpoch
			asks(onTopic(protocol.OpDescribe), optional(onCluster(protocol.OpClusterAction))),
			offsetForLeaderEpoch).when(hasBroker),
		api(upTo(0, 5), everywhere, metadataFrame, later, // 24 AddPartitionsToTxn
			asks(onTransactionalID(protocol.OpWrite), onTopic(protocol.OpWrite), onCluster(protocol.OpClusterAction)),
			addPartitionsToTxn).when(hasTransactions),
		api(upTo(0, 4), everywhere, adminFrame, later, // 25 AddOffsetsToTxn
			asks(onTransactionalID(protocol.OpWrite), onGroup(protocol.OpRead)), addOffsetsToTxn).when(hasTransactions),
		api(upTo(0, 5), everywhere, adminFrame, later, // 26 EndTxn
			asks(onTransactionalID(protocol.OpWrite)), endTxn).when(hasTransactions),
		api(upTo(0, 2), everywhere, metadataFrame, later, // 27 WriteTxnMarkers
			asks(onCluster(protocol.OpAlter), optional(onCluster(protocol.OpClusterAction))),
			writeTxnMarkers).when(hasTransactions),
		api(upTo(0, 6), everywhere, metadataFrame, later, // 28 TxnOffsetCommit
			asks(onTransactionalID(protocol.OpWrite), onGroup(protocol.OpRead), onTopic(protocol.OpRead)),
			txnOffsetCommit).when(hasTransactions),
		api(upTo(0, 3), everywhere, adminFrame, now, // 29 DescribeACLs
			asks(onCluster(protocol.OpDescribe)), describeACLs),
		api(upTo(0, 3), everywhere, adminFrame, later, // 30 CreateACLs
			asks(onCluster(protocol.OpAlter)), createACLs),
		api(upTo(0, 3), everywhere, adminFrame, later, // 31 DeleteACLs
			asks(onCluster(protocol.OpAlter)), deleteACLs),
		api(upTo(0, 4), everywhere, adminFrame, now, // 32 DescribeConfigs
			asks(onTopic(protocol.OpDescribeConfigs), onCluster(protocol.OpDescribeConfigs),
				onGroup(protocol.OpDescribeConfigs)), describeConfigs),
		api(upTo(0, 2), everywhere, adminFrame, later, // 33 AlterConfigs
			asks(onTopic(protocol.OpAlterConfigs), onCluster(protocol.OpAlterConfigs), onGroup(protocol.OpAlterConfigs),
				onCluster(protocol.OpAlter), onTopic(protocol.OpRead), optional(onTopic(protocol.OpDelete))),
			alterConfigs),
		api(upTo(0, 2), everywhere, adminFrame, now, // 34 AlterReplicaLogDirs
			asks(onCluster(protocol.OpAlter)), alterReplicaLogDirs).when(hasBroker),
		api(upTo(0, 5), everywhere, adminFrame, now, // 35 DescribeLogDirs
			asks(onCluster(protocol.OpDescribe)), describeLogDirs).when(hasBroker),
		direct(keySASLAuthenticate, upTo(0, 2), everywhere, firstFrame, now, // 36 SASLAuthenticate
			open("logs in"), (*Handlers).saslAuthenticate),
		api(upTo(0, 3), everywhere, adminFrame, later, // 37 CreatePartitions
			asks(onTopic(protocol.OpAlter)), createPartitions),
		api(upTo(0, 3), everywhere, adminFrame, later, // 38 CreateDelegationToken
			asks(onUser(protocol.OpCreateTokens)), createDelegationToken),
		api(upTo(0, 2), everywhere, firstFrame, later, // 39 RenewDelegationToken
			open("the token's owner or a renewer"), renewDelegationToken),
		api(upTo(0, 2), everywhere, firstFrame, later, // 40 ExpireDelegationToken
			open("the token's owner or a renewer"), expireDelegationToken),
		api(upTo(0, 3), everywhere, adminFrame, now, // 41 DescribeDelegationToken
			asks(optional(onToken(protocol.OpDescribe)), optional(onUser(protocol.OpDescribeTokens))),
			describeDelegationToken),
		api(upTo(0, 3), everywhere, adminFrame, later, // 42 DeleteGroups
			asks(onGroup(protocol.OpDelete), onTopic(protocol.OpRead), optional(onTopic(protocol.OpDelete))),
			deleteGroups).when(hasGroups),
		api(upTo(0, 2), everywhere, adminFrame, later, // 43 ElectLeaders
			asks(onCluster(protocol.OpAlter)), electLeaders),
		api(upTo(0, 1), everywhere, adminFrame, later, // 44 IncrementalAlterConfigs
			asks(onTopic(protocol.OpAlterConfigs), onCluster(protocol.OpAlterConfigs), onGroup(protocol.OpAlterConfigs),
				onCluster(protocol.OpAlter), onTopic(protocol.OpRead), optional(onTopic(protocol.OpDelete))),
			incrementalAlterConfigs),
		api(upTo(0, 1), everywhere, adminFrame, later, // 45 AlterPartitionAssignments
			asks(onCluster(protocol.OpAlter)), alterPartitionAssignments),
		api(upTo(0, 0), everywhere, adminFrame, now, // 46 ListPartitionReassignments
			asks(onCluster(protocol.OpDescribe)), listPartitionReassignments),
		api(upTo(0, 0), everywhere, adminFrame, later, // 47 OffsetDelete
			asks(onGroup(protocol.OpDelete), onTopic(protocol.OpRead)), offsetDelete).when(hasGroups),
		api(upTo(0, 1), everywhere, adminFrame, now, // 48 DescribeClientQuotas
			asks(onCluster(protocol.OpDescribeConfigs)), describeClientQuotas).when(hasBroker),
		api(upTo(0, 1), everywhere, adminFrame, later, // 49 AlterClientQuotas
			asks(onCluster(protocol.OpAlterConfigs)), alterClientQuotas),
		api(upTo(0, 0), everywhere, adminFrame, now, // 50 DescribeUserSCRAMCredentials
			asks(onCluster(protocol.OpDescribe)), describeUserSCRAMCredentials),
		api(upTo(0, 0), everywhere, adminFrame, later, // 51 AlterUserSCRAMCredentials
			asks(onCluster(protocol.OpAlter)), alterUserSCRAMCredentials),
		api(upTo(0, 2), everywhere, firstFrame, later, // 55 DescribeQuorum
			asks(onCluster(protocol.OpDescribe)), describeQuorum),
		api(upTo(0, 2), everywhere, adminFrame, later, // 57 UpdateFeatures
			asks(onCluster(protocol.OpAlter)), updateFeatures),
		api(upTo(0, 2), everywhere, adminFrame, later, // 60 DescribeCluster
			asks(optional(onCluster(protocol.OpDescribe)), onCluster(protocol.OpAlter),
				optional(onCluster(protocol.OpCreate)), onTopic(protocol.OpCreate), onTopic(protocol.OpRead)),
			describeCluster),
		api(upTo(0, 0), everywhere, adminFrame, now, // 61 DescribeProducers
			asks(onTopic(protocol.OpRead)), describeProducers).when(hasBroker),
		api(upTo(0, 0), everywhere, firstFrame, later, // 64 UnregisterBroker
			asks(onCluster(protocol.OpAlter)), unregisterBroker),
		api(upTo(0, 0), everywhere, adminFrame, later, // 65 DescribeTransactions
			asks(onTransactionalID(protocol.OpDescribe), optional(onTopic(protocol.OpDescribe))),
			describeTransactions).when(hasTransactions),
		api(upTo(0, 2), everywhere, adminFrame, later, // 66 ListTransactions
			asks(optional(onTransactionalID(protocol.OpDescribe))), listTransactions).when(hasTransactions),
		api(upTo(0, 1), everywhere, metadataFrame, later, // 68 ConsumerGroupHeartbeat
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpDescribe)), consumerGroupHeartbeat).when(hasGroups),
		api(upTo(0, 1), everywhere, adminFrame, later, // 69 ConsumerGroupDescribe
			asks(onGroup(protocol.OpDescribe), onTopic(protocol.OpDescribe)), consumerGroupDescribe).when(hasGroups),
		api(upTo(0, 0), everywhere, firstFrame, now, // 71 GetTelemetrySubscriptions
			open("any client"), getTelemetrySubscriptions).when(hasTelemetry),
		api(upTo(0, 0), everywhere, metadataFrame, now, // 72 PushTelemetry
			open("any client"), pushTelemetry).when(hasTelemetry),
		api(upTo(0, 1), everywhere, adminFrame, now, // 74 ListConfigResources
			asks(onCluster(protocol.OpDescribeConfigs)), listConfigResources).when(hasBroker),
		api(upTo(0, 0), everywhere, metadataFrame, now, // 75 DescribeTopicPartitions
			asks(onTopic(protocol.OpDescribe)), describeTopicPartitions).when(hasBroker),
		api(upTo(1, 1), everywhere, adminFrame, later, // 76 ShareGroupHeartbeat
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpDescribe), onTopic(protocol.OpRead)),
			shareGroupHeartbeat).when(hasGroups),
		api(upTo(1, 1), everywhere, adminFrame, later, // 77 ShareGroupDescribe
			asks(onGroup(protocol.OpDescribe), onTopic(protocol.OpDescribe)), shareGroupDescribe).when(hasGroups),
		api(upTo(1, 2), everywhere, metadataFrame, later, // 78 ShareFetch
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpRead)), shareFetch).when(hasShares),
		api(upTo(1, 2), everywhere, metadataFrame, later, // 79 ShareAcknowledge
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpRead), onGroup(protocol.OpDescribe),
				onTopic(protocol.OpDescribe), optional(onGroup(protocol.OpDescribeConfigs))),
			shareAcknowledge).when(hasShares),
		api(upTo(0, 1), everywhere, firstFrame, later, // 80 AddRaftVoter
			asks(onCluster(protocol.OpAlter)), addRaftVoter),
		api(upTo(0, 0), everywhere, firstFrame, later, // 81 RemoveRaftVoter
			asks(onCluster(protocol.OpAlter)), removeRaftVoter),
		api(upTo(0, 1), everywhere, adminFrame, later, // 88 StreamsGroupHeartbeat
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpDescribe), optional(onCluster(protocol.OpCreate)),
				onTopic(protocol.OpCreate), onTopic(protocol.OpRead)), streamsGroupHeartbeat()).when(hasGroups),
		api(upTo(0, 1), everywhere, adminFrame, later, // 89 StreamsGroupDescribe
			asks(onGroup(protocol.OpDescribe), onTopic(protocol.OpDescribe)), streamsGroupDescribe).when(hasGroups),
		api(upTo(0, 1), everywhere, adminFrame, later, // 90 DescribeShareGroupOffsets
			asks(onGroup(protocol.OpDescribe), onTopic(protocol.OpDescribe)),
			describeShareGroupOffsets).when(hasGroups),
		api(upTo(0, 0), everywhere, adminFrame, later, // 91 AlterShareGroupOffsets
			asks(onGroup(protocol.OpRead), onTopic(protocol.OpRead)), alterShareGroupOffsets).when(hasGroups),
		api(upTo(0, 0), everywhere, adminFrame, later, // 92 DeleteShareGroupOffsets
			asks(onGroup(protocol.OpDelete), onTopic(protocol.OpRead)), deleteShareGroupOffsets).when(hasGroups),
		api(upTo(0, 0), everywhere, firstFrame, later, // 94 UnregisterController
			asks(onCluster(protocol.OpAlter)), unregisterController),
	}
}

// versions is the range that a key is served in.
type versions struct{ min, max int16 }

func upTo(min, max int16) versions { return versions{min, max} }

// scope is the set of connections on which a key is served. Each connection is of one kind (Handlers.scopeOf).
type scope uint8

const (
	onClientListener scope = 1 << iota // not from a proven node, on any listener but Options.NodeListener
	onNodeListener                     // not from a proven node, on Options.NodeListener
	nodesOnly                          // from a proven node of this cluster (10000_hello.go), on any listener

	everywhere = onClientListener | onNodeListener | nodesOnly
)

// order says when a key is answered.
type order uint8

const (
	// now is answered before the connection's next request is looked at.
	now order = iota
	// later may be parked: requests behind it on the same connection begin, their replies wait for its.
	later
)

// frame is the class of a key's largest request.
type frame uint8

const (
	firstFrame    frame = iota // a small request, with the limit that also applies before a login
	adminFrame                 // an admin request
	metadataFrame              // a request that may list every topic or partition
	dataFrame                  // a request with records, up to socket.request.max.bytes
	raftFrame
	forwardFrame
	joinFrame
	committedFrame
	replicateFrame
	catalogFrame
)

var frameSizes = [...]int{
	firstFrame:     wire.MaxUnauthenticatedFrame,
	adminFrame:     wire.MaxAdminFrame,
	metadataFrame:  wire.MaxMetadataFrame,
	dataFrame:      wire.MaxDataFrame,
	raftFrame:      peer.MaxRaftFrame,
	forwardFrame:   peer.MaxForwardFrame,
	joinFrame:      peer.MaxJoinFrame,
	committedFrame: peer.MaxCommittedFrame,
	replicateFrame: peer.MaxReplicateFrame,
	catalogFrame:   peer.MaxCatalogFrame,
}

// row is one API key.
type row struct {
	key int16
	versions
	scope  scope
	frame  frame
	order  order
	access access
	handle func(h *Handlers, r *row, c *server.Call)
	refuse func(c *server.Call) // answers a call from outside the scope; nil: the connection is closed
	needs  func(*Options) bool  // nil: always served
}

// when makes a row one that is served only by a broker with the parts that it needs.
func (r row) when(needs func(*Options) bool) row {
	r.needs = needs
	return r
}

func hasGroups(o *Options) bool       { return o.Groups != nil }
func hasTransactions(o *Options) bool { return o.Transactions != nil }
func hasNodes(o *Options) bool        { return o.Nodes != nil }

// hasMetadata tells whether there is something for nodes to follow.
func hasMetadata(o *Options) bool { return o.Nodes != nil && o.Metadata != nil }

// served is the rows that a broker of these parts answers.
func served(rows []row, o *Options) []row {
	return slices.DeleteFunc(rows, func(r row) bool { return r.needs != nil && !r.needs(o) })
}

// direct makes the row of a key that reads its body itself.
func direct(
	key int16, v versions, s scope, f frame, o order, a access, handle func(h *Handlers, r *row, c *server.Call),
) row {
	if !a.declared() {
		panic(fmt.Sprintf("handlers: key %d asks for no authorisation and does not say why", key))
	}
	return row{key: key, versions: v, scope: s, frame: f, order: o, access: a, handle: handle}
}

// api makes the row of a key with a request of type T, which gives the key. The handler returns the response, or nil
// after it has parked the call.
func api[T any, P interface {
	*T
	kmsg.Request
}](v versions, s scope, f frame, o order, a access, handle func(*request, P) kmsg.Response) row {
	key := P(new(T)).Key()
	changes := isChange(key, a)
	return direct(key, v, s, f, o, a, func(h *Handlers, row *row, c *server.Call) {
		if err := c.AwaitRoom(); err != nil {
			c.Close(err)
			return
		}
		req := P(new(T))
		if err := wire.Decode(req, c.Version, c.Body); err != nil {
			c.Close(err)
			return
		}
		r := &request{Handlers: h, call: c, row: row}
		if changes {
			r.auditAsChange(req)
		}
		switch resp := handle(r, req); {
		case resp != nil:
			r.respond(resp)
			c.Done()
		case o == now:
			panic(fmt.Sprintf("handlers: key %d is answered at once, but was not", c.Key))
		}
	})
}

// index is the table by key.
type index []*row

func newIndex(rows []row) index {
	last := slices.MaxFunc(rows, func(a, b row) int { return cmp.Compare(a.key, b.key) })
	x := make(index, last.key+1)
	for i := range rows {
		x[rows[i].key] = &rows[i]
	}
	return x
}

// row is nil for a key that is not served.
func (x index) row(key int16) *row {
	if key < 0 || int(key) >= len(x) {
		return nil
	}
	return x[key]
}

// MaxFrame returns the largest request per key, in bytes without the length, as the server asks for it.
// dataFrame bounds Produce, JoinGroup and SyncGroup (socket.request.max.bytes).
func MaxFrame(data int) func(key int16) int {
	x := newIndex(table())
	return func(key int16) int {
		switch r := x.row(key); {
		case r == nil:
			return wire.MaxUnauthenticatedFrame
		case r.frame == dataFrame:
			return data
		default:
			return min(frameSizes[r.frame], data)
		}
	}
}

// SupportTable is the table of API keys in docs/reference/compatibility.md, for a broker of these parts.
func SupportTable(o Options) string {
	var b strings.Builder
	b.WriteString("| key | API | versions | authorised by | answered |\n|---|---|---|---|---|\n")
	for _, r := range served(table(), &o) {
		v := fmt.Sprintf("%d–%d", r.min, r.max)
		if r.min == r.max {
			v = fmt.Sprint(r.min)
		}
		answered := [...]string{now: "at once", later: "may wait"}[r.order]
		fmt.Fprintf(&b, "| %d | %s | %s | %s | %s |\n", r.key, kmsg.NameForKey(r.key), v, r.access, answered)
	}
	return b.String()
}

// String is the rules as SupportTable shows them.
func (a access) String() string {
	if a.why != "" {
		return a.why
	}
	parts := make([]string, len(a.rules))
	for i, r := range a.rules {
		parts[i] = r.op.Name() + " " + resourceNames[r.on]
	}
	return strings.Join(parts, ", ")
}

var resourceNames = map[protocol.ResourceType]string{
	protocol.ResourceTopic: "topic", protocol.ResourceGroup: "group", protocol.ResourceCluster: "cluster",
	protocol.ResourceTransactionalID: "transactional id", protocol.ResourceDelegationToken: "delegation token",
	protocol.ResourceUser: "user",
}
