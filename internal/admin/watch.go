package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// A broker reports itself out of contact only after the time that an election takes. A request
	// that needs the quorum waits this much longer before it is refused.
	electionGrace = 3 * time.Second
	// outagePatience is how long an operation may run without a quorum before it is ended. It exceeds
	// electionGrace, so that a refused request gets its own error.
	outagePatience = electionGrace + 250*time.Millisecond
	// An operation that has run for this long with a quorum is a long one, and waits for an outage to end.
	longOperation = 5 * time.Second
)

// DialFunc opens a connection for a Kafka client.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Watch follows, for one command or one page, which parts of the cluster can be reached. The
// operation's clients connect through it, so that in an outage
//
//   - a request for a broker that does not answer fails with a NoAnswerError; see Hurry for how soon;
//   - a request that any broker can answer goes to one that does;
//   - a request that needs a lost metadata quorum is not sent;
//   - an operation that still waits without a quorum is ended;
//   - it is known whether a change has been sent.
//
// In a healthy cluster it costs one request, and until surveyInterval has passed no goroutine.
type Watch struct {
	ctx    context.Context
	end    context.CancelCauseFunc
	seeds  Seeds
	began  time.Time
	notify func(Outage)

	surveying sync.Mutex
	probes    map[string]*kgo.Client // by address; guarded by surveying
	notified  string                 // the last cause given to notify; guarded by surveying

	mu          sync.Mutex
	entry       string // the address of the broker whose view counts; empty until one has answered
	view        brokerView
	seen        map[string]int32 // the brokers of all views so far, by address
	isolated    bool
	links       map[string]*link // by address
	changeSent  bool
	persistent  bool
	hurried     bool
	nextSurvey  *time.Timer
	giveUpTimer *time.Timer // set once all brokers have been surveyed without a quorum
}

// NewWatch starts to watch an operation, which must use Context and Options, and call Close. The
// watch makes its own clients from seeds. It calls notify, if not nil, for each new outage.
func NewWatch(ctx context.Context, seeds Seeds, notify func(Outage)) *Watch {
	w := &Watch{seeds: seeds, began: time.Now(), notify: notify, probes: map[string]*kgo.Client{},
		links: map[string]*link{}, seen: map[string]int32{}}
	w.ctx, w.end = context.WithCancelCause(WithOutage(ctx, w.Outage))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nextSurvey = time.AfterFunc(surveyInterval, w.keepSurveying)
	return w
}

// Context ends with the context of NewWatch, or when the watch gives up on the operation.
func (w *Watch) Context() context.Context { return w.ctx }

// Options returns the options that connect a client through the watch. They replace its dialer.
func (w *Watch) Options(dial DialFunc) []kgo.Opt {
	return []kgo.Opt{
		kgo.RetryBackoffFn(w.backoff),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return w.dial(ctx, dial, network, address)
		}),
	}
}

// backoff is franz-go's, except that in an outage the first retries, which move on to other brokers,
// follow at once.
func (w *Watch) backoff(tries int) time.Duration {
	const quickTries = 6
	if w.Outage().Any() && !w.persists() {
		if tries -= quickTries; tries <= 0 {
			return 5 * time.Millisecond
		}
	}
	return min(250*time.Millisecond<<min(max(tries-1, 0), 5), 5*time.Second)
}

// Start asks the first seed that answers for its view, on a client that has Options. If none gives
// one, the operation's own requests report why. If the seed is stale, Start returns the address of another
// broker, which the operation is to use as its seed.
func (w *Watch) Start(cl *kgo.Client) (detour string) {
	w.mu.Lock()
	started := w.entry != ""
	w.mu.Unlock()
	for i, seed := range cl.SeedBrokers() {
		if started {
			break
		}
		view, err := askView(w.ctx, seed)
		if err != nil {
			detour = w.bypass(seed, err)
			started = detour != ""
			continue
		}
		w.mu.Lock()
		w.setView(w.seeds.Addresses[i], view)
		w.mu.Unlock()
		started = true
	}
	if w.Outage().Stale() {
		w.surveyOnce()
	}
	return detour
}

// bypass makes another broker the entry if seed, which has failed with err, is stale. It returns that broker's address.
func (w *Watch) bypass(seed *kgo.Broker, err error) string {
	others := AskIfStale(w.ctx, seed, err)
	if others == nil {
		return ""
	}
	w.surveying.Lock()
	defer w.surveying.Unlock()
	for _, b := range others {
		address := JoinHostPort(b.Host, b.Port)
		cl, err := w.probeClient(address)
		if err != nil {
			continue
		}
		r := probeBroker(w.ctx, cl, probeTimeout)
		if r.frozen { // probeBroker has closed the client
			delete(w.probes, address)
		}
		if r.err == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.setView(address, r.view)
			return address
		}
	}
	return ""
}

// setView takes the view of the broker at address. The caller holds mu.
func (w *Watch) setView(address string, view brokerView) {
	w.entry, w.view = address, view
	for _, b := range view.brokers {
		w.seen[JoinHostPort(b.Host, b.Port)] = b.NodeID
	}
	if !view.lostAt.IsZero() {
		return
	}
	if w.giveUpTimer != nil {
		w.giveUpTimer.Stop()
	}
	w.isolated, w.giveUpTimer = false, nil
	long := longOperation
	for _, l := range w.links {
		if l.failure != nil { // the operation may be short, and only held up by this broker
			long = 2 * longOperation
		}
	}
	w.persistent = w.persistent || time.Since(w.began) > long
}

// scheduleGivingUp follows a survey of all brokers that has found the quorum missing. The caller holds mu.
func (w *Watch) scheduleGivingUp() {
	w.giveUpTimer = time.AfterFunc(outagePatience, func() {
		if err := w.Outage().Err(); err != nil && !w.persists() {
			w.end(err)
		}
	})
}

// Persist marks an operation that outlasts an outage, such as a consumer. From then on the watch
// only observes, and fails the requests that wait for a fenced broker.
func (w *Watch) Persist() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.persistent = true
	for _, l := range w.links {
		l.revive()
	}
}

// Hurry marks an operation that prefers a partial result to a late one, such as a page. Its requests
// for a broker fail once that broker has sent nothing for probeTimeout. Other operations wait for a broker
// that has paused, unless the quorum is lost or the cluster has fenced the broker.
func (w *Watch) Hurry() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hurried = true
}

func (w *Watch) persists() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.persistent
}

// Outage returns what is known so far. Survey finds the brokers that no request has gone to.
func (w *Watch) Outage() Outage {
	w.mu.Lock()
	defer w.mu.Unlock()
	o := Outage{Via: w.view.node, Isolated: w.isolated, Controllers: w.view.controllers, Fenced: w.view.fenced}
	if !w.view.lostAt.IsZero() {
		o.OutOfContact = max(time.Since(w.view.lostAt), 1)
	}
	for address, l := range w.links {
		// A short operation may still use the metadata from before a broker was fenced.
		if id, seen := w.seen[address]; seen && l.failure != nil && (!w.persistent || w.view.isLive(address)) {
			o.Silent = append(o.Silent, &NoAnswerError{Node: id, Address: address, cause: l.failure})
		}
	}
	slices.SortFunc(o.Silent, func(a, b *NoAnswerError) int { return cmp.Compare(a.Node, b.Node) })
	return o
}

type outageKey struct{}

// WithOutage lets the functions of this package cut their waits short without a quorum. The context
// of a Watch has that already.
func WithOutage(ctx context.Context, outage func() Outage) context.Context {
	return context.WithValue(ctx, outageKey{}, outage)
}

// LeaderWait returns how long to wait for a leader or a coordinator: usual, unless the quorum is
// missing, so that no dead one can be replaced.
func LeaderWait(ctx context.Context, usual time.Duration) time.Duration {
	if outage, ok := ctx.Value(outageKey{}).(func() Outage); ok && outage().Stale() {
		return 300 * time.Millisecond
	}
	return usual
}

// GaveUp returns why the watch has ended the operation, or nil if it has not.
func (w *Watch) GaveUp() error {
	if cause := context.Cause(w.ctx); cause == errQuorumLost || cause == errCutOff {
		return cause
	}
	return nil
}

// Explain returns Plain of the operation's error. If the watch has ended the operation, the result also names the
// reason and is Unavailable, even if err is nil.
func (w *Watch) Explain(err error) error {
	cause := w.GaveUp()
	switch {
	case cause == nil || errors.Is(err, cause):
		return Plain(err)
	case err == nil:
		return cause
	}
	return fmt.Errorf("%w; %w", Plain(err), cause)
}

// Outcome says in a sentence what became of a change whose error is Unavailable.
func (w *Watch) Outcome() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changeSent {
		return "The outcome is unknown: the change was sent, and may still take effect in whole or in part. " +
			"Check it when the cluster has recovered."
	}
	return "Nothing was changed."
}

// Close stops the watch, and calls notify if the outage has changed since the last call.
func (w *Watch) Close() {
	w.end(nil)
	w.surveying.Lock()
	defer w.surveying.Unlock()
	w.mu.Lock()
	w.nextSurvey.Stop()
	if w.giveUpTimer != nil {
		w.giveUpTimer.Stop()
	}
	w.mu.Unlock()
	for _, cl := range w.probes {
		cl.Close()
	}
	w.notifyOfChange()
}

// notifyOfChange needs the lock surveying.
func (w *Watch) notifyOfChange() {
	o := w.Outage()
	if cause := o.Cause(); cause != w.notified {
		if w.notified = cause; cause != "" && w.notify != nil {
			w.notify(o)
		}
	}
}

// Seeds says how to reach a cluster. The health check makes its own clients, one for each node
// that it asks, because a shared client would route requests to nodes that are dead.
type Seeds struct {
	Addresses []string
	Options   []kgo.Opt // for every client, apart from its seed brokers and context
}
