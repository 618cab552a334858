package membership

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// Self is this process as other nodes see it. Its methods are safe for concurrent use.
type Self struct {
	roles       protocol.Roles
	directory   protocol.DirectoryID // of the first log directory
	incarnation protocol.ID
	meetings    meetings
	secret      peer.Secret
	dial        client.DialFunc
	announced   atomic.Pointer[announcement] // nil: the node belongs to no cluster yet

	reachedItself atomic.Bool // the Hello of Member.CheckDuplicate has arrived at this process

	caller   atomic.Pointer[protocol.Node] // see NoteCaller
	claimant atomic.Pointer[earlyClaim]    // see NoteEarlyClaim
	refusals refusals

	names             *nameDialer            // dial goes through it
	newcomers         chan protocol.BrokerID // for answerNewcomers
	inbound, outbound lastContact

	// Each waiting goroutine has its own signal, so that none consumes another's wake-up.
	wakeRun, wakeHeartbeat, wakeStart signal

	routes Routes // set before the first connection

	mu        sync.Mutex // guards listeners
	listeners []ownEndpoint
}

// announcement is what Hello says about a node that belongs to a cluster.
type announcement struct {
	cluster string
	id      protocol.BrokerID
}

// NewSelf returns a new incarnation of a node. directory is the id of its first log directory.
func NewSelf(roles protocol.Roles, directory protocol.DirectoryID, secret peer.Secret, dial client.DialFunc) *Self {
	names := newNameDialer(dial)
	return &Self{
		roles: roles, directory: directory, incarnation: protocol.NewID(), secret: secret, dial: names.Dial,
		names: names, newcomers: make(chan protocol.BrokerID, maxNewcomers),
		wakeRun: newSignal(), wakeHeartbeat: newSignal(), wakeStart: newSignal(),
		meetings: meetings{metSuccessor: newSignal()},
	}
}

// Incarnation identifies this process among all that ever ran as the node.
func (s *Self) Incarnation() protocol.ID { return s.incarnation }

// Secret is the cluster secret.
func (s *Self) Secret() peer.Secret { return s.secret }

// Identity is what the node says about itself in Hello.
func (s *Self) Identity() peer.Identity {
	i := peer.Identity{Node: protocol.Node{ID: protocol.NoBroker, Directory: s.directory, Roles: s.roles}}
	if a := s.announced.Load(); a != nil {
		i.ClusterID, i.ID = a.cluster, a.id
	}
	return i
}

// Connection returns the options for a connection to a controller.
func (s *Self) Connection() client.Options {
	o := s.BrokerConnection()
	o.Secure, o.SecureRedirect = s.routes.Quorum.Secure, o.Secure
	o.RedirectRequired = s.routes.RedirectRequired
	return o
}

// BrokerConnection returns the options for a connection to a broker.
func (s *Self) BrokerConnection() client.Options {
	return client.Options{
		Dial: s.dial, Secret: s.secret, Self: s.Identity, ClientID: "ottla-join",
		Secure: s.routes.InterBroker.Secure, SecretOptional: s.routes.SecretOptional,
	}
}

// Wake makes the node check its registration and send a heartbeat. It does not block.
func (s *Self) Wake() {
	s.wakeRun.raise()
	s.wakeHeartbeat.raise()
	s.wakeStart.raise()
}

func (s *Self) has(r protocol.Roles) bool { return s.roles&r != 0 }

// connect opens a connection to whichever controller is at address, and returns its local end too.
func (s *Self) connect(ctx context.Context, address string) (c *client.Conn, local net.Addr, err error) {
	return s.connectWith(ctx, s.Connection(), address)
}

func (s *Self) connectWith(
	ctx context.Context, o client.Options, address string,
) (c *client.Conn, local net.Addr, err error) {
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := s.dial(ctx, network, address)
		if err == nil {
			local = nc.LocalAddr()
		}
		return nc, err
	}
	c, err = client.Dial(ctx, o, client.Target{Node: protocol.NoBroker, Address: address})
	if err == nil {
		s.noteContact(&s.outbound, c.Node().Node)
	}
	return c, local, s.explainRefusal(ctx, o, address, err)
}

// SplitAddress parses HOST:PORT with a numeric port.
func SplitAddress(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%s: the port must be a number from 0 to 65535", address)
	}
	return host, uint16(n), nil
}

func hostPort[P uint16 | int32](host string, port P) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// signal wakes one goroutine. Wake-ups that arrive while it is busy merge into one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() { async.Signal(s) }
