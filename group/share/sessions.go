package share

import (
	"fmt"
	"time"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol/config"
)

// settings are a group's configs, parsed.
type settings struct {
	session, heartbeat time.Duration
	assignmentInterval time.Duration // the least time between two target assignments
	maxSize            int
}

func settingsOf(v config.Values) settings {
	return settings{
		session:            v.Millis("share.session.timeout.ms"),
		heartbeat:          v.Millis("share.heartbeat.interval.ms"),
		assignmentInterval: v.Millis("share.assignment.interval.ms"),
		maxSize:            int(v.Int("group.share.max.size")),
	}
}

// liveGroup is the soft state of a group. Groups.live has it for as long as it has a session.
type liveGroup struct {
	id       string
	sessions map[string]*session

	settings       settings
	configsVersion int64
	reviewed       reviewed
	// verified means that the share coordinator was found to have the state of the initialized partitions.
	verified bool

	reason     string    // for the last group epoch
	began      time.Time // of the last group epoch
	progressed time.Time // when a member last got a new epoch
}

// reviewed identifies the inputs of the last review that found nothing to do.
type reviewed struct {
	topicsVersion int64
	info          *groupInfo
	target        *targetInfo
	partitions    *partitionStates
}

// session is the soft state of a member.
type session struct {
	group  *liveGroup
	member string
	joined time.Time
	timer  kind.Timer[*session]
}

// Member implements kind.Session.
func (s *session) Member() (group, member string) { return s.group.id, s.member }

// Current implements kind.Session.
func (s *session) Current() bool { return s.group.sessions[s.member] == s }

// liveOf returns a group's soft state with current settings. A new one is kept once heard gives it a
// session, so a refused heartbeat leaves nothing behind.
func (gs *Groups) liveOf(id string, cluster kind.Cluster) *liveGroup {
	l := gs.live[id]
	if l == nil {
		l = &liveGroup{id: id, sessions: map[string]*session{}}
	}
	if v := cluster.Versions().Configs; v != l.configsVersion {
		l.configsVersion, l.settings = v, settingsOf(cluster.Config(id))
	}
	return l
}

// heard starts or extends a member's session.
func (gs *Groups) heard(l *liveGroup, member string, now time.Time) *session {
	s := l.sessions[member]
	if s == nil {
		s = &session{group: l, member: member}
		s.timer.Value, l.sessions[member], gs.live[l.id] = s, s, l
	}
	gs.timers.Set(&s.timer, now.Add(l.settings.session))
	return s
}

// resync gives a member a session if it is in the replayed state, and ends its session if it is not.
func (gs *Groups) resync(id, member string, now time.Time) {
	l := gs.liveOf(id, gs.Cluster())
	s := l.sessions[member]
	switch {
	case gs.HasMember(id, member):
		if s == nil || s.timer.Due().IsZero() {
			gs.heard(l, member, now)
		}
	case s != nil:
		gs.timers.Stop(&s.timer)
		if delete(l.sessions, member); len(l.sessions) == 0 {
			delete(gs.live, id)
		}
	}
}

// Loaded implements kind.Machine. It also resumes the work that the last coordinator left unfinished.
func (gs *Groups) Loaded(now time.Time) runtime.Effects {
	for _, id := range kind.SortedKeys(gs.groups) {
		g, _ := gs.groups.Get(id)
		for _, member := range kind.SortedKeys(g.subscriptions) {
			gs.resync(id, member, now)
		}
	}
	if gs.groups.Len() == 0 {
		return runtime.Effects{}
	}
	return runtime.Effects{Committed: func() {
		for id, g := range gs.groups.All() {
			if p := g.partitions.Get(); p != nil && !p.isSettled() {
				gs.HasWork(id)
			}
		}
	}}
}

// Deadline implements kind.Machine.
func (gs *Groups) Deadline() time.Time { return gs.timers.Next() }

// Expire implements kind.Machine: it removes the members whose session has timed out.
func (gs *Groups) Expire(now time.Time) runtime.Effects {
	return kind.ExpireSessions(&gs.timers, now, func(id string, due []*kind.Timer[*session]) runtime.Effects {
		g, exists := gs.groups.Get(id)
		var gone []string
		for _, t := range due {
			if member := t.Value.member; exists && g.hasMember(member) {
				gone = append(gone, member)
			} else {
				gs.resync(id, member, now)
			}
		}
		if len(gone) == 0 {
			return runtime.Effects{}
		}
		return gs.remove(g, now, fmt.Sprintf("the session of member %s expired", gone[0]), gone...)
	})
}

func (gs *Groups) remove(g *group, now time.Time, reason string, members ...string) runtime.Effects {
	c := gs.begin(g, now)
	for _, id := range members {
		c.setMember(id, nil)
	}
	c.startEpoch(c.info.epoch+1, reason)
	return c.effects()
}

// Expel does nothing, because the members of a share group keep no positions.
func (*Groups) Expel(time.Time, string, []string, string) runtime.Effects { return runtime.Effects{} }
