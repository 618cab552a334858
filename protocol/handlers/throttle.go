package handlers

import (
	"net/netip"
	"time"

	"ottla/controller/image"
	"ottla/protocol/quota"
	"ottla/protocol/server"
)

// throttle notes what a call has used, and returns for how many milliseconds its client has to wait: then the connection is not read either (KIP-219). Where nobody has such a quota it costs nothing. Nodes have none.
func (h *Handlers) throttle(c *server.Call, img *image.Image, kind quota.Kind, amount float64) int32 {
	quotas := img.Quotas()
	if quotas == nil || isNode(c) {
		return 0
	}
	return max(h.overworkedMs(c), pause(c, h.Quotas.Use(quotas, kind, c.Conn.Principal().Name, c.ClientID, amount, time.Now())))
}

// pause has the connection rest, and says so in the words of an answer.
func pause(c *server.Call, wait time.Duration) int32 {
	wait = wait.Round(time.Millisecond)
	if wait > 0 {
		c.Throttle(wait)
	}
	return int32(wait.Milliseconds())
}

// ConnectDelay returns how long an address must wait that has exceeded its connection rate (KIP-612), or zero.
func (h *Handlers) ConnectDelay(ip netip.Addr) time.Duration {
	quotas := h.Controller.Image().Quotas()
	if !quotas.Any(quota.ConnectionCreations) {
		return 0
	}
	return h.Quotas.Connect(quotas, ip, time.Now())
}

// rest is pause for what the controller says of the caller's changes (KIP-599).
func (r *request) rest(throttleMs int32) int32 {
	return pause(r.call, time.Duration(throttleMs)*time.Millisecond)
}

func isNode(c *server.Call) bool {
	_, node := c.Conn.Peer()
	return node
}

// throttle counts the response against the client's quota and the rates of teams. If it is denied, its records must
// not be sent.
func (f *fetchCall) throttle() (throttleMs int32, denied bool) {
	if wait := f.awaitTeams(); wait >= time.Millisecond {
		return pause(f.c, wait), true
	}
	if throttleMs, denied = f.throttleClient(); denied {
		return throttleMs, true
	}
	return max(throttleMs, pause(f.c, f.countForTeams())), false
}

func (f *fetchCall) throttleClient() (throttleMs int32, denied bool) {
	quotas := f.img.Quotas()
	if quotas == nil || isNode(f.c) {
		return 0, false
	}
	user, bytes := f.c.Conn.Principal().Name, float64(f.found.bytes)
	wait, denied := f.h.Quotas.Ask(quotas, quota.ConsumerBytes, user, f.c.ClientID, bytes, time.Now())
	return max(f.h.overworkedMs(f.c), pause(f.c, wait)), denied
}

// mostBytes lowers the size of a fetch to what the client's quota allows over all its samples.
func (h *Handlers) mostBytes(c *server.Call, img *image.Image, maxBytes int) int {
	quotas := img.Quotas()
	if !quotas.Any(quota.ConsumerBytes) || isNode(c) {
		return maxBytes
	}
	most, limited := h.Quotas.Most(quotas, quota.ConsumerBytes, c.Conn.Principal().Name, c.ClientID)
	if !limited || most >= float64(maxBytes) {
		return maxBytes
	}
	return int(most)
}
