package log

// This file is the leader's log of a mirrored topic, whose batches come from another cluster: the source.

import (
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// Mirror is the configuration of a partition that a mirror copies. It is zero for any other.
type Mirror struct {
	Name string
	// Forced says that a forced promotion has begun: copying is over, and open transactions may be aborted.
	Forced bool
	// Compacted is the offset below which the source has compacted the partition.
	Compacted protocol.Offset
}

// SetMirror marks the partition as mirrored, and leaves retention to the source. Local retention stays.
func (c *Config) SetMirror(m Mirror) {
	c.Mirror = m
	c.RetentionMs, c.RetentionBytes, c.UntilFinished = -1, -1, false
}

// Mirrored reports whether the partition's records come from a mirror's source.
func (c Config) Mirrored() bool { return c.Mirror.Name != "" }

// CompactionLimit lowers the offset up to which compaction may go to what the source has compacted.
func (c Config) CompactionLimit(limit protocol.Offset) protocol.Offset {
	if c.CompactionPaused {
		return 0
	}
	if c.Copied() {
		return min(limit, c.Mirror.Compacted)
	}
	return limit
}

// HorizonLagMs returns compact.Options.HorizonLag for a cleaning whose newest record has the time newestMs. The
// source has compacted after that record was written, so it has seen the horizons up to then pass. A producer
// may have set a timestamp in the future, so the caller limits newestMs to when the record was stored here.
func (c Config) HorizonLagMs(newestMs, nowMs int64) int64 {
	if c.Mirrored() {
		return max(nowMs-newestMs, 0)
	}
	return 0
}

// mirrorRole is what a leader's append has to do with a mirror.
type mirrorRole int8

const (
	localWrite mirrorRole = iota
	mirrorCopy
	mirrorAbort
)

// checkMirrorRole keeps the source's batches and local ones apart. The answer is binding only under mu, which
// SetConfig takes before it returns.
func (l *Log) checkMirrorRole(role mirrorRole) error {
	c := l.config.Load()
	switch m := &c.Mirror; {
	case c.Restoring && role == mirrorCopy:
	case c.Restoring:
		return protocol.Errorf(kerr.NotLeaderForPartition, "%s is being restored", l.tp)
	case role == localWrite && m.Name != "":
		return protocol.Errorf(kerr.PolicyViolation, "Topic %[1]s is a read-only copy that mirror %[2]s keeps. Write "+
			"to its source, or run `ottla mirror promote %[2]s %[1]s`. Until then, `ottla mirror forward` serves only "+
			"Kafka producers without transactions.", l.tp.Topic, m.Name)
	case role == mirrorCopy && (m.Name == "" || m.Forced):
		return protocol.Errorf(kerr.PolicyViolation, "%s is not copied from a mirror's source any more", l.tp)
	case role == mirrorAbort && !m.Forced:
		return protocol.Errorf(kerr.PolicyViolation, "%s is not being promoted by force", l.tp)
	}
	return nil
}

// AppendCopied appends the first batches of a fetch response from the source at their own offsets, as many as
// one segment can take, and stamps o.Epoch on them in place. info.StoredBytes tells how far it got, and is 0 if
// there is no whole batch. It returns the number of records. Only framing, CRCs and order are checked.
// Pointers are INVALID_RECORD, unless o.Origin is Pointer: the caller has then made them itself.
//
// Errors: POLICY_VIOLATION once copying is over, OFFSET_OUT_OF_RANGE for a batch that starts below the log end,
// those of batch.ParseHeader, CORRUPT_MESSAGE, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
func (l *Log) AppendCopied(batches []byte, o AppendOptions, info *AppendInfo) (records int64, err error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	info.reset(l.start.log())
	o.role = mirrorCopy
	if err := l.checkMirrorRole(o.role); err != nil {
		return 0, err
	}
	c := l.config.Load()
	size, records, err := stampRun(batches, o.Epoch, l.dir().space.mirrorRunBytes(c.SegmentBytes))
	if size == 0 {
		return 0, err // otherwise the next call meets the error
	}
	if err := l.dir().space.admitMirrored(batches[:size]); err != nil {
		return 0, err
	}
	l.flushing.lag.Store(uint32(o.Lag))
	return records, l.appendReplica(batches[:size], o, c, info)
}

// stampRun stamps epoch on the first batch, and on those that fit into a segment with it.
func stampRun(batches []byte, epoch protocol.LeaderEpoch, segmentBytes int64) (size int, records int64, err error) {
	var h batch.Header
	var base protocol.Offset
	for rest := batches; len(rest) >= batch.HeaderSize; rest = batches[size:] {
		if err = batch.ParseHeader(rest, &h); err != nil || h.Size() > len(rest) {
			break
		}
		if size == 0 {
			base = h.BaseOffset
		} else if int64(size+h.Size()) > segmentBytes || h.LastOffset()-base > math.MaxInt32 {
			break
		}
		batch.Place(rest, h.BaseOffset, epoch)
		size, records = size+h.Size(), records+int64(h.Count)
	}
	return size, records, err
}

// AbortMirrored appends an abort marker for a copied transaction, during a forced promotion.
//
// Errors: POLICY_VIOLATION at any other time; those of Append.
func (l *Log) AbortMirrored(open producer.Info, epoch protocol.LeaderEpoch, info *AppendInfo) error {
	end := abortOf(open)
	end.CoordinatorEpoch = l.forcedAbortEpoch()
	return l.Append(end.appendMarker(nil, 0), AppendOptions{Epoch: epoch, Origin: Internal, role: mirrorAbort}, info)
}

// forcedAbortEpoch is the coordinator epoch of AbortMirrored. It is negative, so it fences no coordinator, and
// depends on the topic id, because the source may have been promoted by force too.
func (l *Log) forcedAbortEpoch() int32 { return -2 - int32(crc32.ChecksumIEEE(l.id[:])>>2) }

// IsForcedAbort reports whether b starts with a marker that AbortMirrored has written for this topic.
func (l *Log) IsForcedAbort(b []byte) bool {
	var h batch.Header
	if batch.ParseHeader(b, &h) != nil || !h.Attributes.Control() {
		return false
	}
	m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed)
	return err == nil && ok && m.CoordinatorEpoch == l.forcedAbortEpoch()
}

func abortOf(open producer.Info) TransactionEnd {
	return TransactionEnd{ProducerID: open.ID, ProducerEpoch: open.Epoch, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)}
}

// maxPadded bounds the offsets that padding spans, because every 2^31 of them need a segment.
const maxPadded = 32 * math.MaxInt32

// Padding returns batches for AppendCopied that stand for the offsets [from, to), which the source has deleted
// before they were copied. They leave no gap, so the log keeps the stricter checks of one that was never
// compacted. The markers of the open transactions may have been among those offsets, so the padding aborts them.
func Padding(from, to protocol.Offset, open []producer.Info) (batches []byte) {
	for ; from < to && len(open) > 0; from, open = from+1, open[1:] {
		batches = abortOf(open[0]).appendMarker(batches, from)
	}
	if to-from > maxPadded {
		from = to - 1
	}
	for from < to {
		n := min(to-from, math.MaxInt32)
		batches = batch.AppendEmpty(batches, &batch.Header{
			Magic: 2, BaseOffset: from, LastOffsetDelta: int32(n - 1), MaxTimestamp: protocol.NoTimestamp,
			ProducerID: protocol.NoProducerID, ProducerEpoch: protocol.NoProducerEpoch, BaseSequence: protocol.NoSequence,
		})
		from += n
	}
	return batches
}

// emptiedByCompaction tells an empty batch that compaction has left from one of Padding.
func emptiedByCompaction(h *batch.Header, c *Config) bool {
	return h.Count == 0 && (!c.Copied() || h.HasProducer() || h.MaxTimestamp != protocol.NoTimestamp)
}

// lastSeenMs is when the producer of a batch counts as last active. A mirror copies days of producer ids in
// minutes. If they all counted as recent, producer.State.Admit could refuse new ones after the promotion.
func lastSeenMs(h *batch.Header, c *Config, now int64) int64 {
	if c.Mirror.Name == "" && !c.Restoring {
		return now
	}
	return min(max(h.MaxTimestamp, now-producer.RetryWindowMs), now)
}
