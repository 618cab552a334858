package queue

// stuckMs is how long the start offset must stand still before Kafka's limit on the distance from it is reported.
const stuckMs = 60_000

// Hold is a limit at which some records keep others from their first delivery.
type Hold string

// The holds. Their names appear in the status of a partition, and in a node's report.
const (
	NoHold     Hold = ""
	HoldRetry  Hold = "retries" // too many records have been delivered and have failed
	HoldLeases Hold = "leases"  // too many records are leased
	HoldWindow Hold = "window"  // without queue features: the oldest record is MaxLocks offsets behind
)

// hold leaves out members that have as many locks as they may, which is the ordinary state of a busy queue.
func (m *Machine) hold() Hold {
	s := m.scheduler
	if s == nil {
		mostFinished := m.finished.Len() >= int64(m.settings.MaxLocks/2)
		stuck := m.spans.locked > 0 && m.now-m.startMovedMs >= stuckMs
		if m.outOfLocks() && mostFinished && stuck {
			return HoldWindow
		}
		return NoHold
	}
	pinned := s.pinned()
	if m.settings.Rests {
		pinned -= s.turns.len() + s.backoffs.len()
	}
	switch {
	case s.ready.len() == 0:
		return NoHold
	case pinned >= s.pinnedLimit()*9/10: // each record that leaves lets another in, so the count hovers at the limit
		return HoldRetry
	case m.spans.leased >= m.grant.leaseLimit():
		return HoldLeases
	}
	return NoHold
}
