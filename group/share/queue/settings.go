package queue

import (
	"math"

	"ottla/group/share/state"
)

// BackoffMode is the value of share.release.backoff.mode.
type BackoffMode int8

// The backoff modes.
const (
	BackoffOff         BackoffMode = iota
	BackoffFixed                   // BackoffMs after every release
	BackoffExponential             // BackoffMs, doubled with each delivery, up to BackoffMaxMs
)

// Settings are a group's configs as they apply to one share partition. The struct is comparable.
// Durations are in milliseconds.
type Settings struct {
	LockDurationMs int64 // share.record.lock.duration.ms
	DeliveryLimit  int16 // share.delivery.count.limit
	MaxLocks       int   // share.partition.max.record.locks
	Renew          bool  // share.renew.acknowledge.enable
	ReadCommitted  bool  // share.isolation.level; the caller applies it when it reads the log
	DeadLetters    bool  // the group has a dead-letter topic, and share.version allows one

	// RecordLimit applies Request.RecordLimit to every request.
	RecordLimit bool
	// NoDeliveryLimit is for a limit above the highest delivery count, which stays at math.MaxInt16.
	NoDeliveryLimit bool
	// Rests lets the machine drop the state of failing records to make room for others. It needs
	// NoDeliveryLimit, and share coordinators that know state.Forgotten.
	Rests bool
	// LongHolds says that a record may stay unfinished for longer than Kafka allows. The group then
	// needs the scheduler, without which one such record would hold up its partition.
	LongHolds bool
	// LeasesAreLocks counts leases toward MaxLocks, for a group that sets that limit itself.
	LeasesAreLocks bool

	DelayHeaders  bool          // ottla.share.delay.enable: records may set their own delay
	DelayMs       int64         // ottla.share.delay.ms: the delay of all other records; 0 is none
	DelayMaxMs    int64         // ottla.share.delay.max.ms: a longer delay is shortened to it; 0 is no limit
	EarlierDelays EarlierDelays // ottla.sqs.earlier.delays: they replace DelayMs for older records

	TTLHeaders  bool  // ottla.share.ttl.enable: records may set their own TTL
	TTLMs       int64 // ottla.share.ttl.ms: the TTL of all other records; 0 is none
	DropExpired bool  // ottla.share.ttl.action is drop

	Backoff      BackoffMode // share.release.backoff.mode
	BackoffMs    int64       // share.release.backoff.ms
	BackoffMaxMs int64       // share.release.backoff.max.ms; 0 is no limit

	Priority bool // ottla.share.priority.enable
	// AgingMs is ottla.share.priority.aging.ms: waiting this long is worth one level of priority.
	// With 0, priority is strict.
	AgingMs int64

	KeyOrder       bool // ottla.share.order is key
	BlockOnFailure bool // ottla.share.order.on.failure is block

	// Filter is the text of ottla.share.filter. The scanner evaluates it; the machine only notices
	// that it is set or has changed.
	Filter string
}

// Scans reports whether any queue feature is on. The machine then works on entries (NextScan,
// Scanned, Pick). Otherwise it works on batch headers (NextOffset, Acquire).
func (s Settings) Scans() bool {
	return s.delays() || s.expires() || s.Backoff != BackoffOff || s.Priority || s.KeyOrder || s.Filter != "" ||
		s.LongHolds
}

// exhausted reports whether a record with this delivery count must not be delivered again.
func (s *Settings) exhausted(count int16) bool { return count >= s.DeliveryLimit && !s.NoDeliveryLimit }

// takesTurns reports whether a failing record may be delivered more often than Kafka allows by default. Retries
// then alternate with first deliveries, for members too and whatever their priority.
func (s *Settings) takesTurns() bool { return s.DeliveryLimit > 10 }

func (s *Settings) delays() bool  { return s.DelayHeaders || s.DelayMs > 0 || s.EarlierDelays != "" }
func (s *Settings) expires() bool { return s.TTLHeaders || s.TTLMs > 0 }
func (s *Settings) blocks() bool  { return s.KeyOrder && s.BlockOnFailure }

// scheduling returns the settings on which the scheduler's contents depend.
func (s Settings) scheduling() Settings {
	s.LockDurationMs, s.DeliveryLimit, s.MaxLocks, s.Renew, s.DeadLetters = 0, 0, 0, false, false
	s.DropExpired, s.BackoffMs, s.BackoffMaxMs = false, 0, 0
	s.RecordLimit, s.NoDeliveryLimit, s.Rests, s.LeasesAreLocks = false, false, false, false
	return s
}

// dueMs returns the time before which e must not be delivered, or 0 if it has no delay.
func (s *Settings) dueMs(e *Entry) int64 {
	var due int64
	switch defaultMs := s.EarlierDelays.at(e.TimestampMs, s.DelayMs); {
	case s.DelayHeaders && e.Flags&HasDeliverAt != 0:
		due = e.DeliverAtMs
	case defaultMs > 0:
		due = addMs(e.TimestampMs, defaultMs)
	default:
		return 0
	}
	if s.DelayMaxMs > 0 && e.TimestampMs >= 0 {
		due = min(due, addMs(e.TimestampMs, s.DelayMaxMs))
	}
	return due
}

// expiryMs returns the time from which e must not be delivered. A record without a timestamp never
// expires.
func (s *Settings) expiryMs(e *Entry) int64 {
	switch {
	case e.TimestampMs < 0:
		return Never
	case s.TTLHeaders && e.Flags&HasTTL != 0:
		return addMs(e.TimestampMs, e.TTLMs)
	case s.TTLMs > 0:
		return addMs(e.TimestampMs, s.TTLMs)
	}
	return Never
}

// rank orders ready records: the lowest rank goes first, and the offset breaks ties. With aging,
// priority + waited/AgingMs orders two records the same way at every instant, so a rank never
// changes.
func (s *Settings) rank(e *Entry, dueMs int64) int64 {
	switch {
	case !s.Priority:
		return 0
	case s.AgingMs <= 0:
		return -int64(e.Priority)
	}
	return max(e.TimestampMs, dueMs, 0) - int64(e.Priority)*min(s.AgingMs, math.MaxInt64>>8)
}

// retryAtMs returns the end of the backoff of a record that is released after count deliveries, or
// 0 if there is none.
func (s *Settings) retryAtMs(now int64, count int16) int64 {
	if s.Backoff == BackoffOff || s.BackoffMs <= 0 {
		return 0
	}
	wait := s.BackoffMs
	if s.Backoff == BackoffExponential {
		for i := int16(1); i < min(count, 64); i++ {
			wait = addMs(wait, wait)
		}
		if s.BackoffMaxMs > 0 {
			wait = min(wait, s.BackoffMaxMs)
		}
	}
	return addMs(now, wait)
}

// throttleFrom is the delivery count from which records are redelivered in smaller ranges.
func (s *Settings) throttleFrom() int16 { return max(2, s.DeliveryLimit/2+s.DeliveryLimit%2) }

// likelyCause guesses why a record failed, when that was not stored.
func (s *Settings) likelyCause(count int16) state.Cause {
	if s.exhausted(count) {
		return state.DeliveryLimit
	}
	return state.Rejected
}

// addMs adds a duration to a time. The sum stays below Never.
func addMs(t, d int64) int64 {
	if d > 0 && t >= Never-d {
		return Never - 1
	}
	return t + d
}
