package sim

import (
	"fmt"
	"slices"

	"ottla/controller/image"
	"ottla/log/batch"
	"ottla/protocol"
)

// ledger is what clients were told of one partition: which record is at which offset. No two of them may be told different things.
type ledger struct {
	s         *simulation
	topic     *topic
	partition int32

	lossy protocol.LeaderEpoch // the last one in which the power was cut of all who vouched for the partition; -1: none

	abandoned protocol.LeaderEpoch // the last one before the operator accepted the loss of its only copy; -1: none

	rot     *rot                 // of a replica; nil: all are whole
	archive *archive             // nil unless the run is tiered
	acks    int                  // that were given
	acksIn  protocol.LeaderEpoch // the last of them

	known    []entry                                  // by offset
	places   map[value]protocol.Offset                // of records of idempotent producers
	outcomes map[value]outcome                        // of those in transactions
	leaders  map[protocol.LeaderEpoch]*node           // who appended in an epoch
	appended map[spot]value                           // what was appended, committed or not
	shown    map[protocol.LeaderEpoch]protocol.Offset // the highest high watermark that an epoch's leader has told
}

// value is a record's: no other record has it, unless its producer sends it again without being idempotent.
type value uint64

const idempotent value = 1 << 63

func (v value) String() string { return fmt.Sprintf("%d.%d", uint32(v>>32)&^(1<<31), uint32(v)) }

// entry is a record that somebody was told of; no value: nobody was.
type entry struct {
	value value
	epoch protocol.LeaderEpoch // -1: not known
	told  protocol.LeaderEpoch // the last one whose leader has told of it
}

// spot is a place in the history of a partition.
type spot struct {
	epoch  protocol.LeaderEpoch
	offset protocol.Offset
}

func newLedger(s *simulation, t *topic, partition int32) *ledger {
	return &ledger{s: s, topic: t, partition: partition, lossy: protocol.NoLeaderEpoch, abandoned: protocol.NoLeaderEpoch,
		places: map[value]protocol.Offset{}, outcomes: map[value]outcome{}, leaders: map[protocol.LeaderEpoch]*node{}, appended: map[spot]value{}, shown: map[protocol.LeaderEpoch]protocol.Offset{}}
}

func (l *ledger) String() string { return fmt.Sprintf("%s-%d", l.topic.name, l.partition) }

func (l *ledger) failf(format string, args ...any) {
	l.s.judge.failf("%w, of %s", fmt.Errorf(format, args...), l)
}

// mayLose tells whether what the leader of an epoch has told may be gone: of topics whose records need not be on a disk, once the power was cut of all who vouched for them in that epoch or a later one.
// Of any topic, once the operator has accepted the loss of the only complete copy.
func (l *ledger) mayLose(told protocol.LeaderEpoch) bool {
	return l.topic.memory && l.lossy >= max(told, 0) || l.abandoned >= max(told, 0)
}

// hasLost tells whether that was ever so.
func (l *ledger) hasLost() bool { return l.mayLose(0) }

// vouched looks at who answers for the partition from now on: who is in sync, or eligible. Whoever joins them has everything.
func (l *ledger) vouched(img *image.Image, p *image.Partition) {
	whole := func(id protocol.BrokerID) bool { return !l.s.data.forgot(img.Broker(id)) }
	if !slices.ContainsFunc(p.ISR, whole) && !slices.ContainsFunc(p.ELR, whole) {
		l.lossy = p.LeaderEpoch
	}
}

// kept is where the records end that may not be gone.
func (l *ledger) kept() protocol.Offset {
	for at, e := range slices.Backward(l.known) {
		if e.value != 0 && !l.mayLose(e.told) {
			return protocol.Offset(at) + 1
		}
	}
	return 0
}

// epochsHaveOneHistory: in a leader epoch one broker appends, and never two different records at one offset.
func (l *ledger) epochsHaveOneHistory(by *node, epoch protocol.LeaderEpoch, base protocol.Offset, values []value) {
	if was := l.leaders[epoch]; was != nil && was != by {
		l.failf("EpochsHaveOneHistory: nodes %d and %d both append in epoch %d", was.number, by.number, epoch)
	}
	l.leaders[epoch] = by
	if a := l.archive; a != nil {
		a.appended = max(a.appended, base+protocol.Offset(len(values))+1) // a marker may follow
	}
	for n, v := range values {
		at := spot{epoch, base + protocol.Offset(n)}
		if was, ok := l.appended[at]; ok && was != v {
			l.failf("EpochsHaveOneHistory: offset %d of epoch %d was %v, and is %v", at.offset, epoch, was, v)
		}
		l.appended[at] = v
	}
}

// acknowledged takes what a producer with acks=all is told: AcknowledgedRecordsAreKept rests on it.
func (l *ledger) acknowledged(by protocol.LeaderEpoch, base protocol.Offset, values []value) {
	if l.deleted() {
		return
	}
	l.s.cover.RecordsAcked += len(values)
	for n, v := range values {
		l.committedRecordsNeverChange(base+protocol.Offset(n), entry{v, -1, by}, "is acknowledged")
	}
	epoch := l.newest().LeaderEpoch
	if l.acks++; (l.acks%ackedLook == 0 || epoch != l.acksIn) && by > l.abandoned { // else the ISR is a later history's
		l.acksIn = epoch
		l.acknowledgedRecordsAreOnAllDisks(base + protocol.Offset(len(values)))
	}
}

// committedRecordsNeverChange: whoever hears of an offset hears of the same record.
func (l *ledger) committedRecordsNeverChange(at protocol.Offset, e entry, how string) {
	for protocol.Offset(len(l.known)) <= at {
		l.known = append(l.known, entry{epoch: -1, told: -1})
	}
	was := &l.known[at]
	if was.value != 0 && (was.value != e.value || was.epoch >= 0 && e.epoch >= 0 && was.epoch != e.epoch) {
		switch {
		case l.mayLose(was.told):
			l.lose(at)
		case l.mayLose(e.told): // it comes late
			return
		default:
			l.failf("CommittedRecordsNeverChange: offset %d was %+v, and %+v %s", at, *was, e, how)
			return
		}
	}
	if l.mayLose(was.told) && !l.mayLose(e.told) {
		was.epoch = -1 // it may have been lost, and written again at the same offset
	}
	if l.mayLose(e.told) && !l.mayLose(was.told) {
		e.epoch = -1 // a deposed leader has its own copy of a retried record at that offset
	}
	was.value, was.epoch, was.told = e.value, max(was.epoch, e.epoch), max(was.told, e.told)
	l.idempotentRecordsAreStoredOnce(at, e.value)
}

// lose forgets a record that a power cut has taken.
func (l *ledger) lose(at protocol.Offset) {
	l.s.cover.MemoryLosses++
	if v := l.known[at].value; l.places[v] == at {
		delete(l.places, v)
	}
	l.known[at] = entry{epoch: -1, told: -1}
}

func (l *ledger) idempotentRecordsAreStoredOnce(at protocol.Offset, v value) {
	if v&idempotent == 0 {
		return
	}
	if was, ok := l.places[v]; ok && was != at {
		switch {
		case l.archive.forgets(min(was, at)):
		case l.mayLose(l.known[was].told):
			l.lose(was)
		case l.mayLose(l.known[at].told):
			l.lose(at)
			return
		default:
			l.failf("IdempotentRecordsAreStoredOnce: %v is at offset %d and at %d", v, was, at)
			return
		}
	}
	l.places[v] = at
}

// highWatermarksNeverFall while one broker leads.
func (l *ledger) highWatermarksNeverFall(epoch protocol.LeaderEpoch, high protocol.Offset) {
	if was, ok := l.shown[epoch]; ok && high < was {
		l.failf("HighWatermarksNeverFall: in epoch %d it was %d, and is %d", epoch, was, high)
	}
	l.shown[epoch] = high
}

// read goes through whole batches, from the one that holds the offset from on.
func read(b []byte, from protocol.Offset, each func(at protocol.Offset, e entry) bool) (next protocol.Offset, err error) {
	next = from
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			return next, err
		}
		if h.Size() > len(b) || !batch.CheckCRC(b[:h.Size()]) {
			return next, fmt.Errorf("the batch at offset %d is no whole one", h.BaseOffset)
		}
		if h.Attributes.Pointer() {
			return next, fmt.Errorf("the batch at offset %d is a pointer", h.BaseOffset)
		}
		if h.BaseOffset > next || h.NextOffset() <= next && next == from {
			return next, fmt.Errorf("the batch at offset %d comes where %d is expected", h.BaseOffset, next)
		}
		for _, r := range recordsOf(b[:h.Size()], &h) {
			if !each(r.at, r.entry) {
				return next, nil
			}
		}
		next = h.NextOffset()
		b = b[h.Size():]
	}
	return next, nil
}
