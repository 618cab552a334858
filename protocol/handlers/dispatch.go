package handlers

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/mem"
	"ottla/internal/ingest"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// Handlers answers calls. It is the server's Dispatcher.
type Handlers struct {
	Options
	index  index
	router func() *ingest.Router // made at the first Produce
	nodes  []row                 // of the keys from peer.FirstKey on
	limits atomic.Pointer[limits]
	// Unsent Fetch responses hold tieredCopies bytes of records from tiered storage, and borrow tieredLoans
	// bytes of its cache.
	tieredCopies, tieredLoans atomic.Int64
	resolvedLoans             atomic.Int64 // likewise, of the cache of shared objects
	skipped                   skippedReads
	converting                mem.Semaphore // the memory of the running conversions for Fetch v0 to v3
	// forwarded counts the queries that wait for the leaders of diskless partitions.
	forwarded atomic.Int64
	barriers  sharedBarriers
	guesses   guessLimit
	inquiring sync.Map // by tag, an *atomic.Int32 that counts the running inquiries

	subscriptions      atomic.Pointer[subscriptionCheck]
	autoCreateWarnedAt atomic.Int64 // Unix seconds
	zoneWarnedAt       atomic.Int64 // likewise
}

// New plugs the broker's parts together.
func New(o Options) *Handlers {
	if o.Quotas == nil {
		o.Quotas = quota.NewKeeper(quota.KafkasWindows)
	}
	if o.Controller != nil {
		o.Controller = liveController{o.Controller}
	}
	h := &Handlers{
		Options: o, index: newIndex(served(append(table(), kafkasNodeTable()...), &o)), nodes: served(nodeTable(), &o),
	}
	h.converting.Max = convertingLimit()
	h.router = sync.OnceValue(h.newRouter)
	return h
}

// Dispatch answers c or parks it. A key that is not served closes the connection, as in Apache Kafka, and so do most
// versions that are not (unsupported.go).
// Only ApiVersions and Hello answer whatever version they are asked in: they are how versions are learnt.
func (h *Handlers) Dispatch(c *server.Call) {
	r := h.row(c.Key)
	inScope := r != nil && (r.scope == everywhere || r.scope&h.scopeOf(c) != 0)
	switch {
	case c.Conn.OnProbation() && c.Key != peer.KeyHello && !isLoginStep(c):
		c.Close(fmt.Errorf("API key %d rejected: the connection exceeds max.connections, "+
			"max.connections.per.ip or the connection_creation_rate quota", c.Key))
	case c.Conn.LoginRequired() && !h.passLoginGate(c):
	case r == nil || !inScope && r.refuse == nil:
		c.Close(fmt.Errorf("API key %d is not supported by this node", c.Key))
	case (c.Version < r.min || c.Version > r.max) && c.Key != keyAPIVersions && c.Key != peer.KeyHello:
		h.refuseVersion(c)
	case !inScope:
		h.auditNodesOnly(c)
		r.refuse(c)
	case isLoginStep(c):
		r.handle(h, r, c) // its delays are not work for a quota
	default:
		h.work(r, c)
	}
}

// row is nil for a key that is not served.
func (h *Handlers) row(key int16) *row {
	if r := nodeRow(h.nodes, key); r != nil {
		return r
	}
	return h.index.row(key)
}

func (h *Handlers) scopeOf(c *server.Call) scope {
	if _, proved := c.Conn.Peer(); proved {
		return nodesOnly
	}
	if h.NodeListener != "" && c.Conn.Listener() == h.NodeListener {
		return onNodeListener
	}
	return onClientListener
}

// request is one call on its way through a handler of kmsg's types.
type request struct {
	*Handlers
	call *server.Call
	row  *row
	// change is the request if it is an administrative change that respond has to audit.
	change kmsg.Request
}

func (r *request) version() int16                { return r.call.Version }
func (r *request) principal() protocol.Principal { return r.call.Conn.Principal() }

// caller is who asks the controller.
func (r *request) caller() protocol.Caller {
	return protocol.Caller{Principal: r.principal(), ClientID: r.call.ClientID}
}

func (r *request) mayTopic(op protocol.Operation, name string) bool {
	return r.may(op, protocol.ResourceTopic, name)
}

func (r *request) mayGroup(op protocol.Operation, name string) bool {
	return r.may(op, protocol.ResourceGroup, name)
}

func (r *request) mayCluster(op protocol.Operation) bool {
	return r.allowed(r.row, r.call, op, protocol.Cluster)
}

func (r *request) mayTransact(op protocol.Operation, id string) bool {
	return r.may(op, protocol.ResourceTransactionalID, id)
}

// code is err's code on the wire, counted as the reply's error by the metrics.
func (r *request) code(err error) int16 {
	code := protocol.ErrorCode(err)
	r.call.Reply.SetError(code)
	return code
}

// codeForVersion is err's code for a version of Produce or Fetch. A client from before KAFKA_STORAGE_ERROR would take
// that for a fatal error, so it gets NOT_LEADER_OR_FOLLOWER.
func codeForVersion(err error, version, storageErrorSince int16) int16 {
	code := protocol.ErrorCode(err)
	if code == kerr.KafkaStorageError.Code && version < storageErrorSince {
		return kerr.NotLeaderForPartition.Code
	}
	return code
}

// fill writes resp as the body of c's reply.
func fill(c *server.Call, resp kmsg.Response) {
	resp.SetVersion(c.Version)
	c.Reply.SetFlexible(wire.FlexibleResponse(c.Key, c.Version))
	body := resp.AppendTo(c.Reply.Buf())
	if body == nil {
		c.Conn.Abort(fmt.Errorf("the response to API key %d has a string of more than %d bytes", c.Key, wire.MaxString))
		return
	}
	c.Reply.SetBuf(body)
}
