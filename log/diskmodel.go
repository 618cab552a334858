package log

import "time"

const (
	// localRoundTrip separates a disk in the machine from a volume behind a network.
	localRoundTrip = 300 * time.Microsecond
	// What a flush may take beyond its round trips, or on a local disk beyond its bytes, before it counts as slow.
	queueDelay, localQueueDelay, localTimePerByte = 2500 * time.Microsecond, 20 * time.Millisecond, 5 * time.Nanosecond
	// sampleTime is how long flushes are observed for one decision.
	sampleTime = 100 * time.Millisecond
	// rateTime is the time constant of the throughput's moving average. A volume allows shorter bursts.
	rateTime = 400 * time.Millisecond
	// assumedBandwidth, in bytes a second, holds until the disk has done more, or has been congested by less.
	// A disk that is congested by less than leastBandwidth is slow for another reason.
	assumedBandwidth, leastBandwidth = 125e6, 32e6
	// forgetTime is how fast the bandwidth falls to the throughput of a congested disk.
	forgetTime = 2 * time.Second
	// syncOverhead is what a sync of an appended file writes besides the new bytes: a partial block, the inode and
	// a block of extents.
	syncOverhead = 12 << 10
	// syncTrips is the round trips of such a sync: the bytes, the journal's blocks and its commit record.
	syncTrips = 3

	// The redo log can carry redoLimit of the bandwidth. A trial of bypassing it begins when records take redoShare,
	// or deepShare in large flushes, and must then reach redoLimit. If CPU time is what is short, it does not.
	redoLimit, redoShare, deepShare = 0.48, 0.4, 0.3
	// evidentBytes of records in slow flushes end a sample early.
	evidentBytes = 4 << 20
	// largePass is the size of the flushes that a deep queue makes through the redo log.
	largePass = 384 << 10
	// limitMargin allows for bursts, and for errors in the count of bytes.
	limitMargin = 1.2
	// A way of writing has lost its trial if it ends within trialTime. The other way is then held, each time for
	// holdGrowth times as long.
	trialTime                                   = 2 * time.Second
	leastRedoHold, leastScarceHold, longestHold = 500 * time.Millisecond, 10 * time.Second, 10 * time.Minute
	holdGrowth                                  = 8

	// A disk counts as having producers for this long after a flush. The time is shorter on a local disk, where
	// background work delays a flush only briefly.
	idleTime, localIdleTime = time.Second, 100 * time.Millisecond
	// A piece of background work is a multiple of leastPiece, the largest request of a typical volume.
	leastPiece, largestPiece = 256 << 10, 2 << 20
	// longestSpacing keeps the write-back going when the load has just risen.
	longestSpacing = 10 * time.Millisecond
)

// flushSample describes one group commit.
type flushSample struct {
	took    time.Duration
	trips   int   // requests that had to follow each other
	records int64 // bytes that it has made durable
	written int64 // bytes that it has sent to the disk, estimated
	synced  int64 // the part of records that did not go through the redo log

	hasOtherWork bool // it has made new files durable, so its time says little about the disk
}

// diskModel is what a log directory has observed of its disk, and which way of writing follows from that. It has
// no I/O and no clock. Times are on the flusher's clock.
type diskModel struct {
	probes    [3]time.Duration // the latest results of vfs.FS.RoundTrip; 0: none
	rate      float64          // bytes a second that are read and written, a moving average
	bandwidth float64          // the highest rate so far
	limit     float64          // a bandwidth that the disk is not expected to reach; 0: unknown
	passBytes int64            // records of a group commit, a moving average
	lastFlush time.Duration    // when a pass last ended; 0: never
	sample    loadSample
	requests  requestLimit
	moved     int64 // bytes that have been read and written so far

	isFlushing bool // a pass is running, however long ago the last one ended

	// scarce says that bandwidth limits the producers, so that records should be written only once.
	scarce        bool
	predicted     bool          // it was set without congestion
	strained      bool          // the last sample has spoken for that
	since         time.Duration // when scarce last changed
	recordRate    float64       // a moving average since then
	leastRate     float64       // below which the redo log is better, whatever the bandwidth
	redoHold      time.Duration // the redo log is used for at least this long
	scarceHold    time.Duration // and is tried again after this long
	lostPassBytes int64         // passBytes when redoHold was last set
}

// loadSample adds up the disk's work since a time.
type loadSample struct {
	since, busyTime, slowTime       time.Duration
	passes, slowPasses, largePasses int
	records, bytes                  int64
}

func newDiskModel() diskModel {
	return diskModel{bandwidth: assumedBandwidth, limit: limitMargin * assumedBandwidth}
}

// probed records how long the disk has taken for its smallest request.
func (m *diskModel) probed(took time.Duration) {
	m.probes = [...]time.Duration{took, m.probes[0], m.probes[1]}
}

// roundTrip is the least of the latest probes, because load only ever adds to them. It is 0 without any.
func (m *diskModel) roundTrip() time.Duration {
	least := m.probes[0]
	for _, took := range m.probes {
		if took > 0 {
			least = min(least, took)
		}
	}
	return least
}

func (m *diskModel) isLocal() bool { return m.roundTrip() < localRoundTrip }

func (m *diskModel) lacksRequests(now time.Duration) bool {
	return !m.isLocal() && m.requests.isShort(m.bandwidth, now)
}

// isSlow reports whether a flush has waited in the disk's queue. On a local disk, copying and waits for a CPU take as
// long as the disk does, and must not pass for congestion.
func (m *diskModel) isSlow(f flushSample) bool {
	if m.isLocal() {
		return f.took > localQueueDelay+time.Duration(f.written)*localTimePerByte
	}
	return f.took > queueDelay+time.Duration(f.trips)*m.roundTrip()
}

// hasProducers reports whether flushes are likely to meet background work.
func (m *diskModel) hasProducers(now time.Duration) bool {
	idleAfter := idleTime
	if m.isLocal() && !m.scarce {
		idleAfter = localIdleTime
	}
	return m.isFlushing || (m.lastFlush != 0 && now-m.lastFlush < idleAfter)
}

// piece is how many bytes background work may have in flight in one turn. A flush may have to wait for them, so they
// take about two round trips. Beside large flushes a piece is as large as those, or the work would starve.
func (m *diskModel) piece(now time.Duration) int64 {
	if !m.hasProducers(now) {
		return largestPiece
	}
	quick := int64(m.bandwidth * max(2*m.roundTrip(), 3*time.Millisecond).Seconds())
	bytes := max(min(quick, largestPiece/2), m.passBytes)
	return min(max(bytes/leastPiece, 1)*leastPiece, largestPiece)
}

// spacing is the time from the start of one piece of write-back to the next. The write-back is at most half of the
// disk's traffic, so it may still run four times as fast as it has to.
func (m *diskModel) spacing(bytes int64, now time.Duration) time.Duration {
	if !m.hasProducers(now) {
		return 0
	}
	return min(time.Duration(float64(bytes)/max(2*m.rate, 1)*float64(time.Second)), longestSpacing)
}

// flushed records a group commit that has just ended.
func (m *diskModel) flushed(f flushSample, now time.Duration) {
	m.lastFlush = now
	m.passBytes += (f.records - m.passBytes) / 8
	s := &m.sample
	s.passes++
	s.records += f.records
	s.busyTime += f.took
	if f.records >= largePass {
		s.largePasses++
	}
	if m.isSlow(f) && !f.hasOtherWork {
		s.slowPasses++
		s.slowTime += f.took
	}
	m.transferred(f.written, now)
}

// wrote records the writes of a flush. A disk that is short of requests keeps the redo log.
func (m *diskModel) wrote(w writeSample, now time.Duration) {
	m.requests.observe(w, m.bandwidth, now)
	if m.scarce && m.lacksRequests(now) {
		m.scarce, m.since, m.scarceHold = false, now, 0
	}
}

// transferred records bytes that the disk has just read or written.
func (m *diskModel) transferred(bytes int64, now time.Duration) {
	s := &m.sample
	s.bytes += bytes
	m.moved += bytes
	span := now - s.since
	isEvident := s.records >= evidentBytes && s.slowTime >= sampleTime/4
	if span <= 0 || (span < sampleTime && !isEvident) {
		return
	}
	throughput := float64(s.bytes) / span.Seconds()
	m.rate = approach(m.rate, throughput, span, rateTime)
	// One stalled flush among many quick ones is no congestion.
	congested := s.slowTime > span/2 && 2*s.slowPasses > s.passes
	if congested && !m.scarce && throughput < m.bandwidth {
		m.bandwidth = approach(m.bandwidth, throughput, min(span, rateTime), forgetTime)
	}
	m.bandwidth = max(m.bandwidth, m.rate, leastBandwidth)
	if congested && !m.scarce {
		m.limit = limitMargin * m.bandwidth
		m.requests.congested += span
	}
	if recordRate := float64(s.records) / span.Seconds(); m.scarce {
		m.reviewBypass(recordRate, span, now)
	} else {
		m.reviewRedo(recordRate, congested, span, now)
	}
	m.sample = loadSample{since: now}
}

// approach moves an average toward a value that has held for span.
func approach(average, value float64, span, constant time.Duration) float64 {
	return average + (value-average)*float64(span)/float64(span+constant)
}

// reviewBypass returns to the redo log unless the directory carries more than that could. The bandwidth may be
// underestimated, so it also returns from time to time.
func (m *diskModel) reviewBypass(recordRate float64, span, now time.Duration) {
	age := now - m.since
	m.recordRate = approach(m.recordRate, recordRate, span, rateTime)
	switch {
	case m.recordRate < max(redoLimit*m.bandwidth, m.leastRate):
		m.redoHold, m.scarceHold, m.lostPassBytes = nextHold(m.redoHold, leastRedoHold, age), 0, m.passBytes
		m.scarce, m.since = false, now
	case m.predicted && m.bandwidth >= m.limit:
		m.scarce, m.since, m.redoHold = false, now, 0
	case age >= m.scarceHold: // for long enough that the rate can show a higher bandwidth
		m.scarce, m.since, m.redoHold, m.lostPassBytes = false, now, 2*rateTime, m.passBytes
	}
}

// reviewRedo begins to bypass the redo log if the disk limits the producers. That is a trial, because congestion does
// not tell whether bytes or requests are short.
func (m *diskModel) reviewRedo(recordRate float64, congested bool, span, now time.Duration) {
	age := now - m.since
	// Earlier trials say nothing about another load.
	if isIdle := !congested && recordRate < m.bandwidth/8; isIdle {
		m.redoHold, m.scarceHold = 0, 0
	} else if m.passBytes > 4*m.lostPassBytes {
		m.redoHold = 0
	}
	// The write-back begins late, so a load that will congest the disk is recognized by its rate, if the disk's limit
	// is known. A trial of the redo log is to test that limit.
	hasWonTrial := m.scarceHold > 0 && age >= trialTime && !congested
	if hasWonTrial && recordRate >= redoShare*m.bandwidth {
		m.limit = 0
	}
	s := &m.sample
	isLimited := congested || (!m.isLocal() && m.bandwidth < m.limit && m.scarceHold == 0 && s.busyTime > span/3)
	// Small flushes need two samples in a row, because producers catch up after a stall.
	wasStrained := m.strained
	m.strained = isLimited && recordRate >= redoShare*m.bandwidth
	isDeep := isLimited && 3*s.largePasses > s.passes && recordRate >= deepShare*m.bandwidth
	if (isDeep || (wasStrained && m.strained)) && age >= m.redoHold && !m.lacksRequests(now) {
		m.predicted = !congested
		m.scarceHold = max(nextHold(m.scarceHold, leastScarceHold, age), leastScarceHold)
		m.scarce, m.strained, m.since = true, false, now
		// A new directory has yet to learn its bandwidth. The sample tells something, although it may be a burst.
		m.leastRate = float64(m.sample.records) / max(span, sampleTime/2).Seconds() / 3
		// The trial gets a head start, because its first syncs write older records too.
		m.recordRate = 1.25 * max(redoLimit*m.bandwidth, m.leastRate)
	}
}

// nextHold returns the hold of the way of writing that takes over from one that has lasted for age.
func nextHold(last, least, age time.Duration) time.Duration {
	if age >= trialTime {
		return 0
	}
	return min(max(holdGrowth*last, least), longestHold)
}
