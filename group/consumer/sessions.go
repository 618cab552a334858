package consumer

import (
	"fmt"
	"time"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

// liveGroup is the soft state of a group with members.
type liveGroup struct {
	id       string
	sessions map[string]*session // by member id

	timing timing
	// seen has the versions of the metadata that timing and the metadata hash were last checked against.
	seen    kind.Versions
	regexes regexRefresh

	reason     string    // for the last group epoch
	began      time.Time // of the last group epoch
	progressed time.Time // when the last record was written
}

// session is the soft state of a member.
type session struct {
	group  *liveGroup
	member string
	joined time.Time
	client protocol.Client // of its last heartbeat
	// acknowledged and fetched say that it has taken an assignment and asked for offsets since it joined.
	acknowledged, fetched bool

	silence kind.Timer[*session] // the session timeout
	overdue kind.Timer[*session] // the rebalance timeout, which runs while the member owes a step
	owes    step

	revokingSince time.Time
}

// Member implements kind.Session.
func (ss *session) Member() (group, member string) { return ss.group.id, ss.member }

// Current implements kind.Session.
func (ss *session) Current() bool { return ss.group.sessions[ss.member] == ss }

// step is what a member must do within its rebalance timeout.
type step string

const (
	revokeStep step = "revoke its partitions"
	joinStep   step = "rejoin"
	syncStep   step = "send SyncGroup"
)

// liveGroup returns the soft state of a group, with current configs. The caller gives it a session.
func (s *Groups) liveGroup(id string, cluster kind.Cluster) *liveGroup {
	l := s.live[id]
	if l == nil {
		l = &liveGroup{id: id, sessions: map[string]*session{}}
		s.live[id] = l
	}
	if version := cluster.Versions().Configs; l.seen.Configs != version {
		l.timing, l.seen.Configs = timingOf(cluster.Config(id)), version
	}
	return l
}

// heard starts or extends a member's session.
func (s *Groups) heard(l *liveGroup, m *member) *session {
	ss := l.sessions[m.id]
	if ss == nil {
		ss = &session{group: l, member: m.id}
		ss.silence.Value, ss.overdue.Value = ss, ss
		l.sessions[m.id] = ss
	}
	timeout := l.timing.session
	if m.classic != nil {
		timeout = millis(m.classic.sessionTimeoutMs)
	}
	s.timers.Set(&ss.silence, s.now.Add(timeout))
	return ss
}

// expect starts the rebalance timeout.
func (s *Groups) expect(ss *session, m *member, owes step) {
	ss.owes = owes
	s.timers.Set(&ss.overdue, s.now.Add(millis(m.rebalanceTimeoutMs)))
}

func (s *Groups) expectNothing(ss *session) {
	ss.owes = ""
	s.timers.Stop(&ss.overdue)
}

// watchRevocation times the member's revocation, if it has one. A classic member revokes by
// rejoining, which has its own timeout.
func (s *Groups) watchRevocation(ss *session, m *member) {
	switch {
	case len(m.revoking) == 0:
		ss.revokingSince = time.Time{}
	case ss.revokingSince.IsZero():
		ss.revokingSince = s.now
	}
	switch {
	case m.classic != nil:
	case len(m.revoking) == 0:
		s.expectNothing(ss)
	case ss.owes != revokeStep:
		s.expect(ss, m, revokeStep)
	}
}

// resync makes a member's soft state agree with its replayed state. It runs when a write has been
// committed or rolled back, so a session outlives its member until the removal is certain.
func (s *Groups) resync(group, id string) {
	var m *member
	if g := s.group(group); g != nil {
		m = g.member(id)
	}
	if m != nil {
		l := s.liveGroup(group, s.Cluster())
		ss := l.sessions[id]
		if ss == nil || ss.silence.Due().IsZero() {
			ss = s.heard(l, m)
		}
		s.watchRevocation(ss, m)
		return
	}
	if l := s.live[group]; l != nil {
		if ss := l.sessions[id]; ss != nil {
			s.timers.Stop(&ss.silence)
			s.timers.Stop(&ss.overdue)
			delete(l.sessions, id)
		}
		if len(l.sessions) == 0 {
			delete(s.live, group)
		}
	}
}

// Loaded implements kind.Machine.
func (s *Groups) Loaded(now time.Time) runtime.Effects {
	s.now = now
	for _, id := range kind.SortedKeys(s.groups) {
		for _, member := range kind.SortedKeys(s.group(id).members) {
			s.resync(id, member)
		}
	}
	return runtime.Effects{}
}

// Deadline implements kind.Machine.
func (s *Groups) Deadline() time.Time { return s.timers.Next() }

// Expire implements kind.Machine: it removes the members whose session or rebalance timeout is over.
func (s *Groups) Expire(now time.Time) runtime.Effects {
	s.now = now
	return kind.ExpireSessions(&s.timers, now, s.expireMembers)
}

// Expel removes members as if their sessions had expired, and ignores unknown ones.
func (s *Groups) Expel(now time.Time, group string, members []string, reason string) runtime.Effects {
	s.now = now
	g := s.group(group)
	var gone []*member
	for _, id := range members {
		if m := g.member(id); m != nil {
			gone = append(gone, m)
		}
	}
	if len(gone) == 0 {
		return runtime.Effects{}
	}
	return s.begin(group, g).removeMembers(gone, reason)
}

func (s *Groups) expireMembers(id string, due []*kind.Timer[*session]) runtime.Effects {
	g := s.group(id)
	var gone []*member
	reason := ""
	for _, t := range due {
		ss := t.Value
		if g == nil || g.member(ss.member) == nil {
			s.resync(id, ss.member)
			continue
		}
		gone = append(gone, g.member(ss.member))
		if reason = fmt.Sprintf("the session of member %s expired", ss.member); t == &ss.overdue {
			reason = fmt.Sprintf("member %s did not %s within its rebalance timeout", ss.member, ss.owes)
		}
	}
	if len(gone) == 0 {
		return runtime.Effects{}
	}
	return s.begin(id, g).removeMembers(gone, reason)
}
