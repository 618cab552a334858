package log

// Lag says why a replica gets old records. With any value but Current they are flushed in the background.
type Lag uint32

const (
	Current   Lag = iota // the records are new, and producers may wait for them
	Returning            // the replica was away, or the partition has too few in-sync replicas without it
	Moving               // the replica is new, and the partition has enough in-sync replicas without it
	Urgent               // producers write nearly as fast as it fetches, or an administrator has set its rate
)

// deferFlush takes a log that is catching up out of a group commit, so that producers do not wait for its records.
func (s *scheduler) deferFlush(l *Log) bool {
	lag, queue := Lag(l.flushing.lag.Load()), &s.catchUp
	if lag == Moving {
		queue = &s.reassigned
	}
	if lag == Current || !queue.served.Load() {
		return false
	}
	queue.add(l)
	return true
}

// flushOldRecords flushes one log that is catching up. An urgent one does not leave the disk to the producers
// afterwards, because it would never reach them.
func (s *scheduler) flushOldRecords(l *Log) {
	class := catchUpWork
	switch Lag(l.flushing.lag.Load()) {
	case Moving:
		class = maintenanceWork
	case Urgent:
		class = writeBackWork
	}
	s.inTurn(class, func() int64 { return s.dir.flusher.flushAlone(l) })
}
