package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"

	"ottla/protocol"
	"ottla/protocol/peer"
)

// SecureFunc turns a new connection to address into one that the listener there accepts: it runs the
// TLS handshake and the SASL login, if the listener has them. binding is the TLS channel binding, or nil.
type SecureFunc func(ctx context.Context, nc net.Conn, address string) (secured net.Conn, binding []byte, err error)

// ErrSecurity marks an error of Options.Secure other than a timeout or a connection that ended.
var ErrSecurity = errors.New("cannot secure the connection")

// Dial connects and says Hello. Errors: those of the dial and of Options.Secure; peer.ErrOtherCluster,
// peer.ErrWrongSecret, peer.ErrNotANode, peer.ErrVersion, peer.ErrOldRelease; errOtherNode.
func Dial(ctx context.Context, o Options, to Target) (*Conn, error) {
	c, err := handshake(ctx, o, to)
	if err != nil {
		return nil, err
	}
	c.running.Add(2)
	go c.readLoop()
	go c.writeLoop()
	return c, nil
}

// handshake returns a connection whose goroutines have not started. It proves the secret or, if that
// is optional, relies on the connection's credentials.
func handshake(ctx context.Context, o Options, to Target) (*Conn, error) {
	o = o.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, o.HelloTimeout)
	defer cancel()
	if !o.SecretOptional || !o.Secret.IsZero() {
		c, err := open(ctx, o, to, to.Address, (*Conn).proveSecret)
		if !o.SecretOptional || !errors.Is(err, peer.ErrWrongSecret) {
			return c, err
		}
	}
	c, err := open(ctx, o, to, to.Address, (*Conn).introduce)
	if err == nil && o.RedirectRequired {
		c.Close()
		return nil, fmt.Errorf("the node at %s has no credentials to prove that it is one: %w",
			to.Address, peer.ErrWrongSecret)
	}
	var redirect *peer.Redirect
	if !errors.As(err, &redirect) || o.SecureRedirect == nil {
		return c, err
	}
	host, port, splitErr := net.SplitHostPort(redirect.Address)
	dialed, _, dialedErr := net.SplitHostPort(to.Address)
	if splitErr != nil || dialedErr != nil {
		return nil, errors.Join(err, splitErr, dialedErr)
	}
	o.Secure = o.SecureRedirect
	return open(ctx, o, to, net.JoinHostPort(cmp.Or(host, dialed), port), (*Conn).introduce)
}

// open makes one connection to address, and runs hello on it.
func open(ctx context.Context, o Options, to Target, address string, hello func(*Conn, []byte) error) (*Conn, error) {
	socket, err := o.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &Conn{
		o: o, socket: socket, nc: socket, target: to,
		filled: make(chan struct{}, 1), done: make(chan struct{}), pending: map[int32]*call{},
	}
	unhook := context.AfterFunc(ctx, func() { _ = socket.Close() })
	var binding []byte
	if o.Secure != nil {
		if c.nc, binding, err = o.Secure(ctx, socket, address); err != nil && !Reset(err) && ctx.Err() == nil {
			err = fmt.Errorf("%w: %w", ErrSecurity, err)
		}
	}
	if err == nil {
		c.reader, c.encrypted = bufio.NewReaderSize(c.nc, readBufferSize), binding != nil
		err = hello(c, binding)
	}
	if !unhook() && err != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	} else if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("node handshake with %s: %w", address, err)
	}
	if tcp, ok := c.nc.(*net.TCPConn); ok {
		c.raw, _ = tcp.SyscallConn() // without it the writer's goroutine writes everything
	}
	return c, nil
}

// proveSecret is the Hello in which both nodes prove that they know the cluster secret.
func (c *Conn) proveSecret(binding []byte) error {
	caller := peer.NewCaller(c.o.Secret.Bind(binding), c.o.Self(), peer.NewNonce())
	reply, err := c.ask(caller.Begin(nil))
	if err != nil {
		return err
	}
	proof, err := caller.Prove(nil, reply)
	if errors.Is(err, peer.ErrWrongSecret) && binding != nil {
		return fmt.Errorf("%w, and no proxy may end TLS between them", err)
	}
	if err == nil {
		err = c.identify(caller)
	}
	if err != nil {
		return err
	}
	if reply, err = c.ask(proof); err != nil {
		return err
	}
	return caller.Accepted(reply)
}

// introduce is the Hello of a node that relies on the credentials of its connection.
func (c *Conn) introduce([]byte) error {
	caller := peer.NewCaller(peer.Secret{}, c.o.Self(), peer.Nonce{})
	reply, err := c.ask(caller.Introduce(nil))
	if err == nil {
		err = caller.Admitted(reply)
	}
	if errors.Is(err, peer.ErrWrongSecret) && c.o.Secret.IsZero() {
		return fmt.Errorf("%w; this node has none: set the same OTTLA_SECRET on all nodes, or "+
			"ottla.cluster.secret.optional=true on the other one", peer.ErrWrongSecret)
	}
	if err != nil {
		return err
	}
	return c.identify(caller)
}

// identify records which node has answered, and refuses another than the target.
func (c *Conn) identify(caller *peer.Caller) error {
	c.node, c.versions = caller.Node(), caller.Versions()
	if c.target.Node != protocol.NoBroker && c.node.ID != c.target.Node {
		return fmt.Errorf("%w: node %d, expected node %d", errOtherNode, c.node.ID, c.target.Node)
	}
	if c.o.Self().ClusterID == "" {
		return nil // the caller may only ask who is there, as a recovery does
	}
	return c.CheckRelease()
}

// CheckRelease returns peer.ErrOldRelease if the other node is too old. Dial has checked that for a member of a cluster.
func (c *Conn) CheckRelease() error {
	if _, replicates := c.Version(peer.KeyReplicate); !replicates {
		return peer.ErrOldRelease
	}
	return nil
}

// ask makes one Hello call of the handshake.
func (c *Conn) ask(body []byte) ([]byte, error) { return c.askInVersion(0, body) }

func (c *Conn) askInVersion(version int16, body []byte) ([]byte, error) {
	c.nextID++
	if _, err := c.nc.Write(appendFrame(peer.KeyHello, version, c.nextID, c.o.ClientID, body)); err != nil {
		return nil, err
	}
	id, reply, err := readReply(c.nc, c.reader, peer.MaxHelloFrame, c.o.HelloTimeout, nil)
	if err == nil && id != c.nextID {
		err = errBadReply
	}
	return reply, err
}
