package vitals

import (
	"context"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// pingTimeout is how long a ping or a dial may take before the next one tries another connection.
const pingTimeout = 3 * time.Second

// pinger keeps a connection to each of the broker's neighbors. One goroutine calls its methods.
type pinger struct {
	host    *feature.Host
	links   map[protocol.BrokerID]*link
	running sync.WaitGroup

	mu   sync.Mutex
	pong peer.Pong // the one with the highest offset
}

// link is the state of the pings to one process of a broker.
type link struct {
	epoch protocol.BrokerEpoch
	stop  context.CancelFunc

	mu        sync.Mutex
	roundTrip time.Duration
	waiting   time.Time // since when there has been no answer; zero: no ping is open
}

// sample returns the state of the links, and opens and closes them as img demands.
func (p *pinger) sample(ctx context.Context, img *image.Image, now time.Time) (samples []fitness.LinkSample) {
	var ids []protocol.BrokerID
	for _, b := range img.Brokers() {
		if b.Active() || b.ID == p.host.ID {
			ids = append(ids, b.ID)
		}
	}
	links := map[protocol.BrokerID]*link{}
	for _, id := range fitness.Neighbors(ids, p.host.ID) {
		l, epoch := p.links[id], img.Broker(id).Epoch
		if l == nil || l.epoch != epoch {
			links[id] = p.open(ctx, id, epoch)
			continue
		}
		links[id] = l
		latency := max(l.latency(now), p.host.Replicas.Unanswered(id))
		samples = append(samples, fitness.LinkSample{Peer: id, Epoch: epoch, Latency: latency})
	}
	for id, l := range p.links {
		if links[id] != l {
			l.stop()
		}
	}
	p.links = links
	return samples
}

// stop waits for the links, whose context must have ended.
func (p *pinger) stop() { p.running.Wait() }

// newest returns the answer of the broker with the newest metadata.
func (p *pinger) newest() peer.Pong {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pong
}

// open uses the listener and the credentials of replication, so that pings fail when that does. It logs nothing,
// because the other connections to the broker do.
func (p *pinger) open(ctx context.Context, id protocol.BrokerID, epoch protocol.BrokerEpoch) *link {
	ctx, cancel := context.WithCancel(ctx)
	l := &link{epoch: epoch, stop: cancel}
	options := p.host.Self.BrokerConnection()
	options.ClientID, options.HelloTimeout = "ottla-ping", pingTimeout
	connection := client.NewPeer(client.PeerOptions{
		Options: options, MaxBackoff: fitness.Interval,
		Target: func() (client.Target, bool) {
			l.begin(time.Now())
			return p.host.Locate(id)
		},
		Use: func(ctx context.Context, c *client.Conn) { c.End(p.pingForever(ctx, c, l)) },
	})
	p.running.Go(func() { _ = connection.Run(ctx) }) // Run always returns nil
	return l
}

func (p *pinger) pingForever(ctx context.Context, c *client.Conn, l *link) error {
	for {
		sent := time.Now()
		l.begin(sent)
		pong, err := ping(ctx, c)
		if err != nil {
			return err
		}
		took := time.Since(sent)
		l.answered(took)
		p.mu.Lock()
		if pong.Offset > p.pong.Offset {
			p.pong = pong
		}
		p.mu.Unlock()
		if !retry.Sleep(ctx, max(fitness.Interval-took, time.Millisecond)) {
			return ctx.Err()
		}
	}
}

func ping(ctx context.Context, c *client.Conn) (peer.Pong, error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	body, err := c.Call(ctx, peer.KeyPing, 0, nil)
	if err != nil {
		return peer.Pong{}, err
	}
	return peer.ReadPong(body)
}

// begin does nothing if the link waits already.
func (l *link) begin(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.IsZero() {
		l.waiting = now
	}
}

func (l *link) answered(roundTrip time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.roundTrip, l.waiting = roundTrip, time.Time{}
}

func (l *link) latency(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.IsZero() {
		return l.roundTrip
	}
	return max(l.roundTrip, now.Sub(l.waiting))
}
