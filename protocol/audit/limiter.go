package audit

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ottla/protocol"
)

// window is the period to which the limits apply.
const window = 10 * time.Second

// source is what counts as one client. It leaves out the port and the client id, which a client
// can vary at no cost.
type source struct {
	principal protocol.Principal
	host      netip.Addr
}

// share is a part of a source's events that has a limit of its own. Without names, it is all of them.
type share struct {
	clientID, topic, code string
	limit                 int
}

type sourceShare struct {
	source
	share
}

// limiter is the rate limit of one kind of event.
type limiter struct {
	logger           *slog.Logger
	kind             string
	perClient, total int // events per window

	mu         sync.Mutex
	windowEnd  time.Time
	admitted   int
	bySource   map[sourceShare]int // admitted events; at most total entries for each share
	suppressed int
	timer      *time.Timer // set while suppressed > 0
}

// admit reports whether an event of c may be logged, and counts it if not. It must fit each of the shares too.
func (l *limiter) admit(c Client, shares ...share) bool {
	from, now := source{c.Principal.WithoutGroups(), c.Address.Addr()}, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !now.Before(l.windowEnd) {
		l.windowEnd, l.admitted, l.bySource = now.Add(window), 0, map[sourceShare]int{}
	}
	shares = append(shares, share{limit: l.perClient})
	isUsedUp := func(s share) bool { return l.bySource[sourceShare{from, s}] >= s.limit }
	if l.admitted < l.total && !slices.ContainsFunc(shares, isUsedUp) {
		l.admitted++
		for _, s := range shares {
			l.bySource[sourceShare{from, s}]++
		}
		return true
	}
	l.suppressed++
	if l.timer == nil {
		l.timer = time.AfterFunc(l.windowEnd.Sub(now), l.report)
	}
	return false
}

// report logs how many events were suppressed since the last report, if any.
func (l *limiter) report() {
	l.mu.Lock()
	suppressed := l.suppressed
	if l.timer != nil {
		l.timer.Stop()
	}
	l.suppressed, l.timer = 0, nil
	l.mu.Unlock()
	if suppressed > 0 {
		l.logger.Warn("audit events suppressed by the rate limit", "audit", l.kind, "suppressed", suppressed)
	}
}
