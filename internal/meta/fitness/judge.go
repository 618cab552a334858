package fitness

import (
	"cmp"
	"slices"
	"time"

	"ottla/protocol"
)

const (
	// firstHold is how long a broker must be well before it returns. The time doubles whenever the broker steps
	// aside again within relapseTime of its return, up to longestHold.
	firstHold   = 30 * time.Second
	relapseTime = 10 * time.Minute
	longestHold = 32 * time.Minute
	// leastReportLife is how long a report counts, unless sessions are longer.
	leastReportLife = 3 * time.Second
	// reconnectTime is how long the links of a broker that has just come into service are not judged. They still
	// show the outage from which it returns, until the dials that began during it have timed out.
	reconnectTime = 8 * time.Second
	// amendPause is the least time between two changes to the details of one mark.
	amendPause = 2 * time.Second
)

// Broker is what the metadata says about a broker that is neither fenced nor shutting down.
type Broker struct {
	ID    protocol.BrokerID
	Epoch protocol.BrokerEpoch
	Rack  string
	Mark  *Mark
}

// Change is a broker's next mark. If that is nil, the broker returns.
type Change struct {
	Broker protocol.BrokerID
	Mark   *Mark
}

// Judge compares the reports of brokers. The zero value is ready for use.
type Judge struct {
	SessionTimeout time.Duration // of the brokers, whose heartbeats may be nearly that far apart

	records map[protocol.BrokerID]*record
	// inService says since when each broker has been in service. The time is zero for those of the first review.
	inService map[protocol.BrokerID]time.Time
}

// record is what the judge remembers of one process of a broker.
type record struct {
	epoch   protocol.BrokerEpoch
	report  *Report
	heardAt time.Time

	wasMarked  bool // at the last review
	hold       time.Duration
	wellSince  time.Time // zero unless the broker is marked and well
	amendedAt  time.Time
	returnedAt time.Time
}

// member is a broker during one review.
type member struct {
	Broker
	*record
	finding *Mark // what is wrong with it now
	ails    bool  // it is marked, and not well enough to return
	isNew   bool  // see reconnectTime
}

// Restart forgets the reports, which are out of date when this node becomes the active controller again.
func (j *Judge) Restart() {
	j.inService = nil
	for _, r := range j.records {
		r.report, r.wellSince = nil, time.Time{}
	}
}

// Hear takes the report of a heartbeat.
func (j *Judge) Hear(now time.Time, id protocol.BrokerID, epoch protocol.BrokerEpoch, report *Report) {
	if j.records == nil {
		j.records = map[protocol.BrokerID]*record{}
	}
	r := j.records[id]
	if r == nil || r.epoch != epoch {
		r = &record{epoch: epoch, hold: firstHold}
		j.records[id] = r
	}
	r.report, r.heardAt = report, now
}

// Review returns the marks that are to change, returning brokers first. The caller need not apply them: the next
// review starts from the marks that it is given. At most half of the brokers are marked at a time.
func (j *Judge) Review(now time.Time, brokers []Broker, controller protocol.BrokerID) []Change {
	members, room := j.gather(now, brokers)
	if 2*len(members) <= len(brokers) {
		return nil // too few have reported to tell what is usual
	}
	examine(members, controller)

	candidates := slices.DeleteFunc(slices.Clone(members), func(m *member) bool {
		return m.finding == nil && m.Mark == nil
	})
	slices.SortFunc(candidates, func(a, b *member) int {
		return cmp.Or(cmp.Compare(b.severity(), a.severity()), compareBool(b.Mark != nil, a.Mark != nil),
			cmp.Compare(a.ID, b.ID))
	})
	var returns, marks []Change
	for _, m := range candidates {
		next := m.nextMark(now, members)
		if room <= 0 {
			next = nil
		}
		if next != nil {
			room--
		}
		switch {
		case next == m.Mark:
		case next == nil:
			returns = append(returns, Change{Broker: m.ID})
		default:
			marks = append(marks, Change{m.ID, next})
		}
	}
	return append(returns, marks...)
}

// gather returns the brokers that have a fresh report, and how many of them may be marked.
func (j *Judge) gather(now time.Time, brokers []Broker) (members []*member, room int) {
	j.noteService(now, brokers)
	room = len(brokers) / 2
	for _, b := range brokers {
		r := j.records[b.ID]
		hasReport := r != nil && r.epoch == b.Epoch && r.report != nil
		if hasReport && now.Sub(r.heardAt) < max(leastReportLife, j.SessionTimeout) {
			r.follow(now, b.Mark != nil)
			members = append(members, &member{Broker: b, record: r, isNew: now.Sub(j.inService[b.ID]) < reconnectTime})
		} else if b.Mark != nil {
			room--
		}
	}
	return members, room
}

func (j *Judge) noteService(now time.Time, brokers []Broker) {
	inService := make(map[protocol.BrokerID]time.Time, len(brokers))
	for _, b := range brokers {
		since, known := j.inService[b.ID]
		if !known && j.inService != nil {
			since = now
		}
		inService[b.ID] = since
	}
	j.inService = inService
}

// follow notes that a broker has stepped aside or returned.
func (r *record) follow(now time.Time, isMarked bool) {
	switch {
	case isMarked == r.wasMarked:
		return
	case !isMarked:
		r.returnedAt = now
	case !r.returnedAt.IsZero() && now.Sub(r.returnedAt) < relapseTime:
		r.hold = min(2*r.hold, longestHold)
	default:
		r.hold = firstHold
	}
	r.wasMarked, r.wellSince, r.amendedAt = isMarked, time.Time{}, now
}

// examine sets what is wrong with each member. A fault of the host comes first, because it slows the links too.
func examine(members []*member, controller protocol.BrokerID) {
	for _, m := range members {
		m.finding = examineHost(m, members, toStepAside)
		m.ails = m.Mark != nil && examineHost(m, members, toReturn) != nil
	}
	for m, mark := range newNetwork(members).blameBrokenLinks(controller) {
		m.finding = mark
	}
	rest := newNetwork(members)
	for m, mark := range rest.blameSlowLinks(toStepAside) {
		m.finding = mark
	}
	for m := range rest.blameSlowLinks(toReturn) {
		m.ails = m.Mark != nil
	}
	for _, m := range members {
		if m.finding != nil || m.Mark == nil || m.Mark.Cause != NetworkSlow {
			continue
		}
		m.ails = m.ails || m.isNew || rest.isSlowToOnlyPeer(m, toReturn) // the links of a new member prove nothing
		if rest.isSlowToOnlyPeer(m, toStepAside) {
			unchanged := *m.Mark
			unchanged.Recovering = false
			m.finding = &unchanged
		}
	}
}

// severity decides who steps aside if not all may.
func (m *member) severity() int {
	switch {
	case m.finding != nil && m.finding.Cause.blocks():
		return 2
	case m.finding != nil || m.ails:
		return 1
	}
	return 0
}

// nextMark returns m.Mark itself if that is to stay as it is.
func (m *member) nextMark(now time.Time, members []*member) *Mark {
	if m.Mark == nil {
		m.finding.SinceMs = now.UnixMilli()
		return m.finding
	}
	isWell := m.finding == nil && !m.ails
	switch {
	case !isWell:
		m.wellSince = time.Time{}
	case m.wellSince.IsZero():
		m.wellSince = now
	case now.Sub(m.wellSince) >= m.hold:
		return nil
	}
	next := m.amended(isWell, members)
	if next.hasSameCause(m.Mark) || now.Sub(m.amendedAt) < amendPause {
		return m.Mark
	}
	m.amendedAt = now
	return next
}

// amended returns the mark that fits the present state of a broker that stays aside.
func (m *member) amended(isWell bool, members []*member) *Mark {
	next := *m.Mark
	switch {
	case m.finding != nil:
		next = *m.finding
		next.SinceMs = m.Mark.SinceMs
	case m.isStillSlow() && (isWell || next.Burden() != Slows), m.ails && next.HasNoBetterPeers():
		return m.remeasured(members)
	case isWell || next.Cause.blocks(): // what has blocked it is over, so it may be needed
		next.Recovering = true
	}
	return &next
}
