package liveness

import (
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

// unheard is the part of a session, one in so many, for which a new leader takes a broker for alive that it has not heard of: time for two heartbeats as they come. The broker stays in service for its
// whole session; but another process of its node, such as comes up after a power cut, may take its place.
const unheard = 4

// Machine keeps the sessions of brokers. It belongs to the goroutine that drives the quorum. Times are of one clock that does not go back.
type Machine struct {
	session  time.Duration
	self     Self
	image    *image.Image // the newest that was published
	sessions map[protocol.BrokerID]*session
	fast     map[protocol.BrokerID]time.Time // when a broker was last fenced because it is gone
	loads    map[protocol.TopicID][]decide.Load
	judge    fitness.Judge
}

var _ decide.Sessions = (*Machine)(nil)

// session is that of one incarnation of a broker.
type session struct {
	epoch protocol.BrokerEpoch
	until time.Time // when it is over, or when fencing is asked for again
	over  bool
	began time.Time // or when this process woke up
	heard bool      // since then
	full  bool      // the broker has no room for what clients send
	free  int64     // bytes on its disks, as far as it has told; 0: it has not
	// extended says that Resumed has extended the session since the last heartbeat.
	extended bool
	// unclean says that the broker's properties have unclean.leader.election.enable=true.
	unclean bool
	// noCompaction says that the log.cleanup.policy of the broker's properties is known to lack compact.
	noCompaction bool
	// incarnation is the process that registered.
	incarnation protocol.ID
	// applied is the metadata offset that the broker has applied.
	applied protocol.Offset
	// handover is the offset of what last moved leaderships away from the broker in its controlled shutdown; NoOffset: it is in none.
	handover protocol.Offset
}

// Broker is one incarnation of a broker.
type Broker struct {
	ID    protocol.BrokerID
	Epoch protocol.BrokerEpoch
}

// Self is the broker of this very process.
type Self struct {
	ID          protocol.BrokerID
	Incarnation protocol.ID
}

// New makes a machine with sessions of the given length (broker.session.timeout.ms). It knows nobody before Took.
func New(length time.Duration, self Self) *Machine {
	return &Machine{
		session: length, self: self, image: image.Empty(), sessions: map[protocol.BrokerID]*session{},
		fast: map[protocol.BrokerID]time.Time{}, loads: map[protocol.TopicID][]decide.Load{},
		judge: fitness.Judge{SessionTimeout: length},
	}
}

// Took begins a leadership: every registered broker gets one full session, whatever was known of it before.
// The broker of this very process does not expire; an earlier incarnation of it is not alive, even if a call of it has only come now.
func (m *Machine) Took(now time.Time, img *image.Image) {
	clear(m.sessions)
	clear(m.loads)
	m.judge.Restart()
	m.Published(now, img)
}

// Published takes an image in which registrations have changed, or which shows what became of decisions in doubt. An incarnation that is new here gets a session. What was
// decided after the image stays.
func (m *Machine) Published(now time.Time, img *image.Image) {
	m.image = img
	for _, b := range img.Brokers() {
		s := m.sessions[b.ID]
		if s == nil || s.epoch != b.Epoch && int64(s.epoch) <= int64(img.Offset()) {
			s = m.begin(now, b.ID, b.Epoch, b.Incarnation)
		}
		if s.epoch == b.Epoch && b.InControlledShutdown && s.handover == protocol.NoOffset {
			s.handover = img.Offset() // what moved them is no later
		}
	}
	for id, s := range m.sessions {
		if img.Broker(id) == nil && int64(s.epoch) <= int64(img.Offset()) {
			delete(m.sessions, id)
		}
	}
}

func (m *Machine) begin(now time.Time, id protocol.BrokerID, epoch protocol.BrokerEpoch, incarnation protocol.ID) *session {
	s := &session{epoch: epoch, incarnation: incarnation, began: now, until: now.Add(m.session), applied: protocol.NoOffset, handover: protocol.NoOffset}
	m.sessions[id] = s
	return s
}

// Heard says that an incarnation was heard of, and what it has applied. One that is not registered any more is ignored.
func (m *Machine) Heard(now time.Time, b Broker, applied protocol.Offset) {
	s := m.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch {
		return
	}
	s.until, s.over, s.heard = now.Add(m.session), false, true
	s.extended = false
	s.applied = max(s.applied, applied)
}

// Resumed follows a pause of this process, after which heartbeats may still be unread. Sessions that have just ended,
// or are about to, last another quarter of a session. That happens once, so repeated pauses protect no dead broker.
func (m *Machine) Resumed(now time.Time) {
	until := now.Add(m.session / unheard)
	for _, s := range m.sessions {
		leftToExpire := now.Sub(s.until) > m.session/2 // which grants a full session
		if !s.over && !s.extended && !leftToExpire && s.until.Before(until) {
			s.until, s.extended = until, true
		}
	}
}

// Lost says that the process of an incarnation is known to be gone, not only silent: connections to it are refused. It expires at once, but no more than once in a session: one that is only
// thought to be gone, since its address refuses this node, stays in service between.
func (m *Machine) Lost(now time.Time, b Broker) {
	s := m.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch || s.over || b.ID == m.self.ID {
		return
	}
	if last, ok := m.fast[b.ID]; ok && now.Sub(last) < m.session {
		return
	}
	m.fast[b.ID] = now
	s.until, s.extended = now, true // Resumed must not give it more time
}

// Deadline is when Expire wants to be called; zero for never.
func (m *Machine) Deadline() (first time.Time) {
	for id, s := range m.sessions {
		if m.waits(id, s) && (first.IsZero() || s.until.Before(first)) {
			first = s.until
		}
	}
	return first
}

// waits tells whether something is to happen when s is over: its end, or fencing that did not come about.
func (m *Machine) waits(id protocol.BrokerID, s *session) bool {
	return id != m.self.ID && (!s.over || !m.fenced(id, s))
}

// fenced tells whether the image shows this very incarnation out of service.
func (m *Machine) fenced(id protocol.BrokerID, s *session) bool {
	b := m.image.Broker(id)
	return b != nil && b.Epoch == s.epoch && b.Fenced
}

// Expire ends the sessions that are over, and gives the brokers to be fenced, by id. It gives one again after another session for as long as no image shows it fenced. If it is called
// half a session late this process slept, and knows nothing of what it did not hear: everybody gets another session.
func (m *Machine) Expire(now time.Time) (fence []Broker) {
	first := m.Deadline()
	slept := !first.IsZero() && now.Sub(first) > m.session/2
	for id, s := range m.sessions {
		switch {
		case !m.waits(id, s):
		case slept:
			s.until, s.began, s.heard = now.Add(m.session), now, false
		case !now.Before(s.until):
			s.over, s.until = true, now.Add(m.session)
			if !m.fenced(id, s) {
				fence = append(fence, Broker{id, s.epoch})
			}
		}
	}
	slices.SortFunc(fence, func(a, b Broker) int { return int(a.ID) - int(b.ID) })
	return fence
}

// Alive implements decide.Sessions. Who was not heard of since this leadership began is for a while, but for a predecessor of this very process.
func (m *Machine) Alive(now time.Time, id protocol.BrokerID) bool {
	s := m.sessions[id]
	switch {
	case s == nil || s.over:
		return false
	case id == m.self.ID:
		return s.incarnation == m.self.Incarnation
	}
	return s.heard || m.expects(now, s)
}

// expects tells whether there was hardly time yet to hear of a broker.
func (m *Machine) expects(now time.Time, s *session) bool {
	return !s.heard && !s.over && now.Before(s.began.Add(m.session/unheard))
}

// Guessing implements decide.Sessions.
func (m *Machine) Guessing(now time.Time) bool {
	for id, s := range m.sessions {
		if id != m.self.ID && !m.fenced(id, s) && m.expects(now, s) {
			return true
		}
	}
	return false
}

// HasUnheard reports whether a broker in service has sent this leadership no heartbeat yet. That lasts a session at
// most, because the broker is then fenced.
func (m *Machine) HasUnheard() bool {
	for id, s := range m.sessions {
		if id != m.self.ID && !s.heard && !s.over && !m.fenced(id, s) {
			return true
		}
	}
	return false
}

// Followed implements decide.Sessions. It is false for as long as it is not known. The broker of this process need not say what it has applied, and in service it does not: an answer leaves when this
// process has applied what was decided before it.
func (m *Machine) Followed(id protocol.BrokerID) bool {
	s := m.sessions[id]
	if s == nil || s.handover == protocol.NoOffset {
		return false
	}
	for _, b := range m.image.Brokers() {
		if b.ID == id || b.Fenced || b.ID == m.self.ID {
			continue // this broker has what its own quorum has published, and sends no heartbeats
		}
		if other := m.sessions[b.ID]; other == nil || other.applied < s.handover {
			return false
		}
	}
	return true
}

// HasSpace tells whether a broker takes what clients send, as far as is known: its disk is not full.
func (m *Machine) HasSpace(id protocol.BrokerID) bool {
	s := m.sessions[id]
	return s == nil || !s.full
}

// Fitness has what the brokers have reported about their disks, CPUs and links.
func (m *Machine) Fitness() *fitness.Judge { return &m.judge }

// Applied is how far in the metadata a broker was when it was last heard of, and when that was; false if it has not told since this leadership began, or its session is over.
func (m *Machine) Applied(id protocol.BrokerID) (offset protocol.Offset, at time.Time, known bool) {
	s := m.sessions[id]
	if s == nil || s.over || s.applied == protocol.NoOffset {
		return protocol.NoOffset, time.Time{}, false
	}
	return s.applied, s.until.Add(-m.session), true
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
func (m *Machine) SessionTimeout() time.Duration { return m.session }
