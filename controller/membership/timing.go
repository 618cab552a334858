package membership

import (
	"log/slog"
	"sync/atomic"
	"time"

	"ottla/protocol/config"
)

// heartbeatTiming fits a broker's heartbeats to the session timeout of the active controller, whose
// properties may differ from the broker's. The controller states its timeout in every response.
type heartbeatTiming struct {
	configured time.Duration // broker.heartbeat.interval.ms
	own        time.Duration // this node's broker.session.timeout.ms, which may be derived
	stated     atomic.Int64  // a time.Duration; zero until a controller has stated it
}

func (h *heartbeatTiming) configure(v config.Values) {
	h.configured = v.Millis("broker.heartbeat.interval.ms")
	h.own = v.Millis("broker.session.timeout.ms")
}

// session is the timeout that the broker plans with. It is never longer than the node's own, because
// the next controller may have a shorter one than the current controller.
func (h *heartbeatTiming) session() time.Duration {
	if stated := time.Duration(h.stated.Load()); stated > 0 {
		return min(stated, h.own)
	}
	return h.own
}

// interval is the time between two heartbeats.
func (h *heartbeatTiming) interval() time.Duration {
	return min(h.configured, config.LongestHeartbeat(h.session()))
}

// adopt takes the session timeout from a controller's response; zero if it stated none.
func (h *heartbeatTiming) adopt(stated time.Duration, logger *slog.Logger) {
	if was := h.stated.Swap(int64(stated)); was == int64(stated) || stated == 0 || stated == h.own {
		return
	}
	logger.Warn("the controller's broker.session.timeout.ms differs from this node's and is the one in force; "+
		"give all nodes the same broker.session.timeout.ms and broker.heartbeat.interval.ms",
		"controller", stated, "node", h.own, "heartbeat_interval", h.interval())
}

// registrationTimeout is how long a starting broker waits for the session of its previous process to end.
func (h *heartbeatTiming) registrationTimeout() time.Duration {
	return 2*max(h.own, time.Duration(h.stated.Load())) + time.Second
}
