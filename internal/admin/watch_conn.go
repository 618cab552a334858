package admin

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/meta/private"
)

// What a Watch knows about requests. A key that is not listed is a change that a certain broker makes.
var (
	// anyBrokerReads are answered alike by all brokers.
	anyBrokerReads = []kmsg.Key{
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.FindCoordinator,
		kmsg.DescribeACLs, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials,
		kmsg.ListPartitionReassignments, kmsg.DescribeQuorum, kmsg.ListConfigResources,
	}
	// ownReads are, or can be, about the broker that is asked.
	ownReads = []kmsg.Key{
		kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.OffsetForLeaderEpoch, kmsg.DescribeGroups, kmsg.ListGroups,
		kmsg.DescribeConfigs, kmsg.DescribeLogDirs, kmsg.DescribeCluster, kmsg.DescribeProducers,
		kmsg.DescribeTransactions, kmsg.ListTransactions, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe,
		kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
	}
	// forwarded are passed on to the quorum's leader by any broker.
	forwarded = []kmsg.Key{
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.ElectLeaders,
		kmsg.AlterPartitionAssignments, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum,
		kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.UnregisterController, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
	}
)

// class is what a Watch must know about one request.
type class struct {
	change      bool // it may change something
	needsQuorum bool
	anyBroker   bool // it does not matter which broker gets it
}

// classify takes a whole frame, because franz-go shows a request to no hook before it is encoded.
func classify(request []byte) class {
	key := requestKey(request)
	isForwarded, isCommonRead := slices.Contains(forwarded, key), slices.Contains(anyBrokerReads, key)
	c := class{
		change:      !isCommonRead && !slices.Contains(ownReads, key),
		needsQuorum: isForwarded || key == kmsg.AlterConfigs || key == kmsg.IncrementalAlterConfigs,
		anyBroker:   isForwarded || isCommonRead,
	}
	switch key {
	case kmsg.InitProducerID: // getting an idempotent producer's id changes nothing
		req := kmsg.NewPtrInitProducerIDRequest()
		_, ok := parseRequest(request, req)
		c.change = !ok || req.TransactionalID != nil
	case kmsg.DescribeConfigs:
		req := kmsg.NewPtrDescribeConfigsRequest()
		_, ok := parseRequest(request, req)
		c.anyBroker = ok && !slices.ContainsFunc(req.Resources, namesBroker)
	case kmsg.DescribeCluster:
		req := kmsg.NewPtrDescribeClusterRequest()
		_, ok := parseRequest(request, req)
		c.anyBroker = ok && req.UnknownTags.Len() == 0
		if row, body, found := private.Find(&req.UnknownTags); ok && found {
			effect := row.Effect(body)
			c = class{change: effect.Change != "", needsQuorum: effect.NeedsQuorum, anyBroker: row.AnyBroker}
		}
	}
	return c
}

func namesBroker(r kmsg.DescribeConfigsRequestResource) bool {
	return r.ResourceName != "" &&
		(r.ResourceType == kmsg.ConfigResourceTypeBroker || r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger)
}

// link is the state of the connections to one address.
type link struct {
	failure error           // why the broker counts as silent; guarded by Watch.mu, like alive and cut
	alive   context.Context // ends when the broker is found frozen, which closes the connections
	cut     context.CancelFunc

	waiting atomic.Int32 // dials and reads in progress
	heard   atomic.Int64 // when the broker last sent something, in Unix nanoseconds
	closed  atomic.Bool  // the broker has closed a connection since the last survey
}

// link needs mu.
func (w *Watch) link(address string) *link {
	if w.links[address] == nil {
		w.links[address] = &link{}
		w.links[address].revive()
	}
	return w.links[address]
}

// revive allows new connections.
func (l *link) revive() {
	if l.alive == nil || l.alive.Err() != nil {
		l.alive, l.cut = context.WithCancel(context.Background())
	}
}

func (l *link) suspect() bool { return l.failure != nil || l.closed.Load() || l.keepsWaiting() }

// keepsWaiting reports whether a dial or a request waits for a broker that has sent nothing lately.
func (l *link) keepsWaiting() bool {
	return l.waiting.Load() > 0 && time.Since(time.Unix(0, l.heard.Load())) > surveyInterval/2
}

// dial connects to address or, if that broker is silent, to the entry as its stand-in. franz-go
// picks any broker for some requests, such as FindCoordinator, and does not try a second one.
func (w *Watch) dial(ctx context.Context, dial DialFunc, network, address string) (net.Conn, error) {
	conn, err := w.connect(ctx, dial, network, address)
	if err == nil {
		return conn, nil
	}
	if ctx.Err() != nil || !isDialError(err) {
		return nil, err
	}
	w.mu.Lock()
	w.link(address).failure = err
	entry, persistent, view := w.entry, w.persistent, w.view
	silent := w.noAnswer(address, err)
	w.mu.Unlock()
	if silent == nil {
		return nil, err
	}
	if persistent || entry == address || !view.tagged { // only the tag tells the stand-in's id
		return nil, silent
	}
	if conn, err = w.connect(ctx, dial, network, entry); err != nil {
		return nil, silent
	}
	return &standIn{watchedConn: conn, node: view.node, silent: silent}, nil
}

// noAnswer returns nil if no broker is known at address. The caller holds mu.
func (w *Watch) noAnswer(address string, cause error) *NoAnswerError {
	id, seen := w.seen[address]
	if !seen {
		return nil
	}
	final := !w.persistent && (w.hurried || !w.view.lostAt.IsZero())
	return &NoAnswerError{Node: id, Address: address, cause: cause, final: final}
}

func (w *Watch) connect(ctx context.Context, dial DialFunc, network, address string) (*watchedConn, error) {
	w.mu.Lock()
	l := w.link(address)
	c := &watchedConn{watch: w, link: l, address: address, alive: l.alive}
	w.mu.Unlock()
	if c.alive.Err() != nil {
		return nil, errSilent
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.alive, cancel)()
	l.waiting.Add(1)
	conn, err := dial(ctx, network, address)
	l.waiting.Add(-1)
	if err != nil && c.alive.Err() != nil {
		return nil, errSilent
	} else if err != nil {
		return nil, err
	}
	c.Conn, c.release = conn, context.AfterFunc(c.alive, func() { _ = conn.Close() }) // fails the reader
	return c, nil
}

var errSilent = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New(noAnswerInTime)}

// watchedConn is a connection of a Watch. franz-go passes one whole request to each Write.
type watchedConn struct {
	net.Conn
	watch    *Watch
	link     *link
	address  string
	alive    context.Context
	release  func() bool
	longPoll atomic.Bool // the broker may hold the last request
}

func requestKey(request []byte) kmsg.Key {
	if len(request) < 6 {
		return -1
	}
	return kmsg.Key(binary.BigEndian.Uint16(request[4:]))
}

func (c *watchedConn) Write(request []byte) (int, error) {
	key, class := requestKey(request), classify(request)
	if class.needsQuorum {
		if err := c.watch.awaitQuorum(); err != nil {
			return 0, err
		}
	}
	if class.change {
		c.watch.mu.Lock()
		c.watch.changeSent = true
		c.watch.mu.Unlock()
	}
	c.longPoll.Store(key == kmsg.Fetch || key == kmsg.ShareFetch)
	n, err := c.Conn.Write(request)
	return n, c.explain(err)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	if !c.longPoll.Load() {
		c.link.waiting.Add(1)
		defer c.link.waiting.Add(-1)
	}
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.link.heard.Store(time.Now().UnixNano())
	}
	if WasClosed(err) {
		c.link.closed.Store(true)
	}
	return n, c.explain(err)
}

func (c *watchedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// explain names the broker in the error of a connection that the watch has cut.
func (c *watchedConn) explain(err error) error {
	if err == nil || c.alive.Err() == nil {
		return err
	}
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	if silent := c.watch.noAnswer(c.address, nil); silent != nil {
		return silent
	}
	return errSilent
}

// awaitQuorum returns nil if a request that needs the quorum may be sent.
func (w *Watch) awaitQuorum() error {
	for {
		o := w.Outage()
		if !o.Stale() || w.persists() {
			return nil
		}
		if o.OutOfContact >= electionGrace || !retry.Sleep(w.ctx, surveyInterval/5) {
			return o.Err()
		}
	}
}

// standIn is a connection to another broker in place of a silent one. It refuses the requests that
// only the silent one could answer.
type standIn struct {
	*watchedConn
	node   int32 // the broker that stands in
	silent *NoAnswerError

	unanswered atomic.Int32
	size       []byte // the part of the next response's size that has been read
	left       int    // bytes of the current response
}

func (s *standIn) Write(request []byte) (int, error) {
	if classify(request).anyBroker {
		s.unanswered.Add(1)
		return s.watchedConn.Write(s.readdress(request))
	}
	// An error makes franz-go close the connection, which would fail the requests in flight.
	for deadline := time.Now().Add(surveyInterval); s.unanswered.Load() > 0 && time.Now().Before(deadline); {
		if !retry.Sleep(s.watch.ctx, time.Millisecond) {
			break
		}
	}
	return 0, s.silent
}

// readdress puts the stand-in's id into an ApiVersions request that names the expected node (KIP-1242).
func (s *standIn) readdress(request []byte) []byte {
	req := kmsg.NewPtrApiVersionsRequest()
	body, ok := parseRequest(request, req)
	if !ok || req.ClusterID == nil {
		return request
	}
	req.NodeID = s.node
	return req.AppendTo(slices.Clone(request[:body]))
}

// parseRequest decodes a request into req if it has req's key, and returns where its body begins.
func parseRequest(request []byte, req kmsg.Request) (body int, ok bool) {
	const clientIDAt = 12
	if requestKey(request).Int16() != req.Key() || len(request) < clientIDAt+2 {
		return 0, false
	}
	req.SetVersion(int16(binary.BigEndian.Uint16(request[6:])))
	body = clientIDAt + 2 + max(0, int(int16(binary.BigEndian.Uint16(request[clientIDAt:]))))
	if req.IsFlexible() {
		body++ // franz-go sends no tagged fields in a header
	}
	return body, body <= len(request) && req.ReadFrom(request[body:]) == nil
}

// Read counts the responses. It stops at the end of each, so that none waits in franz-go's buffer.
func (s *standIn) Read(p []byte) (int, error) {
	if s.left == 0 {
		n, err := s.watchedConn.Read(p[:min(len(p), 4-len(s.size))])
		if s.size = append(s.size, p[:n]...); len(s.size) == 4 {
			s.left, s.size = int(binary.BigEndian.Uint32(s.size)), s.size[:0]
		}
		return n, err
	}
	n, err := s.watchedConn.Read(p[:min(len(p), s.left)])
	if s.left -= n; s.left == 0 {
		s.unanswered.Add(-1)
	}
	return n, err
}
