package ottla

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/raftnet"
	"ottla/protocol"
	"ottla/protocol/client"
)

// brokerCalls are Kafka's own calls to other brokers. A connection to one is made when there is something to ask it, and kept from then on.
//
// Answers leave a broker in the order of the questions, and a marker's may take long: markers have connections of their own, so that producers do not wait for partitions that are none of theirs.
type brokerCalls struct {
	connection client.Options
	locate     func(protocol.BrokerID) (client.Target, bool)
	logger     *slog.Logger
	ctx        context.Context // of the connections
	end        context.CancelFunc
	running    sync.WaitGroup

	mu    sync.Mutex
	links map[linkKey]*brokerLink
}

// linkKey is whom a connection is to, and what for.
type linkKey struct {
	to      protocol.BrokerID
	markers bool
}

// brokerLink is a connection to a broker, and what waits for it.
type brokerLink struct {
	peer *client.Peer

	mu      sync.Mutex
	waiting []waitingCall
	heard   time.Time // when the last answer came, or the connection stood
}

// waitingCall goes on with the connection, or with why there is none.
type waitingCall func(*client.Conn, error)

// brokerLocator returns the address of a broker, if it is registered.
type brokerLocator = func(protocol.BrokerID) (client.Target, bool)

// newBrokerCalls returns the connections that transactions use.
func newBrokerCalls(connection client.Options, locate brokerLocator, logger *slog.Logger) *brokerCalls {
	return newBrokerCallsFor("transactions", connection, locate, logger)
}

// newBrokerCallsFor returns a set of connections whose client id and log lines name their purpose.
func newBrokerCallsFor(purpose string, o client.Options, locate brokerLocator, logger *slog.Logger) *brokerCalls {
	o.ClientID = "ottla-" + purpose
	logger = logger.With(slog.String("purpose", purpose))
	b := &brokerCalls{connection: o, locate: locate, logger: logger, links: map[linkKey]*brokerLink{}}
	b.ctx, b.end = context.WithCancel(context.Background())
	return b
}

// ask has a broker answer req, in its version, and returns at once. done is called once, from any goroutine and possibly before ask returns. It must not block.
// Errors: the end of the time, or of the connection, when the broker may have done what it was asked all the same; or that no connection can be made: by then another broker may be who is to be asked.
func (b *brokerCalls) ask(to protocol.BrokerID, req kmsg.Request, within time.Duration, done func(kmsg.Response, error)) {
	ctx, cancel := context.WithTimeout(b.ctx, within)
	var once sync.Once
	finish := func(resp kmsg.Response, err error) {
		once.Do(func() {
			cancel()
			done(resp, err)
		})
	}
	context.AfterFunc(ctx, func() { finish(nil, context.Cause(ctx)) })
	l := b.link(linkKey{to, req.Key() == kmsg.WriteTxnMarkers.Int16()})
	l.use(func(c *client.Conn, err error) {
		if err != nil {
			finish(nil, err)
			return
		}
		raftnet.Ask(ctx, c, req, func(resp kmsg.Response, err error) {
			if err == nil {
				l.hears()
			} else if errors.Is(err, context.DeadlineExceeded) && l.silentFor() >= within {
				c.End(errSilent)
			}
			finish(resp, err)
		})
	})
}

// callTimeout is how long a broker may stay silent after call before its connection is replaced.
const callTimeout = 5 * time.Second

// call is ask for a caller that waits for the response, or until ctx ends.
func (b *brokerCalls) call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, 1)
	b.ask(to, req, callTimeout, func(resp kmsg.Response, err error) { results <- result{resp, err} })
	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// errSilent ends a connection that may be one no more, though nobody has said so: the next call has a new one.
var errSilent = errors.New("nothing came for as long as a call may take")

func (l *brokerLink) hears() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard = time.Now()
}

func (l *brokerLink) silentFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.heard)
}

func (b *brokerCalls) link(key linkKey) *brokerLink {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.links[key]
	if l != nil {
		return l
	}
	l = &brokerLink{}
	l.peer = client.NewPeer(client.PeerOptions{Options: b.connection, Use: l.hold, Failed: l.fail, Logger: b.logger, Target: func() (client.Target, bool) { return b.locate(key.to) }})
	b.links[key] = l
	if b.ctx.Err() == nil {
		b.running.Go(func() { _ = l.peer.Run(b.ctx) }) // it has no error to tell
	}
	return l
}

// use calls f with the connection when there is one, or when the next attempt to make one has failed.
func (l *brokerLink) use(f waitingCall) {
	l.mu.Lock()
	c := l.peer.Conn()
	if c == nil {
		l.waiting = append(l.waiting, f)
	}
	l.mu.Unlock()
	if c != nil {
		f(c, nil)
	} else {
		l.peer.Wake()
	}
}

// hold has the connection for as long as it lasts.
func (l *brokerLink) hold(ctx context.Context, c *client.Conn) {
	l.hears()
	l.goOn(c, nil)
	select {
	case <-c.Done():
	case <-ctx.Done():
	}
}

// fail tells who waits that there is no connection.
func (l *brokerLink) fail(cause error) { l.goOn(nil, cause) }

func (l *brokerLink) goOn(c *client.Conn, err error) {
	l.mu.Lock()
	waiting := l.waiting
	l.waiting = nil
	l.mu.Unlock()
	for _, f := range waiting {
		f(c, err)
	}
}

// close ends the connections and waits for them. What was asked gets an error.
func (b *brokerCalls) close(context.Context) error {
	b.mu.Lock()
	b.end()
	b.mu.Unlock()
	b.running.Wait()
	return nil
}
