package rest

import (
	"net/netip"
	"sync"
	"time"

	"ottla/internal/rest/kafka"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// clientIdleTime is how long the connections of an identity outlast its last request.
const clientIdleTime = time.Minute

// identity is all that ACLs depend on.
type identity struct {
	principal protocol.Principal
	host      netip.Addr
}

func identityOf(user audit.Client) identity { return identity{user.Principal, user.Address.Addr()} }

// clientKey has the quota, because a connection stays muted after that is raised.
type clientKey struct {
	identity
	quota kafka.Quota
}

// clientPool lets the requests of one identity share their connections to the brokers.
type clientPool struct {
	cluster *kafka.Cluster
	max     int

	mu      sync.Mutex
	clients map[clientKey]*pooledClient
	closed  bool
}

type pooledClient struct {
	*kafka.Client
	requests int
	idle     *time.Timer
}

func (p *clientPool) borrow(user audit.Client) (_ *kafka.Client, release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := clientKey{identityOf(user), p.cluster.ProduceQuota(user.Principal)}
	c := p.clients[id]
	if c == nil {
		if c, err = p.add(id, user); err != nil {
			return nil, nil, err
		}
	}
	c.requests++
	return c.Client, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		c.requests--
		if c.requests == 0 && !p.closed {
			c.idle.Reset(clientIdleTime)
		}
	}, nil
}

// add and dropIfIdle need mu.
func (p *clientPool) add(id clientKey, user audit.Client) (*pooledClient, error) {
	for other := range p.clients {
		if len(p.clients) < p.max {
			break
		}
		p.dropIfIdle(other)
	}
	switch {
	case p.closed:
		return nil, errStopping
	case len(p.clients) >= p.max:
		return nil, errorf(tooMany, "The node serves too many users and hosts at once.")
	case p.clients == nil:
		p.clients = map[clientKey]*pooledClient{}
	}
	client, err := p.cluster.Connect(user)
	if err != nil {
		return nil, err
	}
	p.clients[id] = &pooledClient{Client: client, idle: time.AfterFunc(clientIdleTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dropIfIdle(id)
	})}
	return p.clients[id], nil
}

func (p *clientPool) dropIfIdle(id clientKey) {
	if c := p.clients[id]; c != nil && c.requests == 0 {
		c.idle.Stop()
		delete(p.clients, id)
		go c.Close()
	}
}

func (p *clientPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.clients {
		c.idle.Stop()
		c.Close()
	}
	p.clients, p.closed = nil, true
}
