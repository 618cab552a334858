package admin

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

const (
	// A survey asks the brokers that keep a request waiting whether they are there at all.
	surveyInterval, persistentSurveyInterval = 500 * time.Millisecond, 3 * time.Second
	// probeTimeout is how long a broker may send nothing before it counts as silent. Without a quorum
	// some broker is likely to be dead, and a wrong verdict costs less.
	probeTimeout, staleProbeTimeout = 2500 * time.Millisecond, 1500 * time.Millisecond
	// fencedPatience is how much longer an operation waits for a silent broker that has been fenced.
	fencedPatience = 1500 * time.Millisecond
)

// brokerView is what one broker knows without asking another.
type brokerView struct {
	brokers []kmsg.DescribeClusterResponseBroker // the live ones or, if there is none, the one that has answered
	fenced  []int32
	// The rest comes from protocol.ContactTag.
	tagged      bool
	node        int32
	lostAt      time.Time // when the broker lost contact with the quorum; zero if it is in contact
	controllers []int32
}

func askView(ctx context.Context, broker kmsg.Requestor) (brokerView, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	req.UnknownTags.Set(protocol.ContactTag, nil)
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return brokerView{}, err
	}
	var v brokerView
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != protocol.ContactTag || len(value) < 12 {
			return
		}
		v.tagged, v.node = true, int32(binary.BigEndian.Uint32(value))
		if ms := int64(binary.BigEndian.Uint64(value[4:])); ms > 0 {
			v.lostAt = time.Now().Add(-time.Duration(ms) * time.Millisecond)
		}
		for ids := value[12:]; len(ids) >= 4; ids = ids[4:] {
			v.controllers = append(v.controllers, int32(binary.BigEndian.Uint32(ids)))
		}
	})
	anyLive := slices.ContainsFunc(resp.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return !b.IsFenced })
	for _, b := range resp.Brokers {
		if !b.IsFenced || (!anyLive && b.NodeID == v.node) {
			v.brokers = append(v.brokers, b)
		} else {
			v.fenced = append(v.fenced, b.NodeID)
		}
	}
	return v, nil
}

// isLive reports whether a broker advertises address. The view lists no fenced brokers.
func (v *brokerView) isLive(address string) bool {
	return slices.ContainsFunc(v.brokers, func(b kmsg.DescribeClusterResponseBroker) bool {
		return JoinHostPort(b.Host, b.Port) == address
	})
}

// Survey asks every live broker whether it answers, unless Start has done so, and returns the outage.
func (w *Watch) Survey() Outage {
	if !w.Outage().Stale() {
		w.surveying.Lock()
		w.survey(true)
		w.surveying.Unlock()
	}
	return w.Outage()
}

// surveyOnce surveys all brokers for an operation that begins without a quorum.
func (w *Watch) surveyOnce() {
	w.surveying.Lock()
	defer w.surveying.Unlock()
	if w.unsurveyedOutage() {
		w.survey(true)
	}
}

func (w *Watch) unsurveyedOutage() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.view.lostAt.IsZero() && w.giveUpTimer == nil
}

func (w *Watch) keepSurveying() {
	w.surveying.Lock()
	defer w.surveying.Unlock()
	if w.unsurveyedOutage() || w.survey(false) {
		w.survey(true)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.ctx.Err() != nil:
	case w.persistent || time.Since(w.began) > 2*longOperation:
		w.nextSurvey.Reset(persistentSurveyInterval)
	default:
		w.nextSurvey.Reset(surveyInterval)
	}
}

// surveyed returns the addresses to ask, the entry first. The caller holds mu.
func (w *Watch) surveyed(all bool) []string {
	if w.entry == "" {
		if len(w.seeds.Addresses) == 1 { // there is no other broker to turn to
			return nil
		}
		return w.seeds.Addresses
	}
	addresses := []string{w.entry}
	for _, b := range w.view.brokers {
		address := JoinHostPort(b.Host, b.Port)
		if l := w.links[address]; address != w.entry && (all || l != nil && l.suspect()) {
			addresses = append(addresses, address)
		}
	}
	// A request may also wait for a broker that has been fenced, and so has left the view.
	for _, address := range slices.Sorted(maps.Keys(w.links)) {
		if l := w.links[address]; address != w.entry && !w.view.isLive(address) && l.keepsWaiting() {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// probeResult is the outcome of asking one broker.
type probeResult struct {
	view   brokerView
	err    error
	frozen bool // it has sent nothing in time
	stale  bool // see AskIfStale
}

// firstAnswer returns the index of the first broker that has answered, or -1.
func firstAnswer(results []probeResult) int {
	return slices.IndexFunc(results, func(r probeResult) bool { return r.err == nil })
}

// survey asks the entry and the suspect brokers, or all, and reports whether what it found calls for
// a survey of all. The caller holds surveying.
func (w *Watch) survey(all bool) (more bool) {
	if w.ctx.Err() != nil {
		return false
	}
	w.mu.Lock()
	addresses, wasStale, began := w.surveyed(all), !w.view.lostAt.IsZero(), time.Now()
	w.mu.Unlock()
	timeout := probeTimeout
	if wasStale {
		timeout = staleProbeTimeout
	}
	results := make([]probeResult, len(addresses))
	var probing sync.WaitGroup
	for i, address := range addresses {
		if cl, err := w.probeClient(address); err != nil {
			results[i].err = err
		} else {
			probing.Go(func() { results[i] = probeBroker(w.ctx, cl, timeout) })
		}
	}
	probing.Wait()
	// The answers are as old as the wait for a frozen broker, in which the quorum may have been found lost.
	frozen := slices.ContainsFunc(results, func(r probeResult) bool { return r.frozen })
	if first := firstAnswer(results); frozen && first >= 0 && !wasStale {
		results[first] = probeBroker(w.ctx, w.probes[addresses[first]], timeout)
	}
	for i, address := range addresses {
		if results[i].frozen { // probeBroker has closed it
			delete(w.probes, address)
		}
	}
	if w.ctx.Err() != nil || len(results) == 0 {
		return false
	}
	w.record(addresses, results, began, all)
	if more = !all && (results[0].err != nil || w.unsurveyedOutage()); !more {
		w.notifyOfChange()
	}
	return more
}

func (w *Watch) probeClient(address string) (*kgo.Client, error) {
	if cl := w.probes[address]; cl != nil {
		return cl, nil
	}
	w.mu.Lock()
	hook := probeHook{w.link(address)}
	w.mu.Unlock()
	own := []kgo.Opt{kgo.SeedBrokers(address), kgo.WithContext(w.ctx), kgo.DisableClientMetrics(), kgo.WithHooks(hook)}
	cl, err := kgo.NewClient(slices.Concat(w.seeds.Options, own)...)
	if err == nil {
		w.probes[address] = cl
	}
	return cl, err
}

// probeHook notes each answer to a probe. A login takes several, which add up for a distant broker.
type probeHook struct{ link *link }

func (h probeHook) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, bytesRead int, _, _ time.Duration, _ error) {
	if bytesRead > 0 {
		h.link.heard.Store(time.Now().UnixNano())
	}
}

// probeBroker closes the client after the timeout, because nothing else interrupts a handshake.
func probeBroker(ctx context.Context, cl *kgo.Client, timeout time.Duration) (r probeResult) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(timeout, func() {
		cancel()
		cl.Close()
	})
	r.view, r.err = askView(ctx, cl.SeedBrokers()[0])
	r.stale = AskIfStale(ctx, cl.SeedBrokers()[0], r.err) != nil
	if r.frozen = !timer.Stop(); r.frozen {
		r.err = context.DeadlineExceeded
	}
	return r
}

// record takes the results of a survey. If no broker has answered, the fault may be this host's, and
// no connection is cut.
func (w *Watch) record(addresses []string, results []probeResult, began time.Time, all bool) {
	first := firstAnswer(results)
	w.mu.Lock()
	defer w.mu.Unlock()
	choosingSeed := w.entry == ""
	if first >= 0 {
		w.setView(addresses[first], results[first].view)
		if all && !w.view.lostAt.IsZero() && w.giveUpTimer == nil {
			w.scheduleGivingUp()
		}
	}
	for i, r := range results {
		l := w.link(addresses[i])
		l.closed.Store(false)
		switch {
		case r.err == nil:
			l.failure = nil
			l.heard.Store(time.Now().UnixNano())
			l.revive()
			if !w.view.lostAt.IsZero() && r.view.tagged && r.view.lostAt.IsZero() {
				// Brokers notice a lost quorum at different times.
				w.isolated = w.isolated || time.Since(w.view.lostAt) > electionGrace
			}
		case r.stale && first >= 0:
			l.failure = r.err
			if !w.persistent {
				l.cut()
			}
		case l.heard.Load() > began.UnixNano(): // it is slow, but it answers
		case r.frozen && first >= 0:
			l.failure = r.err
			switch {
			case !w.persistent && (w.hurried || choosingSeed || !w.view.lostAt.IsZero()):
				l.cut()
			case !w.view.isLive(addresses[i]):
				time.AfterFunc(fencedPatience, func() { w.cutIfSilent(l, began) })
			}
		case isDialError(r.err):
			l.failure = r.err
		}
	}
}

// cutIfSilent closes the connections of a link that has heard nothing since a time.
func (w *Watch) cutIfSilent(l *link, since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.heard.Load() > since.UnixNano() {
		return
	}
	l.cut()
	if w.persistent { // the operation may outlast the broker's absence
		l.revive()
	}
}

func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}
