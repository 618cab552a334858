package audit

import (
	"log/slog"
	"net/netip"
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

// limiter is the rate limit of one kind of event.
type limiter struct {
	logger           *slog.Logger
	kind             string
	perClient, total int // events per window

	mu         sync.Mutex
	windowEnd  time.Time
	admitted   int
	bySource   map[source]int // admitted events; at most total entries
	suppressed int
	timer      *time.Timer // set while suppressed > 0
}

// admit reports whether an event of c may be logged, and counts it if not.
func (l *limiter) admit(c Client) bool {
	from, now := source{c.Principal, c.Address.Addr()}, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !now.Before(l.windowEnd) {
		l.windowEnd, l.admitted, l.bySource = now.Add(window), 0, map[source]int{}
	}
	if l.admitted < l.total && l.bySource[from] < l.perClient {
		l.admitted++
		l.bySource[from]++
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
