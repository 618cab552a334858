package log

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// appendState decides whether a log takes an append, and when it rolls. Log.mu guards it.
type appendState struct {
	rollAfterMs int64                // segment.ms minus this partition's jitter
	leaderEpoch protocol.LeaderEpoch // the latest since the start, whichever broker leads in it
	paused      bool                 // a truncation or a move is replacing the segments
	unchanged   bool                 // no append or truncation since the log was loaded after a clean shutdown
}

// beginEpoch fences the leaders of earlier epochs. It returns false if a later epoch has already begun.
func (a *appendState) beginEpoch(epoch protocol.LeaderEpoch) bool {
	if epoch < a.leaderEpoch {
		return false
	}
	a.leaderEpoch = epoch
	return true
}

// Append adds records to the end of the log, and describes the result in info. It returns once they are readable. They
// become durable later, in a flush. Append writes the offsets, the leader epoch and the append time into records, and
// keeps no reference to it. It allocates nothing in steady state.
//
// Errors:
//   - those of batch.Single, batch.Validate (info.RecordErrors lists the records) and producer.State.Check
//   - MESSAGE_TOO_LARGE and RECORD_LIST_TOO_LARGE
//   - INVALID_TXN_STATE if the batch would begin a transaction without a valid Guard
//   - NOT_LEADER_OR_FOLLOWER if the leader epoch is older than the log's
//   - OFFSET_OUT_OF_RANGE if a Replica's batch does not follow the log end
//   - POLICY_VIOLATION while the topic is mirrored, except for a Replica
//   - KAFKA_STORAGE_ERROR, also while the disk is full; Kafka's clients retry it
func (l *Log) Append(records []byte, o AppendOptions, info *AppendInfo) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	info.reset(l.start.log())
	if o.Origin == Client || o.Origin == Pointer {
		if err := l.checkMirrorRole(o.role); err != nil { // this error comes before the batch's own
			return err
		}
		if err := l.dir().space.checkAppend(len(records)); err != nil {
			return err
		}
	}
	c := l.config.Load()
	if o.Origin == Replica {
		if c.Copied() && !c.Mirror.Forced { // a forced promotion waits for the followers
			if err := l.dir().space.admitMirrored(records); err != nil {
				return err
			}
		}
		l.flushing.lag.Store(uint32(o.Lag))
		l.cache.standby.Store(o.Standby)
		return l.appendReplica(records, o, c, info)
	}
	var h batch.Header
	now := nowMs()
	records, err := validator{l, c}.prepare(records, &h, o, now, info)
	if err != nil {
		if mayBeStored(err, &h, info) {
			return l.answerRefused(err, &h, o, info)
		}
		return err
	}
	if err := l.appendOne(records, &h, o, c, now, info); err != nil {
		l.dir().reportFailure()
		return err
	}
	if !info.Duplicate {
		l.afterAppend(c, len(records))
	}
	return nil
}

// validator checks a batch against the topic's configuration. It takes no lock, and does not change the log.
type validator struct {
	log    *Log
	config *Config
}

// prepare does the work that needs no lock. It validates the batch, and recompresses or timestamps it if the topic's
// configuration says so. It returns the batch to write.
func (v validator) prepare(
	records []byte, h *batch.Header, o AppendOptions, now int64, info *AppendInfo,
) ([]byte, error) {
	c := v.config
	switch o.Origin {
	case Internal:
		return records, v.checkInternal(records, h)
	case Pointer:
		return records, pointers{v.log}.prepare(records, h, c, now, info)
	}
	records, err := batch.Single(records, h)
	if err != nil {
		info.LogStartOffset = protocol.NoOffset // Kafka refuses this before it looks at the partition
		return nil, err
	}
	if err := v.checkSize(h); err != nil {
		return nil, err
	}
	if err := v.validate(records, h, o.Checker, now, info); err != nil {
		return nil, err
	}
	if c.Recompress && c.Codec != h.Attributes.Codec() {
		if records, err = batch.Recompress(records, c.Codec, c.Level, batch.MaxDecompressed); err != nil {
			return nil, err
		}
		if err := batch.ParseHeader(records, h); err != nil {
			return nil, err
		}
		if err := v.checkSize(h); err != nil {
			return nil, err
		}
	}
	if c.Timestamps.LogAppendTime {
		batch.StampLogAppendTime(records, now)
		h.MaxTimestamp, info.LogAppendTime = now, now
	}
	return records, nil
}

func (v validator) checkInternal(records []byte, h *batch.Header) error {
	if err := batch.ParseHeader(records, h); err != nil {
		return err
	}
	if h.Size() != len(records) || !batch.CheckCRC(records) {
		return protocol.Errorf(kerr.CorruptMessage, "internal append to %s is not exactly one valid record batch",
			v.log.tp)
	}
	if h.Attributes.Pointer() {
		return pointers{v.log}.foreign()
	}
	return nil
}

func (v validator) checkSize(h *batch.Header) error {
	c := v.config
	switch {
	case h.Size() > c.MaxMessageBytes:
		return protocol.Errorf(kerr.MessageTooLarge, "the record batch size in the append to %s is %d bytes which "+
			"exceeds the maximum configured value of %d", v.log.tp, h.Size(), c.MaxMessageBytes)
	case int64(h.Size()) > c.SegmentBytes:
		return protocol.Errorf(kerr.RecordListTooLarge, "message batch size is %d bytes in append to partition %s, "+
			"which exceeds the maximum configured segment size of %d", h.Size(), v.log.tp, c.SegmentBytes)
	}
	return nil
}

// validate checks the batch before anything is written.
func (v validator) validate(records []byte, h *batch.Header, checker batch.Checker, now int64, info *AppendInfo) error {
	c := v.config
	// Half of what the node can decompress in one piece, unless the topic takes larger batches anyway.
	largest := min(int64(c.MaxMessageBytes), batch.MaxDecompressed)
	limit := int(max(mem.Share(16, batch.MaxDecompressed), mem.Share(8, largest)))
	err := batch.Validate(records, h, batch.ValidateOptions{
		Partition: v.log.tp, KeysRequired: c.Compact, Now: now, Timestamps: c.Timestamps, MaxDecompressed: limit,
		MaxRecordBytes: c.MaxRecordBytes, TrustHeader: c.TrustHeader && !c.Recompress, Checker: checker,
	})
	if err == nil {
		return nil // an early return, because the variable rejected is allocated
	}
	if limit < batch.MaxDecompressed && errors.Is(err, kerr.MessageTooLarge) {
		return protocol.Errorf(kerr.MessageTooLarge, "the record batch for %s decompresses to more than the broker's "+
			"memory limit allows (at most %d bytes); send smaller batches, or give the broker more memory",
			v.log.tp, limit)
	}
	var rejected *batch.RecordErrors
	if errors.As(err, &rejected) {
		info.RecordErrors = append(info.RecordErrors, rejected.Records...)
	}
	return err
}

// appendOne does the work that needs mu. It checks the producer's sequence, assigns the offsets, writes the batch and
// publishes it.
func (l *Log) appendOne(records []byte, h *batch.Header, o AppendOptions, c *Config, now int64,
	info *AppendInfo,
) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkWriter(&o, o.Epoch); err != nil {
		return err
	}
	if m := o.marker; m != nil {
		err := l.producers.CheckMarker(m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Version)
		if err != nil && !sabotage.On(sabotage.MarkerTwice) {
			return err
		}
	}
	if h.HasProducer() && !h.Attributes.Control() {
		if l.mayOvertake(h, &o) {
			return ErrMayOvertake
		}
		verdict, original, err := l.producers.Check(h, o.proof())
		if err != nil {
			return err
		}
		if verdict == producer.Duplicate {
			info.setDuplicate(original)
			return nil
		}
		if err := l.admitProducer(h, o.StrictProducerLimit, now); err != nil {
			return err
		}
		l.producers.Resume(h)
	}
	size := len(records)
	if o.Origin == Pointer {
		var err error
		if size, err = (pointers{l}).admitOne(records, h, &o); err != nil {
			return err
		}
	}
	base := protocol.Offset(l.end.Load())
	batch.Place(records, base, o.Epoch)
	h.BaseOffset, h.LeaderEpoch = base, o.Epoch
	active, err := l.writeBatches(records, h, arrivalAt(now, h.MaxTimestamp), o, c, now)
	if err != nil {
		return err
	}
	l.publishBatch(active, h, records, c, now)
	if m := o.marker; m != nil {
		l.producers.MarkerWritten(m.ProducerID, m.ProducerEpoch, m.Version)
	}
	info.BaseOffset, info.NextOffset, info.Bytes, info.StoredBytes = base, h.NextOffset(), size, len(records)
	return nil
}

func (o *AppendOptions) proof() producer.Proof {
	return producer.Proof{
		Needed: !o.Unverified, Guard: uint64(o.Guard), TransactionV2: o.TransactionV2, RestartsAt: o.RestartsAt,
	}
}

// setDuplicate answers a retried batch with the offsets of its first attempt.
func (i *AppendInfo) setDuplicate(original producer.Entry) {
	i.Duplicate, i.BaseOffset, i.NextOffset = true, original.FirstOffset(), original.LastOffset+1
	i.LogAppendTime = original.Timestamp // as Kafka, under CreateTime too
}

// checkWriter checks that the writer may append batches of an epoch. The caller holds mu.
func (l *Log) checkWriter(o *AppendOptions, epoch protocol.LeaderEpoch) error {
	if o.Origin == Replica {
		return l.checkWritable(epoch)
	}
	if err := l.checkLeader(epoch); err != nil {
		return err
	}
	return l.checkMirrorRole(o.role)
}

// checkLeader checks that the leader of an epoch may append. The caller holds mu.
func (l *Log) checkLeader(epoch protocol.LeaderEpoch) error {
	if err := l.checkWritable(epoch); err != nil {
		return err
	}
	if epoch >= 0 && epoch < l.appending.leaderEpoch {
		return l.supersededError(epoch)
	}
	return nil
}

func (l *Log) supersededError(epoch protocol.LeaderEpoch) error {
	return protocol.Errorf(kerr.NotLeaderForPartition, "leader epoch %d of %s has been superseded", epoch, l.tp)
}

// checkWritable checks that the log can take a batch of an epoch from any writer. The caller holds mu.
func (l *Log) checkWritable(epoch protocol.LeaderEpoch) error {
	if err := l.Err(); err != nil {
		return storageError(err)
	}
	if l.appending.paused {
		return protocol.Errorf(kerr.NotLeaderForPartition, "%s is being truncated", l.tp)
	}
	if epoch >= 0 && epoch < l.epochs.latest() {
		return protocol.Errorf(kerr.NotLeaderForPartition, "leader epoch %d of %s has been superseded by epoch %d",
			epoch, l.tp, l.epochs.latest())
	}
	return nil
}

// writeBatches rolls the log if necessary, writes records and notes their arrival. It returns their segment. span has
// the offsets and the largest timestamp of all the batches. The caller holds mu, and publishes each batch.
func (l *Log) writeBatches(
	records []byte, span *batch.Header, arrival Arrival, o AppendOptions, c *Config, now int64,
) (*segment.Segment, error) {
	active, err := l.segmentFor(int64(len(records)), span, c, arrival.FirstMs, now)
	if err != nil {
		return nil, err
	}
	if err := (arrivalFile{l}).mark(span.MaxTimestamp, arrival); err != nil {
		return nil, err
	}
	if err := l.noteLateness(records, arrival, c); err != nil {
		return nil, err
	}
	if err := l.write(active, records, o, now); err != nil {
		return nil, err
	}
	l.arrivals.add(span.NextOffset(), arrival, *l.segments.Load(), now)
	return active, nil
}

// write puts whole batches at the end of the active segment. Records that are acknowledged only after their flush may
// wait in memory, or bypass the page cache. The caller holds mu.
//
// The segment removes what a failed write has left. If that fails too, or the error is not transient, the whole log
// directory goes offline.
func (l *Log) write(active *segment.Segment, records []byte, o AppendOptions, now int64) error {
	c := l.config.Load() // SetConfig may have changed it since Append loaded it
	mayWait := o.AckAfterFlush && c.Durable
	var err error
	switch {
	case !mayWait:
		l.cache.wroteAtOnce(len(records))
		err = active.Write(records, false)
	case !l.bypassesCache(c, len(records), now):
		err = active.WriteLater(records, l.dir().space.leastReservation(active.Size()+int64(len(records))))
	case o.Standby || !l.cache.hasReaders(now):
		err = active.WriteDirect(records)
	default:
		err = active.WriteDirectWithTail(records)
	}
	if err == nil {
		return nil
	}
	if segment.Torn(err) || !isTransient(err) {
		l.dir().markFailed(err)
	}
	return storageError(err)
}

// publishBatch makes a written batch part of the log. It advances the log end offset only after the indexes, the leader
// epochs and the producer state know the batch. The caller holds mu.
func (l *Log) publishBatch(active *segment.Segment, h *batch.Header, b []byte, c *Config, now int64) {
	active.Added(h, c.IndexIntervalBytes)
	l.epochs.assign(h.LeaderEpoch, h.BaseOffset)
	l.epochs.begun = true
	l.applyToProducers(active, h, b, lastSeenMs(h, c, now))
	l.recent.add(appended, active, h.NextOffset(), active.Size())
	l.flushing.records += int64(h.Count)
	l.appending.unchanged = false
	l.end.Store(int64(h.NextOffset()))
	l.countSnapshotBytes(h.Size(), c)
	if c.Durable && Lag(l.flushing.lag.Load()) == Current {
		l.dir().flusher.gather.appended(h.Size())
	}
}

// flushDelay is how soon a durable topic flushes an append that no caller waits for.
const flushDelay = 5 * time.Millisecond

// afterAppend counts an append, and schedules the flush that the topic's configuration asks for. The caller holds no
// lock.
func (l *Log) afterAppend(c *Config, bytes int) {
	l.dir().metrics().appended(bytes)
	l.dir().space.appended()
	if l.dir().store.mustUnpin() {
		l.syncAndUnpin()
	}
	f := l.dir().flusher
	switch {
	case c.Durable:
		l.writeEarly(int64(bytes))
		f.schedule(l, f.after(flushDelay))
	case c.FlushMessages < math.MaxInt64 && l.unflushedRecords() >= c.FlushMessages:
		f.schedule(l, urgent)
	case l.flushing.rolled.Load() && l.flushing.rolled.Swap(false):
		f.schedule(l, f.after(flushDelay))
	case c.FlushMs < math.MaxInt64:
		f.schedule(l, f.after(time.Duration(min(c.FlushMs, math.MaxInt64/int64(time.Millisecond)))*time.Millisecond))
	}
}

func (l *Log) unflushedRecords() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushing.records
}

// RequestFlush says that a reply or a consumer waits for what was appended. The flush begins at once, or at the end
// of an open commit window: followers and consumers would otherwise close every window.
func (l *Log) RequestFlush() {
	if l.status.loaded.Load() && l.durable.Load() < l.end.Load() {
		f := l.dir().flusher
		f.schedule(l, f.window.deadline(f.after(0)))
	}
}

// RequestInlineFlush is like RequestFlush, but does not wake the flusher. The caller promises to call Store.RunFlush
// when it has nothing more to append.
func (l *Log) RequestInlineFlush() {
	if l.status.loaded.Load() && l.durable.Load() < l.end.Load() {
		l.dir().flusher.scheduleInline(l)
	}
}
