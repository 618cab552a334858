package liveness

import (
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

// A new active controller presumes a silent broker alive for a *grace period* of timeout/graceDivisor, which is time
// for two heartbeats. After it, another process may register as that broker, as happens after a power cut. The broker
// is fenced only after the whole timeout.
const graceDivisor = 4

// Machine keeps the brokers' sessions for the active controller. Registrations and heartbeats renew a session, and a
// broker whose session expires is fenced. Only the quorum's goroutine may use it. Its clock must not go back.
type Machine struct {
	timeout        time.Duration // broker.session.timeout.ms
	self           Self
	image          *image.Image // the latest one given to ApplyImage
	sessions       map[protocol.BrokerID]*session
	expiredEarlyAt map[protocol.BrokerID]time.Time // see ExpireEarly
	loads          map[protocol.TopicID][]decide.Load
	judge          fitness.Judge
}

var _ decide.Sessions = (*Machine)(nil)

// session is what the controller knows of one incarnation of a broker, that is, of one process.
type session struct {
	epoch       protocol.BrokerEpoch
	incarnation protocol.ID

	deadline   time.Time // when it expires; once it has ended, when Expire asks for the fencing again
	ended      bool      // it has expired, or the broker was allowed to shut down
	graceStart time.Time // when it began, or when Expire last found that this process had been paused
	renewed    bool      // since graceStart
	extended   bool      // since the last renewal, so ExtendAfterPause leaves it alone

	// handover is the metadata offset by which the broker's controlled shutdown has moved its leaderships away. It is
	// NoOffset outside a controlled shutdown.
	handover protocol.Offset

	// The broker's heartbeats report the rest.
	applied      protocol.Offset // how far it has applied the metadata
	diskFull     bool
	freeBytes    int64 // on its disks; 0 if unknown
	unclean      bool  // its properties have unclean.leader.election.enable=true
	noCompaction bool  // the log.cleanup.policy of its properties is known to lack compact
}

// Broker is one incarnation of a broker.
type Broker struct {
	ID    protocol.BrokerID
	Epoch protocol.BrokerEpoch
}

// Self is the broker that runs in the controller's own process. Its session never expires.
type Self struct {
	ID          protocol.BrokerID
	Incarnation protocol.ID
}

// New returns a Machine that has no sessions until BecomeActive.
func New(timeout time.Duration, self Self) *Machine {
	return &Machine{
		timeout: timeout, self: self, image: image.Empty(), sessions: map[protocol.BrokerID]*session{},
		expiredEarlyAt: map[protocol.BrokerID]time.Time{}, loads: map[protocol.TopicID][]decide.Load{},
		judge: fitness.Judge{SessionTimeout: timeout},
	}
}

// BecomeActive starts a term as the active controller. It forgets all sessions, and gives every registered broker a
// full one.
func (m *Machine) BecomeActive(now time.Time, img *image.Image) {
	clear(m.sessions)
	clear(m.loads)
	m.judge.Restart()
	m.ApplyImage(now, img)
}

// ApplyImage starts a session for each new registration in committed metadata, and drops those of unregistered
// brokers. A broker epoch is a metadata offset, so a session whose epoch is above the image's offset is newer, and
// stays.
func (m *Machine) ApplyImage(now time.Time, img *image.Image) {
	m.image = img
	for _, b := range img.Brokers() {
		s := m.sessions[b.ID]
		if s == nil || s.epoch != b.Epoch && int64(s.epoch) <= int64(img.Offset()) {
			s = m.begin(now, b.ID, b.Epoch, b.Incarnation)
		}
		if s.epoch == b.Epoch && b.InControlledShutdown && s.handover == protocol.NoOffset {
			s.handover = img.Offset() // the moves are at or before this offset
		}
	}
	for id, s := range m.sessions {
		if img.Broker(id) == nil && int64(s.epoch) <= int64(img.Offset()) {
			delete(m.sessions, id)
		}
	}
}

func (m *Machine) begin(
	now time.Time, id protocol.BrokerID, epoch protocol.BrokerEpoch, incarnation protocol.ID,
) *session {
	s := &session{
		epoch: epoch, incarnation: incarnation, graceStart: now, deadline: now.Add(m.timeout),
		applied: protocol.NoOffset, handover: protocol.NoOffset,
	}
	m.sessions[id] = s
	return s
}

// Renew restarts the timeout of a session, and records the metadata offset that the broker has applied. It ignores
// an incarnation that is no longer registered.
func (m *Machine) Renew(now time.Time, b Broker, applied protocol.Offset) {
	s := m.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch {
		return
	}
	s.deadline, s.ended, s.renewed = now.Add(m.timeout), false, true
	s.extended = false
	s.applied = max(s.applied, applied)
}

// ExtendAfterPause follows a pause of this process, after which heartbeats may still be unread. Sessions that are
// just due, or about to be, last one more grace period. That happens once, so repeated pauses protect no dead
// broker.
func (m *Machine) ExtendAfterPause(now time.Time) {
	until := now.Add(m.timeout / graceDivisor)
	for _, s := range m.sessions {
		leftToExpire := now.Sub(s.deadline) > m.timeout/2 // Expire grants a full session then
		if !s.ended && !s.extended && !leftToExpire && s.deadline.Before(until) {
			s.deadline, s.extended = until, true
		}
	}
}

// ExpireEarly makes a session due now, because the broker's address refuses connections. It does so at most once per
// timeout, so a live broker that refuses only this node stays in service in between.
func (m *Machine) ExpireEarly(now time.Time, b Broker) {
	s := m.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch || s.ended || b.ID == m.self.ID {
		return
	}
	if last, ok := m.expiredEarlyAt[b.ID]; ok && now.Sub(last) < m.timeout {
		return
	}
	m.expiredEarlyAt[b.ID] = now
	s.deadline, s.extended = now, true // ExtendAfterPause must not give it more time
}

// Deadline returns when Expire must next be called, or zero for never.
func (m *Machine) Deadline() (first time.Time) {
	for id, s := range m.sessions {
		if m.canExpire(id, s) && (first.IsZero() || s.deadline.Before(first)) {
			first = s.deadline
		}
	}
	return first
}

// canExpire reports whether Expire acts at the session's deadline: it ends the session, or asks again for a fencing
// that the metadata does not show yet.
func (m *Machine) canExpire(id protocol.BrokerID, s *session) bool {
	return id != m.self.ID && (!s.ended || !m.isFenced(id, s))
}

// isFenced reports whether the metadata shows the session's incarnation as fenced.
func (m *Machine) isFenced(id protocol.BrokerID, s *session) bool {
	b := m.image.Broker(id)
	return b != nil && b.Epoch == s.epoch && b.Fenced
}

// Expire ends the sessions that are due, and returns the brokers to fence, sorted by id. It returns a broker again
// after each timeout, until the metadata shows it fenced.
//
// A call that is over half a timeout late means that this process was paused, and may have missed heartbeats. Every
// broker then gets a full session instead.
func (m *Machine) Expire(now time.Time) (fence []Broker) {
	first := m.Deadline()
	wasPaused := !first.IsZero() && now.Sub(first) > m.timeout/2
	for id, s := range m.sessions {
		switch {
		case !m.canExpire(id, s):
		case wasPaused:
			s.deadline, s.graceStart, s.renewed = now.Add(m.timeout), now, false
		case !now.Before(s.deadline):
			s.ended, s.deadline = true, now.Add(m.timeout)
			if !m.isFenced(id, s) {
				fence = append(fence, Broker{id, s.epoch})
			}
		}
	}
	slices.SortFunc(fence, func(a, b Broker) int { return int(a.ID) - int(b.ID) })
	return fence
}

// Alive implements decide.Sessions. An earlier incarnation of this process's own broker is never alive.
func (m *Machine) Alive(now time.Time, id protocol.BrokerID) bool {
	s := m.sessions[id]
	switch {
	case s == nil || s.ended:
		return false
	case id == m.self.ID:
		return s.incarnation == m.self.Incarnation
	}
	return s.renewed || m.inGracePeriod(now, s)
}

// inGracePeriod reports whether a broker is silent, but has had too little time to send a heartbeat.
func (m *Machine) inGracePeriod(now time.Time, s *session) bool {
	return !s.renewed && !s.ended && now.Before(s.graceStart.Add(m.timeout/graceDivisor))
}

// PresumesAnyAlive implements decide.Sessions.
func (m *Machine) PresumesAnyAlive(now time.Time) bool {
	for id, s := range m.sessions {
		if id != m.self.ID && !m.isFenced(id, s) && m.inGracePeriod(now, s) {
			return true
		}
	}
	return false
}

// AwaitsFirstHeartbeat reports whether an unfenced broker has sent this controller no heartbeat yet. That lasts one
// timeout at most, because the broker is then fenced.
func (m *Machine) AwaitsFirstHeartbeat() bool {
	for id, s := range m.sessions {
		if id != m.self.ID && !s.renewed && !s.ended && !m.isFenced(id, s) {
			return true
		}
	}
	return false
}

// HandoverApplied implements decide.Sessions. It is false while the answer is unknown. This process's own broker is
// not waited for, because the response leaves only after this process has applied the earlier decisions.
func (m *Machine) HandoverApplied(id protocol.BrokerID) bool {
	s := m.sessions[id]
	if s == nil || s.handover == protocol.NoOffset {
		return false
	}
	for _, b := range m.image.Brokers() {
		if b.ID == id || b.Fenced || b.ID == m.self.ID {
			continue
		}
		if other := m.sessions[b.ID]; other == nil || other.applied < s.handover {
			return false
		}
	}
	return true
}

// HasSpace is true unless the broker has reported a full disk.
func (m *Machine) HasSpace(id protocol.BrokerID) bool {
	s := m.sessions[id]
	return s == nil || !s.diskFull
}

// Fitness has what the brokers have reported about their disks, CPUs and links.
func (m *Machine) Fitness() *fitness.Judge { return &m.judge }

// Applied returns the metadata offset that a broker has applied, and the time of its last heartbeat. known is false
// if the broker has reported no offset to this controller, or its session has ended.
func (m *Machine) Applied(id protocol.BrokerID) (offset protocol.Offset, at time.Time, known bool) {
	s := m.sessions[id]
	if s == nil || s.ended || s.applied == protocol.NoOffset {
		return protocol.NoOffset, time.Time{}, false
	}
	return s.applied, s.deadline.Add(-m.timeout), true
}

// StaticUnclean tells whether a broker's last heartbeat said that its properties allow unclean elections.
func (m *Machine) StaticUnclean(id protocol.BrokerID) bool {
	s := m.sessions[id]
	return s != nil && s.unclean
}

// MayCompact tells whether a broker's properties may make compaction the default: its last heartbeat
// said so, or it has sent none to this controller.
func (m *Machine) MayCompact(id protocol.BrokerID) bool {
	s := m.sessions[id]
	return s == nil || !s.noCompaction
}

// SessionTimeout is how long a broker may be silent before it is fenced.
func (m *Machine) SessionTimeout() time.Duration { return m.timeout }
