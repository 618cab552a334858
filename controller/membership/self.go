package membership

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// ListenerName is the name of the one listener that a node registers.
const ListenerName = "PLAINTEXT"

// placeholderHost is the host of a node that listens on all interfaces, until it knows a better one.
const placeholderHost = "localhost"

// Self is this process as other nodes see it. Its methods are safe for concurrent use.
type Self struct {
	roles       protocol.Roles
	directory   protocol.DirectoryID // of the first log directory
	incarnation protocol.ID
	secret      peer.Secret
	dial        client.DialFunc
	announced   atomic.Pointer[announcement] // nil: the node belongs to no cluster yet

	reachedItself atomic.Bool // the Hello of Member.CheckDuplicate has arrived at this process

	caller   atomic.Pointer[protocol.Node] // see NoteCaller
	refusals refusals

	// Each waiting goroutine has its own signal, so that none consumes another's wake-up.
	wakeRun, wakeHeartbeat, wakeStart signal

	mu         sync.Mutex // guards the rest
	host       string
	port       uint16
	advertised bool // the operator chose the address
	wildcard   bool // the node listens on all interfaces and advertises nothing
}

// announcement is what Hello says about a node that belongs to a cluster.
type announcement struct {
	cluster string
	id      protocol.BrokerID
}

// NewSelf returns a new incarnation of a node. directory is the id of its first log directory.
func NewSelf(roles protocol.Roles, directory protocol.DirectoryID, secret peer.Secret, dial client.DialFunc) *Self {
	return &Self{
		roles: roles, directory: directory, incarnation: protocol.NewID(), secret: secret, dial: dial,
		wakeRun: newSignal(), wakeHeartbeat: newSignal(), wakeStart: newSignal(),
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

// Connection returns the options for a connection to another node.
func (s *Self) Connection() client.Options {
	return client.Options{Dial: s.dial, Secret: s.secret, Self: s.Identity, ClientID: "ottla-join"}
}

// Wake makes the node check its registration and send a heartbeat. It does not block.
func (s *Self) Wake() {
	s.wakeRun.raise()
	s.wakeHeartbeat.raise()
	s.wakeStart.raise()
}

func (s *Self) has(r protocol.Roles) bool { return s.roles&r != 0 }

// SetAddress sets the address to register: advertise if it is not empty, else that of the listener.
// A listener on all interfaces counts as localhost until another node reveals a better address.
func (s *Self) SetAddress(advertise string, listener net.Addr) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.advertised = advertise != ""; s.advertised {
		s.host, s.port, err = SplitAddress(advertise)
		return err
	}
	s.host, s.port, err = SplitAddress(listener.String())
	if s.wildcard = s.host == "" || s.host == "::" || s.host == "0.0.0.0"; s.wildcard {
		s.host = placeholderHost
	}
	return err
}

// Address is the address that the node registers.
func (s *Self) Address() (host string, port uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.host, s.port
}

// reachedAt takes the address at which another node has reached this one, if that is better than a
// loopback address that the node chose itself.
func (s *Self) reachedAt(at net.Addr) {
	host, port, err := SplitAddress(at.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && !s.advertised && isBetterHost(host, s.host) {
		s.host, s.port = host, port
		s.Wake()
	}
}

// dialedFrom takes the local end of a connection to another node of the cluster as the host of a
// node that listens on all interfaces.
func (s *Self) dialedFrom(local net.Addr) {
	if local == nil {
		return
	}
	host, _, err := SplitAddress(local.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.wildcard && isBetterHost(host, s.host) {
		s.host = host
		s.Wake()
	}
}

// addressIsPlaceholder reports whether the node listens on all interfaces and has not yet learned
// which address other nodes can reach.
func (s *Self) addressIsPlaceholder() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wildcard && s.host == placeholderHost
}

// connect opens a connection to whichever node is at address, and returns its local end too.
func (s *Self) connect(ctx context.Context, address string) (c *client.Conn, local net.Addr, err error) {
	o := s.Connection()
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := s.dial(ctx, network, address)
		if err == nil {
			local = nc.LocalAddr()
		}
		return nc, err
	}
	c, err = client.Dial(ctx, o, client.Target{Node: protocol.NoBroker, Address: address})
	return c, local, err
}

// isBetterHost reports whether more nodes can reach the IP address host than current.
func isBetterHost(host, current string) bool {
	return current == placeholderHost || net.ParseIP(current).IsLoopback() && !net.ParseIP(host).IsLoopback()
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

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
